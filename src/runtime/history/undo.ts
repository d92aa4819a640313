import { notServing } from '../../backup/undo/undo-error.ts';
import { createLogin } from '../../etcd/login.ts';
import { createUndoClient } from '../../etcd/undo-client.ts';
import type { UndoClient } from '../../etcd/undo-port.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { operatorCredentials } from '../http/operator-credentials.ts';
import type { SchedulerClient } from '../http/scheduler-client.ts';
import { createSystemClock } from '../machine/clock.ts';

export type { Cause } from '../../backup/undo/misfits.ts';
export type { OtherValue } from '../../backup/undo/other-values.ts';
export {
  fallsShort,
  type PlannedStop,
  type PreparedUndo,
  runUndo,
  type UndoPorts,
  type UndoReport,
  type UndoRequest,
} from '../../backup/undo/undo.ts';
export { UndoError } from '../../backup/undo/undo-error.ts';
export type { KeyCount, Treatment, UndoPlan } from '../../backup/undo/undo-plan.ts';
export type { Outcome } from '../../backup/undo/undo-writes.ts';

/** Connects to the voters as etcd's user root. */
export async function reachCluster(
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
