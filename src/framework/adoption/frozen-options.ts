import { describeError } from '../../base/errors.ts';
import { option, sentences } from '../../base/message.ts';
import { type Logger, type StateStore, StateStoreError } from '../../base/ports.ts';
import { type ClusterRecord, seatsOf } from '../../protocol/record/cluster-record.ts';
import type { SchedulerConfig } from '../config.ts';
import { SchedulerError } from '../scheduler-error.ts';

/*
 * Some options cannot change while a cluster has members, so the scheduler checks them at startup. The Mesos role and
 * the members' first user are stored in the `plans` log, which every release reads.
 */

const REMEMBERED = 'options';

/**
 * Rejects with a {@link SchedulerError} (`wrong-record` or `option-frozen`) if an immutable option has changed. Resolves
 * with the members' first user, or with `undefined` if the log that holds it cannot be read.
 * @param isNew whether the record has just been created, so that the log is that of another one
 */
export async function refuseFrozen(
  record: ClusterRecord,
  isNew: boolean,
  {
    config,
    store,
    log,
  }: { readonly config: SchedulerConfig; readonly store: StateStore; readonly log: Logger },
): Promise<string | undefined> {
  if (record.framework.name !== config.framework.name) throw wrongRecord(record, config);

  const { role } = config.framework;
  let user = record.firstUser ?? (isNew ? config.framework.user : undefined);
  try {
    const before = isNew ? null : await remembered(store);
    user ??= before?.user ?? config.framework.user;

    const seats = isNew ? [] : seatsOf(record);
    if (seats.length > 0) {
      const kind = seats.find(({ storage }) => storage !== config.storage.kind)?.storage;
      if (kind !== undefined) throw frozen('--storage', kind, config.storage.kind);
      if (before !== null && before.role !== role) throw frozen('--role', before.role, role);
    }

    if (before?.role !== role) await store.append('plans', JSON.stringify({ what: REMEMBERED, role, user }));
  } catch (error) {
    if (!(error instanceof StateStoreError)) throw error;
    log.warn('could not check whether immutable options have changed', { error: describeError(error) });
  }
  return user;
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

const WHY: Readonly<Record<'--storage' | '--role', string>> = {
  '--storage': 'data cannot be moved between volumes and sandboxes',
  '--role': 'Mesos offers the members’ reserved resources only to the original role',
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
