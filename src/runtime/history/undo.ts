import { createLogin } from '../../etcd/login.ts';
import { createUndoClient } from '../../etcd/undo-client.ts';
import type { UndoClient } from '../../etcd/undo-port.ts';
import { COMMAND_CHARACTERS_MAX, UNDO_PATH, type UndoNotice } from '../../protocol/api/undo.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import type { UndoPorts } from '../../undo/ports.ts';
import { notServing } from '../../undo/undo-error.ts';
import { operatorCredentials } from '../http/operator-credentials.ts';
import type { SchedulerClient } from '../http/scheduler-client.ts';
import { createSystemClock } from '../machine/clock.ts';

/** The cluster that an undo writes to. */
export interface UndoTarget extends Pick<UndoPorts, 'client' | 'view'> {
  readonly oversight: UndoPorts['target'];
  readonly name: string;
  /** Writes to the audit log, if there is one. */
  readonly notify: ((notice: UndoNotice) => Promise<void>) | null;
  readonly close: () => Promise<void>;
}

/** @param command what the audit log records of the preview */
export async function openScheduledTarget(
  scheduler: SchedulerClient,
  command: string,
  passwordFile: string | undefined,
): Promise<UndoTarget> {
  const notify = async (notice: UndoNotice): Promise<void> => {
    await scheduler.post(UNDO_PATH, { ...notice, command: notice.command.slice(0, COMMAND_CHARACTERS_MAX) });
  };
  await notify({ stage: 'preview', command });

  const view = await scheduler.view();
  const client = await reachCluster(scheduler, view, passwordFile);
  return {
    name: view.framework.name,
    oversight: { kind: 'scheduled' },
    client,
    view: () => scheduler.view(),
    notify,
    close: async () => client.close(),
  };
}

/** Connects to the voters as etcd's user root. */
async function reachCluster(
  scheduler: SchedulerClient,
  view: PublishedView,
  passwordFile: string | undefined,
): Promise<UndoClient> {
  if (!view.members.some(({ healthy }) => healthy)) throw notServing();
  const { identity, password } = await operatorCredentials(scheduler, view, passwordFile);
  const clock = createSystemClock();
  const login = createLogin(() => (password === null ? null : { password, voterUrl: null }), clock);
  const { client, secure = client } = view.endpoints;
  const urls = identity === null ? client : secure;
  return createUndoClient(
    urls.map((url) => ({ url, login, identity: () => identity })),
    clock,
  );
}
