import { UNDO_PATH, undoNoticeSchema } from '../../protocol/api/undo.ts';
import { bodyOf, validated } from './api-recovery.ts';
import { type ApiRoute, destructive, json } from './api-routes.ts';

export const undoRoute: ApiRoute = destructive(
  UNDO_PATH,
  'record a step of etcd-mesos backup undo in the audit log',
  async (context) => {
    const example = '{"stage": "preview", "command": "--prefix /app/ --to 1041"}';
    const notice = validated(context, undoNoticeSchema, await bodyOf(context), example);
    if (notice instanceof Response) return notice;
    context.set('details', notice);
    return json(context, { outcome: 'recorded' });
  },
);
