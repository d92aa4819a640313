import { hasCode } from '../../base/errors.ts';
import type { HistoryClient } from '../../etcd/history-client.ts';
import type { KeyValueFields } from '../../etcd/messages.ts';
import type { EtcdStatus } from '../../etcd/port.ts';
import { type EtcdEvent, readEvent } from '../format/events.ts';
import { EVENTS_MAX, type HistoryEnd } from './history-end.ts';

/*
 * Rule F2. A restore from a snapshot and a deleted data directory both keep the cluster ID, so the ID does not identify
 * a history. Each `HistoryEnd` here must be older than the member's answers. Otherwise lag would look like a loss.
 */

export type HistoryVerdict = { readonly status: EtcdStatus } & (
  | { readonly kind: 'same' }
  /** `unchecked`: nothing contradicts, but the last revision cannot be compared. */
  | { readonly kind: 'unchecked' | 'other'; readonly reason: string }
);

type Comparison = 'equal' | 'different' | 'compacted' | 'unknown';

const FIRST_KEY = new Uint8Array([0]);
const PRESENT = 0n;
/** An entry makes one revision at most. But etcd goes on applying entries while it fills in its status. */
const REVISION_LEAD_MAX = 10_000n;

/** Returns a status that reflects every write which was acknowledged before the call. */
export async function readCurrentStatus(client: HistoryClient, signal: AbortSignal): Promise<EtcdStatus> {
  await client.get(FIRST_KEY, PRESENT, signal);
  return await client.status(signal);
}

/** Finds out whether a member continues a history. Rejects with an `EtcdError` if it cannot say. */
export async function checkHistory(
  client: HistoryClient,
  end: HistoryEnd,
  signal: AbortSignal,
): Promise<HistoryVerdict> {
  let status = await readCurrentStatus(client, signal);
  // A member that has restarted between the read and the status may be behind.
  if (findContradiction(status, end) !== null) status = await readCurrentStatus(client, signal);

  const contradiction = findContradiction(status, end);
  if (contradiction !== null) return { kind: 'other', reason: contradiction, status };

  const all = end.events.map(readEvent);
  const events = selectFinalEvents(all);
  const compare = async (event: EtcdEvent): Promise<Comparison> => {
    const result = await compareEvent(client, event, signal);
    return result === 'never-there' ? judgeAbsence(event, all, end.revision) : result;
  };
  const results = await Promise.all(events.map(compare));
  const different = events.findLast((_, index) => results[index] === 'different');
  if (different !== undefined) {
    const reason = `revision ${different.modRevision} has other writes than were archived`;
    return { kind: 'other', reason, status };
  }

  const last = results.filter((_, index) => events[index]?.modRevision === end.revision);
  // Every etcd begins at revision 1, with no keys.
  if (last.includes('equal') || end.revision <= 1n) return { kind: 'same', status };
  if (end.raisedTo === end.revision && (await hasRestoredWrite(client, events, end.revision, signal)))
    return { kind: 'same', status };

  const reason = last.includes('compacted')
    ? `etcd has compacted revision ${end.revision}, the last in the archive`
    : `the archive has no writes of revision ${end.revision} that can be compared`;
  return { kind: 'unchecked', reason, status };
}

/** A raised revision has no write of its own, but shows the last one that was restored. */
async function hasRestoredWrite(
  client: HistoryClient,
  events: readonly EtcdEvent[],
  raisedTo: bigint,
  signal: AbortSignal,
): Promise<boolean> {
  const put = events.findLast(
    (event, index) =>
      event.type === 'put' &&
      !events.slice(index + 1).some(({ key }) => Buffer.compare(key, event.key) === 0),
  );
  if (put === undefined) return false;

  const found = await getUnlessCompacted(client, put.key, raisedTo, signal);
  return found !== null && found !== 'compacted' && isResult(found, put);
}

/** One transaction can delete a range and write a key in it, in either order. A read shows only the key's last event. */
function selectFinalEvents(events: readonly EtcdEvent[]): readonly EtcdEvent[] {
  return events.filter(
    (event, index) => !events.slice(index + 1).some((later) => hasSameKeyAndRevision(later, event)),
  );
}

