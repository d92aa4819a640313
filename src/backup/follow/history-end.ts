import { describeError } from '../../base/errors.ts';
import { decodeKeyValue } from '../../etcd/messages.ts';
import { encodeFields } from '../../etcd/protobuf.ts';
import { type EtcdBackend, openBackend } from '../backend/backend.ts';
import {
  earlierOf,
  firstKeyOf,
  isTombstone,
  laterOf,
  revisionOf as revisionInKey,
} from '../backend/revision-key.ts';
import { isDamage } from '../errors.ts';
import { readEvent } from '../format/events.ts';
import { fullDataKey } from '../format/object-keys.ts';
import type { Archive } from '../log/archive.ts';
import { type Full, revisionOf } from '../log/full.ts';
import { databaseFile } from '../log/full-data.ts';
import type { LogRun } from '../log/log-runs.ts';
import { isDataError } from '../recovery/unusable-source.ts';
import { type Ancestry, findAncestry, readLogs } from '../restore/ancestry.ts';
import { readStoredEvents } from '../snapshot/stored-events.ts';
import { type RaftPosition, readRaftPosition } from './raft-position.ts';

/** What is known of the end of a history. A cluster that continues the history contradicts none of it. */
export interface HistoryEnd {
  readonly clusterId: string;
  /** 0 if nothing is archived. */
  readonly revision: bigint;
  /**
   * The last events of the log, and of a full backup that reaches further. They have all of the last revision, or
   * at least its last {@link EVENTS_MAX}.
   */
  readonly events: readonly Uint8Array[];
  readonly position: RaftPosition | null;
  /** The revision to which a restore has raised the last of `events`. It has no write of its own. */
  readonly raisedTo?: bigint;
  /** Why some of the last events cannot be read. */
  readonly damage?: string;
}

type LastEvents = Pick<HistoryEnd, 'events' | 'damage' | 'raisedTo'>;

/** More than one event is compared, because a client may repeat its last write after a restore. */
export const EVENTS_MAX = 16;

/** Adds the newer events to `last`, and drops those that are no longer compared. */
export function keepLastEvents(last: Uint8Array[], newer: Iterable<Uint8Array>): void {
  for (const event of newer) {
    last.push(event);
    if (last.length > EVENTS_MAX) last.shift();
  }
}

/** @param number the epoch, or `null` for the newest */
export async function readHistoryEnd(
  archive: Archive,
  number: number | null,
  signal: AbortSignal,
): Promise<HistoryEnd> {
  return await readEndOfAncestry(archive, await findAncestry(archive, number, signal), signal);
}

export async function readEndOfAncestry(
  archive: Archive,
  ancestry: Ancestry,
  signal: AbortSignal,
): Promise<HistoryEnd> {
  const { clusterId, epoch } = ancestry.epoch.document;
  const stored = await readRaftPosition(archive, signal);

  return {
    clusterId,
    revision: ancestry.head,
    ...(await readLastEvents(archive, ancestry, signal)),
    position: stored?.epoch === epoch ? stored.position : null,
  };
}

async function readLastEvents(
  archive: Archive,
  ancestry: Ancestry,
  signal: AbortSignal,
): Promise<LastEvents> {
  const full = ancestry.fulls.at(-1);
  const run = ancestry.runs.at(-1);

  const logged = run ? await unlessDamaged(readLastLogged(archive, ancestry, run, signal)) : { events: [] };
  const loggedRevision = run && logged.events.length > 0 ? run.last : 0n;
  if (full === undefined || revisionOf(full) <= loggedRevision) return logged;

  const inFull = await unlessDamaged(readLastInFull(archive, full, signal));
  const found = { ...logged, ...inFull, events: [...logged.events, ...inFull.events] };

  const last = inFull.events.at(-1);
  const lacksRevision = last !== undefined && readEvent(last).modRevision < revisionOf(full);
  const isRaised = lacksRevision && (await endsWithRaise(archive, full, signal));
  return isRaised ? { ...found, raisedTo: revisionOf(full) } : found;
}

