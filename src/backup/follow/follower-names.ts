import type { Gap } from '../format/documents.ts';
import type { Archive } from '../log/archive.ts';
import type { Pin } from '../log/stored-retention.ts';

/* Earlier releases refuse a document with a new field, so a follower's archive is marked only by these names. */

/** Begins the owner of a follower's archive, and the ID of each of its writers. */
export const FOLLOWER_PREFIX = 'follower-';
const END_PIN_PREFIX = 'end-of-epoch-';

export function isFollowed({ owner }: Pick<Archive, 'owner'>): boolean {
  return owner.startsWith(FOLLOWER_PREFIX);
}

export function endPinName(epoch: number): string {
  return `${END_PIN_PREFIX}${epoch}`;
}

/** Selects the pins that keep the last state of a history which etcd no longer has (rule F3). */
export function selectEndPins(archive: Pick<Archive, 'owner'>, pins: readonly Pin[]): readonly Pin[] {
  return isFollowed(archive) ? pins.filter(({ name, epoch }) => name === endPinName(epoch)) : [];
}

/** A compaction that causes a gap also removes the revision by which a follower recognises the history (rule F2). */
export function isUncheckedGap(archive: Pick<Archive, 'owner'>, { reason }: Pick<Gap, 'reason'>): boolean {
  return isFollowed(archive) && reason === 'compacted';
}
