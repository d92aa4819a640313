import type { SegmentHeader } from '../format/documents.ts';
import { epochWithin, indexPrefix } from '../format/object-keys.ts';
import type { Archive, Epoch } from '../log/archive.ts';
import { headerOf } from '../log/log-segments.ts';

/*
 * An index says which revisions of a stretch of the log write which keys (rule F13). Its name says what it covers:
 *
 *     v<version>-<first segment>-<next segment>-<after revision>-<last revision>-<start link>-<end link>-<level>
 *
 * A link is the beginning of the hash with which a segment names the log before it. So an index of a log that has been
 * written again does not fit, and is not used.
 */

/** Raise it if the format changes, or what a mark means. Indexes of another version are made again. */
export const INDEX_VERSION = 1;

/** A place between two segments. */
export interface Border {
  /** Of the segment that follows. */
  readonly sequence: number;
  /** The last one before it. */
  readonly revision: number;
  readonly link: string;
}

/** It has every revision between its borders. */
export interface Stretch {
  readonly start: Border;
  readonly end: Border;
  /** How often it was joined from smaller ones. */
  readonly level: number;
}

export interface IndexObject extends Stretch {
  readonly key: string;
}

const LINK_CHARACTERS = 16;
const NAME = /^v(\d+)-(\d{12})-(\d{12})-(\d+)-(\d+)-([0-9a-f]+)-([0-9a-f]+)-(\d)$/;

export function borderBefore({ sequence, firstRevision, previous }: SegmentHeader): Border {
  return { sequence, revision: Number(firstRevision) - 1, link: previous.hash.slice(0, LINK_CHARACTERS) };
}

export function indexKey(epoch: number, { start, end, level }: Stretch): string {
  const sequences = [start, end].map(({ sequence }) => String(sequence).padStart(12, '0'));
  const parts = [...sequences, start.revision, end.revision, start.link, end.link, level];
  return `${indexPrefix(epoch)}v${INDEX_VERSION}-${parts.join('-')}`;
}

/** Whether some release has stored this object as an index. */
export const isIndexKey = (key: string): boolean => /^index\/\d{8}\/v\d+-[^/]+$/.test(key);

/** Returns `null` unless this is an index of our version. */
export function indexObjectOf(key: string): IndexObject | null {
  const name = key.slice(key.lastIndexOf('/') + 1);
  const [, , first, next, after, last, startLink = '', endLink = '', level] = NAME.exec(name) ?? [];

  const start = { sequence: Number(first), revision: Number(after), link: startLink };
  const end = { sequence: Number(next), revision: Number(last), link: endLink };
  const stretch = { start, end, level: Number(level) };
  const isPossible = start.sequence < end.sequence && start.revision <= end.revision;
  return isPossible && key === indexKey(epochWithin(key) ?? 0, stretch) ? { key, ...stretch } : null;
}

export function isFollowedBy({ end }: Stretch, { start }: Stretch): boolean {
  return end.sequence === start.sequence && end.link === start.link && end.revision === start.revision;
}

/**
 * Returns the objects that are of this very log, in order and without overlaps. A link covers the whole log before it,
 * so one header vouches for all objects that lead up to it.
 */
export async function selectFitting(
  archive: Archive,
  epoch: Epoch,
  objects: readonly IndexObject[],
  signal: AbortSignal,
): Promise<IndexObject[]> {
  const newestFirst = objects.toSorted(
    (one, other) => other.end.sequence - one.end.sequence || one.start.sequence - other.start.sequence,
  );
  const isLinked = async ({ end }: IndexObject): Promise<boolean> => {
    const header = await headerOf(archive, epoch, end.sequence, signal);
    return header !== null && borderBefore(header).link === end.link;
  };

  const fitting: IndexObject[] = [];
  for (const object of newestFirst) {
    const next = fitting.at(-1);
    if (next !== undefined && object.end.sequence > next.start.sequence) continue;
    if ((next !== undefined && isFollowedBy(object, next)) || (await isLinked(object))) fitting.push(object);
  }
  return fitting.reverse();
}