async function endsWithRaise(archive: Archive, full: Full, signal: AbortSignal): Promise<boolean> {
  const { keys } = await openFull(archive, full, signal);
  return (await keys.last())?.value.length === 0;
}

function openFull({ store }: Archive, { name, document }: Full, signal: AbortSignal): Promise<EtcdBackend> {
  return openBackend(databaseFile(store, fullDataKey(document.epoch, name), document, signal));
}

/** Returns the last events that the epoch's log has up to this revision. */
export async function readLoggedUpTo(
  archive: Archive,
  { epoch, revision }: { readonly epoch: number; readonly revision: bigint },
  signal: AbortSignal,
): Promise<readonly Uint8Array[]> {
  return await readLoggedIn(archive, await findAncestry(archive, epoch, signal), revision, signal);
}

/** Like {@link readLoggedUpTo}, for an epoch that is loaded. */
export async function readLoggedIn(
  archive: Archive,
  ancestry: Ancestry,
  revision: bigint,
  signal: AbortSignal,
): Promise<readonly Uint8Array[]> {
  const run = ancestry.runs.findLast(({ after }) => after < revision);
  if (run === undefined) return [];

  const part = { ...run, last: earlierOf(run.last, revision) };
  const { events } = await unlessDamaged(readLastLogged(archive, ancestry, part, signal));
  return events;
}

/** Damage must not stop the backups. Without events, the history counts as unchecked. */
export async function unlessDamaged(reading: Promise<readonly Uint8Array[]>): Promise<LastEvents> {
  try {
    return { events: await reading };
  } catch (error) {
    if (!isDataError(error) && !isDamage(error)) throw error;
    return { events: [], damage: describeError(error) };
  }
}

async function readLastLogged(
  archive: Archive,
  ancestry: Ancestry,
  run: LogRun,
  signal: AbortSignal,
): Promise<readonly Uint8Array[]> {
  const from = laterOf(run.after, run.last - BigInt(EVENTS_MAX)) + 1n;

  const last: Uint8Array[] = [];
  for await (const item of readLogs(archive, ancestry, from, signal)) {
    if (item.kind !== 'batch') continue;
    for (const { revision, events } of item.batch.revisions) {
      if (revision > run.last) return last;
      if (revision >= from) keepLastEvents(last, events);
    }
  }
  return last;
}

/** Returns the records of the database's last page as events. Reads a few pages, whatever the size of the backup. */
export async function readLastInFull(
  archive: Archive,
  full: Full,
  signal: AbortSignal,
): Promise<readonly Uint8Array[]> {
  const backend = await openFull(archive, full, signal);
  const { leaf } = await backend.keys.rightEdge();

  const first = firstKeyOf(backend.revision);
  const beginsMidRevision =
    leaf.count > 0 && Buffer.compare(leaf.key(0).subarray(0, first.length), first) > 0;
  if (beginsMidRevision && leaf.count < EVENTS_MAX) return await readLastStored(backend, backend.revision);

  const events: Uint8Array[] = [];
  for (let index = Math.max(0, leaf.count - EVENTS_MAX); index < leaf.count; index += 1) {
    const keyValue = leaf.value(index);
    // A restore raises the revision with an empty record, and etcd refuses to read an empty key.
    if (keyValue.length > 0) events.push(encodeAsEvent(leaf.key(index), keyValue));
  }
  return events;
}

/** Returns the last of a database's events from this revision on. */
export async function readLastStored(backend: EtcdBackend, from: bigint): Promise<readonly Uint8Array[]> {
  const last: Uint8Array[] = [];
  for await (const events of readStoredEvents(backend, from)) keepLastEvents(last, events);
  return last;
}

const DELETE = 1n;

function encodeAsEvent(revisionKey: Buffer, keyValue: Buffer): Uint8Array {
  if (!isTombstone(revisionKey)) return encodeFields([[2, keyValue]]);

  // A tombstone has its revision only in the record's key.
  const deleted = encodeFields([
    [1, decodeKeyValue(keyValue).key],
    [3, revisionInKey(revisionKey)],
  ]);
  return encodeFields([
    [1, DELETE],
    [2, deleted],
  ]);
}
