import { withDeadline } from '../../base/deadline.ts';
import type { Clock } from '../../base/ports.ts';
import { EtcdError, type StreamClient } from '../../etcd/port.ts';
import type { ArchiveSource, RevisionWatcherOptions } from '../archiver/revision-watcher.ts';
import { laterOf } from '../backend/revision-key.ts';
import { EVENTS_MAX, readHistoryEnd } from '../follow/history-end.ts';
import { type EtcdEvent, isSameEvent, readEvent } from '../format/events.ts';
import type { Archive, Epoch } from '../log/archive.ts';
import { refuseOtherHistory } from './open-copy.ts';

const COMPARE_MS_MAX = 30_000;

interface FeedOptions extends Pick<RevisionWatcherOptions, 'connect'> {
  /** The copy. */
  readonly archive: Archive;
  readonly epoch: Epoch;
  readonly members: readonly ArchiveSource[];
  readonly clock: Clock;
}

/**
 * Rejects unless the cluster may continue the end of the copy (rule F2). The archive is away, so a member is asked. If
 * that has compacted the end, the feed begins with a gap.
 */
export async function assertFeedContinues(
  { archive, epoch, members, connect, clock }: FeedOptions,
  signal: AbortSignal,
): Promise<void> {
  const end = await readHistoryEnd(archive, epoch.document.epoch, signal);
  // Every etcd begins at revision 1, with no keys.
  const after = laterOf(end.revision - BigInt(EVENTS_MAX), 1n);
  const events = end.events
    .map(readEvent)
    .filter(({ modRevision }) => modRevision > after)
    .toSorted((one, other) => Number(one.modRevision - other.modRevision));
  if (events.length === 0) return;

  const furthest = members.toSorted((one, other) => Number((other.revision ?? 0n) - (one.revision ?? 0n)));
  const url = furthest[0]?.url;
  if (url === undefined)
    throw new EtcdError('unavailable', 'there is no known member to read revisions from');

  const client = connect(url, 'watch');
  const hasAll = await withDeadline(clock, COMPARE_MS_MAX, signal, async (within) => {
    const { revision } = await client.status(within);
    if (BigInt(revision) >= end.revision) return await hasEvents(client, events, within);

    const message = `the cluster is only at revision ${revision}, but ${archive.store.place} has reached ${end.revision}`;
    throw new EtcdError('other', message);
  }).finally(() => client.close());
  if (!hasAll)
    throw refuseOtherHistory(archive, `has other writes than the cluster up to revision ${end.revision}`);
}

/** Leaves out the events that the member has compacted, and those of the compaction's own revision. */
async function hasEvents(
  client: StreamClient,
  events: readonly EtcdEvent[],
  signal: AbortSignal,
): Promise<boolean> {
  const [first] = events;
  const last = events.at(-1);
  if (first === undefined || last === undefined) return true;

  let missing = events;
  for await (const response of client.watchAll(first.modRevision - 1n, signal)) {
    const { compactRevision, isFragment } = response;
    if (compactRevision > 0n) {
      // A follower's client also refuses a watch that begins at the compaction, so each try must leave out more.
      const leftOut = laterOf(compactRevision, first.modRevision);
      const kept = events.filter(({ modRevision }) => modRevision > leftOut);
      return await hasEvents(client, kept, signal);
    }

    let reached = 0n;
    for (const bytes of response.events) {
      const sent = readEvent(bytes);
      if (sent.modRevision > last.modRevision) return false;

      missing = missing.filter((event) => !isSameEvent(event, sent));
      if (missing.length === 0) return true;
      reached = sent.modRevision;
    }
    if (reached === last.modRevision && !isFragment) return false;
  }
  throw new EtcdError('unavailable', 'the watch ended');
}
