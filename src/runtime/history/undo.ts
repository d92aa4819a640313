import { changedKeysIn } from '../../backup/history/changed-keys.ts';
import type { Selection } from '../../backup/history/selection.ts';
import { RestoreError } from '../../backup/restore/restore-error.ts';
import type { RestorePlan } from '../../backup/restore/restore-plan.ts';
import { checkPastNamespace, checkPresentNamespace, checkQuota } from '../../backup/undo/undo-checks.ts';
import { UndoError } from '../../backup/undo/undo-error.ts';
import { planUndo, type UndoChoices, type UndoPlan } from '../../backup/undo/undo-plan.ts';
import { createLogin } from '../../etcd/login.ts';
import { createUndoClient } from '../../etcd/undo-client.ts';
import type { UndoClient } from '../../etcd/undo-port.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { operatorCredentials } from '../http/operator-credentials.ts';
import type { SchedulerClient } from '../http/scheduler-client.ts';
import { createSystemClock } from '../machine/clock.ts';
import { type FoundScope, findScope, type GivenScope, type History } from './history.ts';

export { UndoError } from '../../backup/undo/undo-error.ts';
export { type KeyCount, type Treatment, type UndoPlan, WRITES } from '../../backup/undo/undo-plan.ts';
export { type Outcome, type UndoResult, writeUndo } from '../../backup/undo/undo-writes.ts';

export interface UndoRequest extends Omit<UndoChoices, 'until'> {
  readonly scope: GivenScope;
  readonly to: string;
  readonly until: string | undefined;
  readonly epoch: number | undefined;
}

export interface PreparedUndo extends FoundScope {
  readonly point: RestorePlan;
  readonly plan: UndoPlan;
  /** Rejects with an {@link UndoError} if the plan must not be carried out now. Call this again after a long wait. */
  check(view: PublishedView): Promise<void>;
}

/** Compares the archive with the running cluster, and passes the result to `use`. */
export async function withPreparedUndo<T>(
  history: History,
  client: UndoClient,
  request: UndoRequest,
  use: (prepared: PreparedUndo) => Promise<T>,
): Promise<T> {
  const { signal } = history;
  const point = await history.plan(request.to, request.epoch);
  const found = await findScope(request.scope, history, { ...point, needsPrefixes: true });
  const { scope, selection, etcdPrefixes } = found;
  const checkPresent = async (): Promise<void> => {
    if (scope.kind === 'namespace') await checkPresentNamespace(scope, client, signal);
  };
  await checkPresent();
  const until =
    request.until === undefined ? null : await changedUntil(history, point, request.until, selection);
  const past = await history.keysAt(point, selection);
  // With a prefix that was only guessed, a missing namespace may mean that the guess is wrong.
  const mayBeAbsent = request.prune && request.scope.etcdPrefix !== undefined;
  if (scope.kind === 'namespace')
    await checkPastNamespace(scope, past, { revision: point.revision, mayBeAbsent });
  const file = await history.work.newFile('result');
  try {
    const choices = { ...request, until };
    const plan = await planUndo({ client, past, selection, choices, etcdPrefixes, file, signal });
    const check = async (view: PublishedView): Promise<void> => {
      checkQuota(plan, databasesOf(view));
      await checkPresent();
    };
    return await use({ ...found, point, plan, check });
  } finally {
    await file.remove();
  }
}

/** Collects the keys that changed after the point, up to a later moment. */
async function changedUntil(
  history: History,
  { revision: after, ancestry: own }: RestorePlan,
  moment: string,
  selection: Selection,
): Promise<UndoChoices['until']> {
  const { ancestry, revision } = await history.plan(moment, own.epoch.document.epoch);
  if (revision <= after)
    throw new RestoreError(
      'bad-target',
      `--until is revision ${revision}, which is not after revision ${after} of --to`,
    );
  return { revision, existed: await changedKeysIn({ after, last: revision }, ancestry, selection, history) };
}

function databasesOf({ members }: PublishedView): Parameters<typeof checkQuota>[1] {
  const databases = members.flatMap(({ dbSizeBytes, dbSizeInUseBytes, quotaBytes }) =>
    dbSizeBytes === null || quotaBytes === null
      ? []
      : [{ dbSizeBytes, dbSizeInUseBytes: dbSizeInUseBytes ?? dbSizeBytes, quotaBytes }],
  );
  if (databases.length === 0) throw notServing();
  return databases;
}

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

const notServing = (): UndoError =>
  new UndoError('not-serving', 'the cluster is not serving, so no key can be put back', {
    hint: 'Nothing was changed. See etcd-mesos status.',
  });
