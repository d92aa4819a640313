import { withDeadline } from '../../base/deadline.ts';
import { hasCode } from '../../base/errors.ts';
import type { Clock, StateStore } from '../../base/ports.ts';
import { supervisorUrlOf } from '../../protocol/launch.ts';
import { type Members, pinOf } from '../../protocol/members-port.ts';
import { FINGERPRINT_VARIABLE } from '../../protocol/options/package-app.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { parseRecord } from '../../protocol/record/stored-record.ts';
import { fingerprintOf, type OrderKey, signOrder } from '../../protocol/signature.ts';
import { createConnector } from '../http/connector.ts';
import { readSecretText } from '../machine/secret-file.ts';
import { StartError } from '../start-error.ts';
import { openOrderKey } from '../state/order-key-file.ts';
import { readOwner } from '../state/state-owner.ts';

/* A scheduler that `start` has installed acts only for the cluster that its options were written for (rule H9). */

const ASK_MS_MAX = 5_000;

/** Returns the order key that the options were written for, or `null` if `start` has not installed this scheduler. */
export async function readOwnKey(
  file: string | null,
  environment: Readonly<Record<string, string | undefined>>,
): Promise<OrderKey | null> {
  const expected = environment[FINGERPRINT_VARIABLE];
  if (!expected || file === null) return null;

  // A host that lacks the file has not got the directory's files. That is no damage to the state.
  await readSecretText('--order-key-file', file);
  const key = await openOrderKey(file, { mayCreate: false });
  if (fingerprintOf(key) !== expected) throw anotherKey(file);
  return key;
}

/** A standby reads the file again when it takes over, and it may have been replaced by then. */
export function assertOwnKey(found: OrderKey, own: OrderKey | null, file: string | null): OrderKey {
  if (own !== null && found.publicKey !== own.publicKey) throw anotherKey(file);
  return found;
}

function anotherKey(file: string | null): StartError {
  return new StartError(
    'other-cluster',
    `${file} is another order key than the one that this scheduler’s options were written for`,
    {
      hint:
        'Nothing was changed. Either the options or the keys belong to another cluster of the same name. ' +
        'Run etcd-mesos start with the directory of the cluster that you mean.',
    },
  );
}

/**
 * Rejects if the stored record belongs to a cluster with another order key. Unless the state names this key, the members
 * are asked. If neither can tell, the scheduler goes on, because it may have to bring the members back.
 */
export async function assertOwnState(
  key: OrderKey,
  store: Pick<StateStore, 'load' | 'read'>,
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  // The scheduler's own first read reports what is wrong with the state, and knows which failures pass.
  const record = await store
    .load()
    .then((stored) => stored && parseRecord(stored.bytes))
    .catch(() => null);
  if (record === null) return;

  const owner = await readOwner(store, record.cluster).catch(() => null);
  if (owner === fingerprintOf(key)) return;

  const connector = createConnector({ orderKey: () => key });
  const accepted = new AbortController();
  const rejecting: string[] = [];
  const ask = async (seat: Seat): Promise<void> => {
    const accepts = await withDeadline(
      clock,
      ASK_MS_MAX,
      AbortSignal.any([signal, accepted.signal]),
      (inner) => acceptsKey(connector.members, { key, record, seat }, inner),
    ).catch(() => null);
    if (accepts === true) accepted.abort();
    if (accepts === false) rejecting.push(`${seat.slot} on ${seat.hostname}`);
  };
  await Promise.all(record.seats.map(ask));
  await connector.close();

  if (accepted.signal.aborted || (owner === null && rejecting.length === 0)) return;

  const evidence = rejecting.length > 0 ? `: ${rejecting.join(', ')} rejected this scheduler’s` : '';
  throw new StartError(
    'other-cluster',
    `the stored state belongs to a cluster with another order key${evidence}`,
    {
      hint:
        'Nothing was changed. Run etcd-mesos start with that cluster’s directory, or use another --framework-name. ' +
        'If its key is lost, see “The key that signs orders” in docs/high-availability.md.',
    },
  );
}

/** Returns `null` if the answer may come from another process than the seat's supervisor. */
async function acceptsKey(
  members: Members,
  { key, record, seat }: { readonly key: OrderKey; readonly record: ClusterRecord; readonly seat: Seat },
  signal: AbortSignal,
): Promise<boolean | null> {
  const url = supervisorUrlOf(seat);
  const pin = pinOf(seat);
  try {
    const status = await members.status(url, null, signal, pin);
    if (status.task !== seat.task) return null;
    // A closed member has admitted the order key, or it would not have answered.
    if (status.tls?.stored?.setup.stage === 'closed') return true;
  } catch (error) {
    return pin !== undefined && hasCode(error, 'closed') ? false : null;
  }

  // A supervisor checks the signature first, and then refuses an order for another task, so this changes nothing.
  const order = signOrder(
    {
      kind: 'fence',
      args: {},
      id: 'key-check',
      cluster: record.cluster,
      task: 'none',
      epoch: record.epoch.number,
      attempt: record.epoch.attempt,
      generation: record.generation,
      counter: 1,
    },
    key,
  );
  const receipt = await members.order(url, order, signal, pin);
  return receipt.problem !== 'bad-signature';
}
