import { describeError } from '../../base/errors.ts';
import { option, sentences } from '../../base/message.ts';
import { type Logger, type StateStore, StateStoreError } from '../../base/ports.ts';
import { type ClusterRecord, seatsOf } from '../../protocol/record/cluster-record.ts';
import type { SchedulerConfig } from '../config.ts';
import { SchedulerError } from '../scheduler-error.ts';

/*
 * Some options cannot change while a cluster has members, so the scheduler checks them at startup. The Mesos role and
 * user are stored in the `plans` log, because the cluster record has no fields for them. Older releases ignore these
 * log entries.
 */

const REMEMBERED = 'options';

/**
 * Rejects with a {@link SchedulerError} (`wrong-record` or `option-frozen`) if an immutable option has changed.
 * @param stored the stored cluster record, or `null` if the record has just been created.
 */
export async function refuseFrozen(
  stored: ClusterRecord | null,
  {
    config,
    store,
    log,
  }: { readonly config: SchedulerConfig; readonly store: StateStore; readonly log: Logger },
): Promise<void> {
  if (stored !== null && stored.framework.name !== config.framework.name) throw wrongRecord(stored, config);
  const now = { role: config.framework.role, user: config.framework.user };
  try {
    const before = stored === null ? null : await remembered(store);
    const seats = stored === null ? [] : seatsOf(stored);
    if (seats.length > 0) {
      const kind = seats.find(({ storage }) => storage !== config.storage.kind)?.storage;
      if (kind !== undefined) throw frozen('--storage', kind, config.storage.kind);
      if (before !== null && before.role !== now.role) throw frozen('--role', before.role, now.role);
      if (before !== null && before.user !== now.user) throw frozen('--user', before.user, now.user);
    }
    if (before?.role === now.role && before.user === now.user) return;
    await store.append('plans', JSON.stringify({ what: REMEMBERED, ...now }));
  } catch (error) {
    if (!(error instanceof StateStoreError)) throw error;
    log.warn('could not check whether immutable options have changed', { error: describeError(error) });
  }
}

type Remembered = Pick<SchedulerConfig['framework'], 'role' | 'user'>;

async function remembered(store: StateStore): Promise<Remembered | null> {
  const entries = (await store.read('plans')).toReversed();
  for (const entry of entries) {
    const { what, role, user } = JSON.parse(entry) as Readonly<Record<string, unknown>>;
    if (what === REMEMBERED && typeof role === 'string' && typeof user === 'string') return { role, user };
  }
  return null;
}

const WHY: Readonly<Record<'--storage' | '--role' | '--user', string>> = {
  '--storage': 'data cannot be moved between volumes and sandboxes',
  '--role': 'Mesos offers the members’ reserved resources only to the original role',
  '--user': 'the new user may not be able to read the members’ existing data',
};

function frozen(flag: keyof typeof WHY, before: string, now: string): SchedulerError {
  return new SchedulerError(
    'option-frozen',
    `${flag} cannot be changed from ${JSON.stringify(before)} to ${JSON.stringify(now)}, because ${WHY[flag]}`,
    {
      hint: sentences`Nothing was changed. Set ${option(flag, before)} again, or create a new cluster.`,
    },
  );
}

function wrongRecord(stored: ClusterRecord, config: SchedulerConfig): SchedulerError {
  return new SchedulerError(
    'wrong-record',
    `the stored cluster record belongs to framework '${stored.framework.name}', not '${config.framework.name}'`,
    { hint: 'Use a separate state directory for every framework. A framework cannot be renamed.' },
  );
}
