import { planRestore } from '../../backup/restore/restore-plan.ts';
import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import type { RunningControllers } from '../../protocol/api/recoveries.ts';
import { historyUpTo, type Moment, momentAt } from '../../undo/history/changes.ts';
import { bufferOf } from '../../undo/history/entry.ts';
import { HEARTBEATS } from '../../undo/history/selection.ts';
import { Fields } from '../../undo/kubernetes/fields.ts';
import { CLAIM_NAME, ETCD_PREFIX_DEFAULT, etcdPrefixIn } from '../../undo/kubernetes/keys.ts';
import type { Archiving, StoredKey } from '../archiving/archiving.ts';
import { openPresent, type RestorePlaces } from '../archiving/restore-source.ts';

/*
 * A kube-controller-manager that leads renews its lease every two seconds, and exits if it cannot. The lease stays behind,
 * may be encrypted, and has the times of another clock. So what counts is whether its key is still being written.
 */

const LEASE_DEFAULT_MS = 15_000;
/** A standby takes an expired lease within this time. */
const TAKEOVER_MS = 5_000;
const LOOK_AGAIN_MS = 500;

export type KeyReader = Pick<Archiving, 'readKey'>;

interface Parts {
  readonly archiving: RestorePlaces & KeyReader;
  readonly clock: Clock;
}

/** What has been read of the log so far. */
interface Heartbeats {
  readonly etcdPrefixes: Set<string>;
  /** Oldest first. */
  readonly moments: Moment[];
}

/** Finds the controller managers that would outlive a restore. Never rejects. */
export async function findRunningControllers(
  parts: Parts,
  limitMs: number,
  ended: AbortSignal,
): Promise<RunningControllers> {
  const { clock } = parts;
  const endMs = clock.monotonicMs() + limitMs;
  const heartbeats: Heartbeats = { etcdPrefixes: new Set(), moments: [] };
  const leases: string[] = [];
  let notObserved: string | null = null;

  const attempt = async (work: (signal: AbortSignal) => Promise<void>): Promise<void> => {
    try {
      await withDeadline(clock, Math.max(1, Math.round(endMs - clock.monotonicMs())), ended, work);
    } catch (error) {
      notObserved ??= describeError(error);
    }
  };
  const watch = (etcdPrefix: string): Promise<void> =>
    attempt(async (signal) => {
      if (await isRenewed(etcdPrefix, heartbeats, parts, signal)) leases.push(leaseKeyOf(etcdPrefix));
    });

  // The usual prefix does not wait for an archive that is slow.
  const usual = watch(ETCD_PREFIX_DEFAULT);
  await attempt((signal) => readHeartbeats(heartbeats, parts, signal));
  const others = [...heartbeats.etcdPrefixes].filter((etcdPrefix) => etcdPrefix !== ETCD_PREFIX_DEFAULT);
  await Promise.all([usual, ...others.map(watch)]);

  return { leases: leases.toSorted(), notObserved };
}

const leaseKeyOf = (etcdPrefix: string): string => `${etcdPrefix}/leases/kube-system/kube-controller-manager`;

/** The log shows every `--etcd-prefix` that is in use, without a search through the members' keys. */
async function readHeartbeats(
  into: Heartbeats,
  { archiving, clock }: Parts,
  signal: AbortSignal,
): Promise<void> {
  const archive = await openPresent(archiving, signal);
  const end = await planRestore(archive, { kind: 'head' }, { nowMs: clock.wallMs(), signal });

  for await (const item of historyUpTo(end, HEARTBEATS, { archive, signal })) {
    if (item.kind !== 'changes') continue;

    into.moments.push(momentAt(item));
    for (const { key } of item.events) into.etcdPrefixes.add(etcdPrefixIn(key) ?? ETCD_PREFIX_DEFAULT);
  }
}

/** Watches the prefix's lease until it is renewed, or has expired. */
async function isRenewed(
  etcdPrefix: string,
  { moments }: Heartbeats,
  { archiving, clock }: Parts,
  signal: AbortSignal,
): Promise<boolean> {
  const read = (key: string): Promise<StoredKey | null> => archiving.readKey(Buffer.from(key), signal);
  const first = await read(leaseKeyOf(etcdPrefix));
  if (first === null) return false;

  // Our package restarts its controllers before they can reach the restored data.
  if ((await read(`${etcdPrefix}/${CLAIM_NAME}`)) !== null) return false;

  const seenAtMs = clock.wallMs();
  const validMs = durationOf(first) + TAKEOVER_MS;
  const renewedByMs = (): number =>
    moments.find(({ revision }) => revision >= first.modRevision)?.atMs ?? seenAtMs;

  while (clock.wallMs() < renewedByMs() + validMs) {
    await clock.sleep(LOOK_AGAIN_MS, signal);
    signal.throwIfAborted();

    const lease = await read(leaseKeyOf(etcdPrefix));
    if (lease !== null && lease.modRevision !== first.modRevision) return true;
  }
  return false;
}

function durationOf({ value }: StoredKey): number {
  const [seconds] = Fields.ofValue(bufferOf(value)).texts('spec.leaseDurationSeconds');
  return seconds === undefined ? LEASE_DEFAULT_MS : Number(seconds) * 1000;
}
