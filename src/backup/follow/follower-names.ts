import type { Gap } from '../format/documents.ts';
import type { Archive } from '../log/archive.ts';
import type { Pin } from '../log/stored-retention.ts';
import type { RestoreTarget } from '../restore/restore-target.ts';

/* Earlier releases refuse a document with a new field, so a follower's archive is marked only by these names. */

/** Begins the owner of a follower's archive, and the ID of each of its writers. */
export const FOLLOWER_PREFIX = 'follower-';
export const END_PIN_PREFIX = 'end-of-epoch-';

/** The limit of a segment's header. */
const WRITER_LENGTH_MAX = 100;
const PROCESS_ID_LENGTH = 12;

/** The ID of a writer names its state, its process and its host. */
export function writerName(stateId: string, processUuid: string, host: string): string {
  const name = `${FOLLOWER_PREFIX}${stateId}-${processUuid.slice(-PROCESS_ID_LENGTH)}@${host}`;
  return name.slice(0, WRITER_LENGTH_MAX);
}

/** Whether `writer` was an earlier process of the follower that is now `own`. A cloned machine has the same state. */
export function isPredecessor(writer: string, own: string, stateId: string): boolean {
  const host = hostOfWriter(writer);
  return writer.startsWith(`${FOLLOWER_PREFIX}${stateId}-`) && (host === null || host === hostOfWriter(own));
}

/** `null` for a writer of release 0.8. */
export function hostOfWriter(writer: string): string | null {
  return writer.split('@')[1] ?? null;
}

export function isFollowed({ owner }: Pick<Archive, 'owner'>): boolean {
  return owner.startsWith(FOLLOWER_PREFIX);
}

export function endPinName(epoch: number): string {
  return `${END_PIN_PREFIX}${epoch}`;
}

export function isEndPinTarget(target: RestoreTarget): boolean {
  return target.kind === 'pin' && target.name.startsWith(END_PIN_PREFIX);
}

/** Selects the pins that keep the last state of a history which etcd no longer has (rule F3). */
export function selectEndPins(archive: Pick<Archive, 'owner'>, pins: readonly Pin[]): readonly Pin[] {
  return isFollowed(archive) ? pins.filter(({ name, epoch }) => name === endPinName(epoch)) : [];
}

export function describeEndPin({ name, epoch, atMs }: Pick<Pin, 'name' | 'epoch' | 'atMs'>): string {
  const time = new Date(atMs).toISOString();
  return `etcd was found emptied, restored or replaced at ${time}, and pin:${name} keeps the last state of epoch ${epoch}`;
}

/** A compaction that causes a gap also removes the revision by which a follower recognises the history (rule F2). */
export function isUncheckedGap(
  archive: Pick<Archive, 'owner'>,
  { reason }: { readonly reason: string },
): boolean {
  return isFollowed(archive) && reason === 'compacted';
}

export function describeUncheckedGap({ from, to }: Pick<Gap, 'from' | 'to'>): string {
  return `the gap of revisions ${from} to ${to} is unchecked: a restore of etcd in that time may have gone unnoticed`;
}