function hasSameKeyAndRevision(one: EtcdEvent, other: EtcdEvent): boolean {
  return one.modRevision === other.modRevision && Buffer.compare(one.key, other.key) === 0;
}

export async function isCompacted(
  client: HistoryClient,
  revision: bigint,
  signal: AbortSignal,
): Promise<boolean> {
  return (await getUnlessCompacted(client, FIRST_KEY, revision, signal)) === 'compacted';
}

/** @param status from {@link readCurrentStatus} */
export function findContradiction(status: EtcdStatus, end: HistoryEnd): string | null {
  const { clusterId, position } = end;
  const revision = BigInt(status.revision);
  if (status.clusterId !== clusterId) return `the cluster ID is ${status.clusterId}, but was ${clusterId}`;
  if (revision < end.revision) return `the revision is ${revision}, but had reached ${end.revision}`;
  if (position === null) return null;

  const newRevisions = revision - BigInt(position.revision);
  const newEntries = BigInt(status.raftIndex) - BigInt(position.index);
  if (newRevisions < 0n) return `the revision is ${revision}, but had reached ${position.revision}`;
  if (newEntries < 0n) return `the Raft index is ${status.raftIndex}, but had reached ${position.index}`;

  // A member that has caught up from the leader's snapshot reports its old term until it applies the next entry.
  const isTermCurrent = BigInt(status.raftAppliedIndex) >= BigInt(position.index);
  if (isTermCurrent && BigInt(status.raftTerm) < BigInt(position.term)) {
    return `the Raft term is ${status.raftTerm}, but had reached ${position.term}`;
  }
  if (newRevisions > newEntries + REVISION_LEAD_MAX) {
    return `the revision has grown by ${newRevisions}, but the Raft index only by ${newEntries}`;
  }
  return null;
}

async function compareEvent(
  client: HistoryClient,
  event: EtcdEvent,
  signal: AbortSignal,
): Promise<Comparison | 'never-there'> {
  const { key, modRevision } = event;

  const found = await getUnlessCompacted(client, key, modRevision, signal);
  if (found === 'compacted') {
    // A key that nobody has written since still shows its last write.
    const present = await client.get(key, PRESENT, signal);
    const differs = present !== null && present.modRevision <= modRevision && !isResult(present, event);
    return differs ? 'different' : 'compacted';
  }
  if (found !== null) return isResult(found, event) ? 'equal' : 'different';
  if (event.type === 'put') return 'different';

  // A key is also absent from a history that never had it.
  const before = await getUnlessCompacted(client, key, modRevision - 1n, signal);
  if (before === 'compacted') return 'compacted';
  return before === null ? 'never-there' : 'equal';
}

/** A deleted key that etcd did not have before shows another history, unless the same transaction has created it. */
function judgeAbsence(deletion: EtcdEvent, known: readonly EtcdEvent[], lastRevision: bigint): Comparison {
  const siblings = known.filter(({ modRevision }) => modRevision === deletion.modRevision);
  if (siblings.some((other) => other.type === 'put' && hasSameKeyAndRevision(other, deletion)))
    return 'equal';

  const isWhole = deletion.modRevision === lastRevision && siblings.length < EVENTS_MAX;
  return isWhole ? 'different' : 'unknown';
}

function isResult(found: KeyValueFields, event: EtcdEvent): boolean {
  return (
    event.type === 'put' &&
    found.modRevision === event.modRevision &&
    found.createRevision === event.createRevision &&
    found.version === event.version &&
    found.lease === event.lease &&
    Buffer.compare(found.value, event.value) === 0
  );
}

async function getUnlessCompacted(
  client: HistoryClient,
  key: Uint8Array,
  revision: bigint,
  signal: AbortSignal,
): Promise<KeyValueFields | null | 'compacted'> {
  try {
    return await client.get(key, revision, signal);
  } catch (error) {
    if (!hasCode(error, 'compacted')) throw error;
    return 'compacted';
  }
}
