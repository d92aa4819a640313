import { ArchiveError } from '../backup/errors.ts';
import { epochKey, epochWithin } from '../backup/format/object-keys.ts';
import { type Archive, scanEpochs } from '../backup/log/archive.ts';
import { timeText } from '../backup/restore/restore-target.ts';
import type { ArchiveStore } from '../backup/store/store-port.ts';
import { joinMessages, type Message, option, sentences } from '../base/message.ts';
import type { ClusterRecord } from '../protocol/record/cluster-record.ts';
import type { PlaceName } from '../protocol/record/recovery.ts';
import { isForeignEpoch } from '../reconcile/places/best-place.ts';
import type { ArchiveAccess } from './archive-access.ts';
import { findArchiveEnd } from './archive-end.ts';

/* A restore at another site may start an epoch in a place of this cluster. Only an operator knows which is real (H8). */

export interface OwnEpochs extends Archive {
  readonly hasNextEpoch: (signal: AbortSignal) => Promise<boolean>;
}

/** Hides the epochs after the record's from every reader, and lets nobody change a place that has one. */
export function ownEpochsOf(archive: Archive, last: number): OwnEpochs {
  const { store: whole } = archive;
  const store: ArchiveStore = {
    ...fenced(whole, () => last),
    async *list(prefix, options) {
      for await (const object of whole.list(prefix, options)) {
        if ((epochWithin(object.key) ?? 0) > last) return;
        yield object;
      }
    },
  };
  return { ...archive, store, hasNextEpoch: (signal) => hasEpoch(whole, last + 1, signal) };
}

/**
 * Lets a writer only add to the epochs of a place that has been taken over. That harms nobody, and a check before each
 * segment would double the requests. All epochs share the catalogue, and the other cluster may need what is deleted.
 */
export function fencedForWriter(archive: Archive, lastEpoch: () => number): Archive {
  const { store: whole } = archive;
  const guarded = fenced(whole, lastEpoch);
  const put: ArchiveStore['put'] = (key, content, options) =>
    (epochWithin(key) === null ? guarded : whole).put(key, content, options);

  return { ...archive, store: { ...guarded, put, growing: whole.growing } };
}

function fenced(whole: ArchiveStore, lastEpoch: () => number): ArchiveStore {
  const { removeAll, growing } = whole;
  const ifOurs = async <T>(signal: AbortSignal, change: () => Promise<T>): Promise<T> => {
    const next = lastEpoch() + 1;
    if (!(await hasEpoch(whole, next, signal))) return await change();
    throw new ArchiveError('other-owner', `another cluster has started epoch ${next} in ${whole.place}`);
  };

  return {
    ...whole,
    put: (key, content, options) => ifOurs(options.signal, () => whole.put(key, content, options)),
    remove: (key, signal) => ifOurs(signal, () => whole.remove(key, signal)),
    removeAll: removeAll && ((keys, signal) => ifOurs(signal, () => removeAll(keys, signal))),
    growing: growing && {
      create: (key, first, signal) => ifOurs(signal, () => growing.create(key, first, signal)),
    },
  };
}

async function hasEpoch(store: ArchiveStore, number: number, signal: AbortSignal): Promise<boolean> {
  return (await store.head(epochKey(number), signal)) !== null;
}

export interface Takeover {
  /** Gives the other epoch's start and last write, and what to do in either case. */
  readonly text: Message;
  /** Whether an operator has said that this cluster is the real one. */
  readonly isDismissed: boolean;
}

/** Returns `null` unless another cluster has started the newest epoch, with the record's number or a later one. */
export async function findTakeover(
  archive: Archive,
  record: ClusterRecord,
  signal: AbortSignal,
): Promise<{ readonly number: number; readonly createdAtMs: number | undefined } | null> {
  const { sound, damaged } = await scanEpochs(archive, signal);
  const number = Math.max(sound.at(-1)?.document.epoch ?? 0, damaged.at(-1)?.number ?? 0);
  const newest = sound.find(({ document }) => document.epoch === number)?.document;
  const isTwin = number === record.epoch.number && newest && isForeignEpoch(record, { ...newest, number });
  return number > record.epoch.number || isTwin ? { number, createdAtMs: newest?.createdAtMs } : null;
}

/** Like {@link findTakeover}, for an operator. An archive of another owner was never ours, so nobody has taken it. */
export async function describeTakeover(
  archive: Archive,
  { name, access, record }: { name: PlaceName; access: ArchiveAccess; record: ClusterRecord },
  signal: AbortSignal,
): Promise<Takeover | null> {
  const found = await findTakeover(archive, record, signal);
  if (found === null || archive.owner !== record.cluster) return null;
  const { number, createdAtMs } = found;
  const lastMs = (await findArchiveEnd(archive, signal).catch(() => null))?.restorable?.atMs;
  const when = (atMs?: number | null): string => (atMs == null ? 'an unknown time' : timeText(atMs));
  const beside = (location: string): string => `${location.replace(/\/+$/, '')}-${number}`;
  const copy = access.copy ? [option('--archive-copy', beside(access.copy.location))] : [];
  const givenUp = option('--archive-given-up', record.archive?.id ?? archive.id);
  const options = name === 'copy' ? copy : [option('--archive', beside(access.location)), ...copy, givenUp];
  const text = joinMessages([
    `another cluster has started epoch ${number} in ${archive.store.place} at ${when(createdAtMs)}, `,
    `and its last write there is from ${when(lastMs)}. `,
    'If that is the real cluster, stop this one; if it runs on this Mesos, start this scheduler with its state, or with ',
    sentences`an empty state and ${option('--bootstrap', 'adopt')}. `,
    sentences`If it is a mistake, set ${joinMessages(options, ' ')} (any empty location will do).`,
    name === 'copy' ? '' : ' Without a quorum, add only the last option, and recover first.',
  ]);
  return { text, isDismissed: access.givenUp === (record.archive?.id ?? archive.id) };
}
