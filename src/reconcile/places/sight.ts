import type { Message } from '../../base/message.ts';
import type { PlaceName } from '../../protocol/record/recovery.ts';

/** What was seen in a place that may hold data or a key. "Cannot read" is never "is not there" (rule E7). */
export type Sight<Content> =
  | { readonly kind: 'absent' }
  | Unreadable
  | ({ readonly kind: 'holds' } & Content);

export interface Unreadable {
  readonly kind: 'unreadable';
  readonly problem: string;
  /** Set if the place has answered: `content` if what it holds cannot be opened, `access` if it has refused us. */
  readonly cause?: 'content' | 'access' | undefined;
}

export interface ArchiveEnd {
  /** The newest epoch in the archive, or 0 if there is none. */
  readonly newestEpoch: number;
  /** The highest revision in any epoch, whether or not it can be restored. */
  readonly highestRevision: string;
  /** The latest state that can be restored from the archive alone. It belongs to the newest epoch. */
  readonly restorable: { readonly revision: string; readonly atMs: number | null } | null;
  /** Absent if no archive has been created. */
  readonly format?: number;
  /** Set if parts of the archive cannot be read. They may or may not lead beyond `restorable`. */
  readonly unread?: { readonly problem: string; readonly mayHoldLater: boolean };
}

export const NO_ARCHIVE_END: ArchiveEnd = { newestEpoch: 0, highestRevision: '0', restorable: null };

export interface Holdings {
  readonly archiveId: string;
  readonly owner: string;
  /** Oldest first. `forkRevision` is the last revision that an epoch has taken from its parent, or 0. */
  readonly epochs: readonly {
    readonly number: number;
    readonly clusterId: string;
    readonly forkRevision: string;
  }[];
  readonly end: ArchiveEnd;
  /** Whether `end` includes revisions that wait in the spool or in memory. */
  readonly hasWaiting: boolean;
  /** Describes a later epoch than the record's, which is no part of `epochs` or `end`, until an operator dismisses it. */
  readonly rival?: Message;
}

export type SeenStore = { readonly name: PlaceName; readonly place: string } & Sight<Holdings>;
export type HoldingPlace = SeenStore & { readonly kind: 'holds' };
/** The spool restores nothing alone. What it holds is part of the places that it continues. */
export type SeenPlace = SeenStore | ({ readonly name: 'spool' } & Unreadable);

export interface Survey {
  readonly places: readonly SeenPlace[];
  /** Set if the archive accepts no writes, which a restore needs. */
  readonly writeProblem?: string;
  /** Set if a restore that has not stopped the members yet could not be completed. */
  readonly pointProblem?: string;
}

export const PLACE_WORDS: Readonly<Record<SeenPlace['name'], string>> = {
  archive: 'the archive',
  copy: 'the second backup location',
  spool: 'the spool',
};

/** Names each place that cannot be read, with the cause. Returns `null` if all can. */
export function describeUnreadable(places: readonly SeenPlace[]): string | null {
  const texts = places.flatMap((one) =>
    one.kind === 'unreadable' ? `${PLACE_WORDS[one.name]} cannot be read: ${one.problem}` : [],
  );
  return texts.length === 0 ? null : texts.join('; ');
}

/** Like {@link describeUnreadable}, but also names the parts that a readable place has passed over. */
export function describeUnread(places: readonly SeenPlace[]): string | null {
  const parts = places.flatMap((one) =>
    one.kind === 'holds' && one.end.unread ? `in ${PLACE_WORDS[one.name]}, ${one.end.unread.problem}` : [],
  );
  return [describeUnreadable(places) ?? [], parts].flat().join('; ') || null;
}
