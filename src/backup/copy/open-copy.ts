import { commandName, type Message, sentences } from '../../base/message.ts';
import { quote } from '../../base/shell-quote.ts';
import { ArchiveError, isKeyError } from '../errors.ts';
import { isFollowed } from '../follow/follower-names.ts';
import type { SegmentHeader } from '../format/documents.ts';
import { type Archive, createArchive, openArchive, scanEpochs } from '../log/archive.ts';
import { lastHeaderOf } from '../log/log-end.ts';
import type { ArchiveStore } from '../store/store-port.ts';
import { isCopied } from './copied-log.ts';
import { compareEpoch } from './epoch-relation.ts';

const NO_COPY = 'is not a copy: a scheduler or follower archives to it';

type Identity = Pick<Archive, 'id' | 'owner' | 'createdAtMs'>;
interface Target {
  readonly store: ArchiveStore;
  readonly keyHint: Message;
}

/**
 * Opens the copy of `from` in a store, or creates it with the same ID. Rejects with an {@link ArchiveError} if the store
 * holds anything that a copier must not continue.
 * @param keyHint says how to pass the copy's key
 */
export async function openCopy(from: Archive, target: Target, signal: AbortSignal): Promise<Archive> {
  const [{ store }, to] = [target, await openOrCreate(from, target, signal)];
  const [theirs, ours] = [await lastWriteOf(from, signal), await lastWriteOf(to, signal)];
  if (ours.epoch > theirs.epoch)
    throw refuseOtherHistory(to, `has reached epoch ${ours.epoch}, which ${from.store.place} lacks`);

  // A follower's epoch inherits nothing, so its copy can go on with the next one.
  const isLeftBehind = isFollowed(from) && ours.epoch < theirs.epoch;
  if (!isLeftBehind && (await compareEpoch({ from, to }, ours.epoch, signal)) === 'other')
    throw refuseOtherWrites(from, to, ours.epoch);

  if (ours.epoch < theirs.epoch || ours.header === null) return to;
  const { writer, sequence, generation } = ours.header;
  if (writer === theirs.header?.writer && sequence === theirs.header.sequence)
    throw refusal(store, `is the same archive as ${from.store.place}, file for file`);
  // What a scheduler has written may become a copy once a later scheduler has moved on to `from`.
  const isLeft = theirs.header !== null && !isCopied(theirs.header) && theirs.header.generation > generation;
  if (isCopied(ours.header) || isLeft) return to;
  throw refusal(store, NO_COPY);
}

/** Like {@link openCopy}, for the scheduler of this generation while it cannot open the archive. */
export async function openCopyAlone(
  of: Identity & { readonly generation: number },
  target: Target,
  signal: AbortSignal,
): Promise<Archive> {
  const to = await openOrCreate(of, target, signal);
  const { header } = await lastWriteOf(to, signal);
  if (header === null || isCopied(header) || header.generation < of.generation) return to;
  throw refusal(to.store, NO_COPY);
}

async function openOrCreate(
  from: Identity,
  { store, keyHint }: Target,
  signal: AbortSignal,
): Promise<Archive> {
  const { id: archiveId, owner, createdAtMs: atMs } = from;
  const to = await openArchive(store, { archiveId: null, owner: null }, signal).catch(
    async (error: unknown) => {
      if (!(error instanceof ArchiveError)) throw error;
      if (error.code === 'missing') return await createArchive(store, { archiveId, owner, atMs }, signal);
      throw isKeyError(error) ? new ArchiveError(error.code, error.message, { hint: keyHint }) : error;
    },
  );
  if (to.id === archiveId) return to;

  const message = `${store.place} has backups that archive ${archiveId} lacks: those of archive ${to.id}`;
  throw new ArchiveError('other-archive', message, { hint: adviseKeeping(store) });
}

export function refuseOtherWrites(from: Archive, to: Archive, epoch: number): ArchiveError {
  return refuseOtherHistory(to, `has other writes in epoch ${epoch} than ${from.store.place}`);
}

export function refuseOtherHistory({ store }: Archive, why: string): ArchiveError {
  return new ArchiveError('other-history', `${store.place} ${why}`, { hint: adviseKeeping(store) });
}

/** Rule D5. After a host was rebuilt or reverted, the location that does not fit is the one with the data. */
function adviseKeeping({ place }: ArchiveStore): Message {
  const restore = commandName('restore', `--archive ${quote(place)}`);
  return sentences`Keep it, because it may have the only copy of that data. To get that back, run ${restore}. Further copies need a new location.`;
}

function refusal({ place }: ArchiveStore, why: string): ArchiveError {
  return new ArchiveError('other-owner', `${place} ${why}`, {
    hint: 'Copy to a new location, or to an earlier copy of this archive.',
  });
}

async function lastWriteOf(
  archive: Archive,
  signal: AbortSignal,
): Promise<{ readonly epoch: number; readonly header: SegmentHeader | null }> {
  const newest = (await scanEpochs(archive, signal)).sound.at(-1);
  if (newest === undefined) return { epoch: 0, header: null };
  return { epoch: newest.document.epoch, header: await lastHeaderOf(archive, newest, signal) };
}
