import type { Message } from '../../base/message.ts';
import { ArchiveError, isKeyError } from '../errors.ts';
import type { ArchiveFormat, SegmentHeader } from '../format/documents.ts';
import { type Archive, createArchive, openArchive, scanEpochs } from '../log/archive.ts';
import { lastHeaderOf } from '../log/log-end.ts';
import type { ArchiveStore } from '../store/store-port.ts';
import { isCopied } from './copied-log.ts';

const NO_COPY = 'is not a copy: a scheduler or follower archives to it';
const EMPTY_PLACE = 'Copy to an empty location, or to an earlier copy of this archive.';

type Identity = Pick<Archive, 'id' | 'owner' | 'createdAtMs'>;
interface Target {
  readonly store: ArchiveStore;
  readonly keyHint: Message;
  /** Chooses the format of a new copy. The default is 2. */
  readonly forNew?: (store: ArchiveStore, signal: AbortSignal) => Promise<ArchiveFormat>;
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
    throw refusal(store, `has reached epoch ${ours.epoch}, which ${from.store.place} lacks`);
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
  { store, keyHint, forNew }: Target,
  signal: AbortSignal,
): Promise<Archive> {
  const { id: archiveId, owner, createdAtMs: atMs } = from;
  const to = await openArchive(store, { archiveId: null, owner: null }, signal).catch(
    async (error: unknown) => {
      if (!(error instanceof ArchiveError)) throw error;
      if (error.code === 'missing')
        return await createArchive(
          store,
          { archiveId, owner, atMs, format: await forNew?.(store, signal) },
          signal,
        );
      throw isKeyError(error) ? new ArchiveError(error.code, error.message, { hint: keyHint }) : error;
    },
  );
  if (to.id === archiveId) return to;
  throw refusal(store, `holds archive ${to.id}, not ${archiveId}`, 'other-archive');
}

function refusal(
  { place }: ArchiveStore,
  why: string,
  code: ArchiveError['code'] = 'other-owner',
): ArchiveError {
  return new ArchiveError(code, `${place} ${why}`, { hint: EMPTY_PLACE });
}

async function lastWriteOf(
  archive: Archive,
  signal: AbortSignal,
): Promise<{ readonly epoch: number; readonly header: SegmentHeader | null }> {
  const newest = (await scanEpochs(archive, signal)).sound.at(-1);
  if (newest === undefined) return { epoch: 0, header: null };
  return { epoch: newest.document.epoch, header: await lastHeaderOf(archive, newest, signal) };
}
