import { ArchiveError } from '../errors.ts';
import type { SegmentHeader } from '../format/documents.ts';
import { packRangeOf } from '../format/object-keys.ts';
import type { Archive, Epoch } from '../log/archive.ts';
import { readLog } from '../log/log-reader.ts';
import type { Rest } from '../upkeep/pace.ts';
import { IndexDraft, type IndexRules } from './index-draft.ts';
import { type Border, borderBefore } from './index-objects.ts';

export interface IndexSource {
  readonly archive: Archive;
  readonly epoch: Epoch;
  readonly rules: IndexRules;
  /** A stretch of a log without packs ends with the segment that gives it so many revisions. */
  readonly stretchRevisions: number;
  readonly rest: Rest;
  readonly signal: AbortSignal;
}

export interface Drafted {
  readonly draft: IndexDraft;
  readonly end: Border;
}

const REVISIONS_PER_REST = 256;

/** Whether the log between two borders is worth an index. Where there are packs, that is the log of one pack. */
export function isStretch(start: Border, end: Border, { archive, stretchRevisions }: IndexSource): boolean {
  const isLong = !archive.store.capabilities.usesPacks && end.revision - start.revision >= stretchRevisions;
  return isLong || end.sequence > packRangeOf(start.sequence).last;
}

/**
 * Reads the segments from `first` to just before `next`, and yields an index for each stretch. A gap ends a stretch.
 * @returns where to go on. That is before `next` only if the log is damaged.
 */
export async function* draftIndexes(
  first: number,
  next: number,
  source: IndexSource,
): AsyncGenerator<Drafted, number, undefined> {
  const { archive, epoch, rules, rest, signal } = source;
  let draft: IndexDraft | null = null;
  let sequence = first;

  try {
    for await (const item of readLog(archive, epoch, { first, signal })) {
      if (item.kind === 'segment') {
        ({ sequence } = item.header);
        const border = borderBefore(item.header);
        if (!Number.isSafeInteger(border.revision * 2)) break;

        if (draft !== null && (sequence >= next || endsBefore(item.header, draft, source))) {
          const end = { ...border, revision: draft.lastRevision };
          draft.close(end);
          yield { draft, end };
          draft = null;
        }
        if (sequence >= next) break;
        draft ??= new IndexDraft(border);
      }
      if (item.kind !== 'batch') continue;

      for (const [at, atMs] of item.times.entries()) {
        const logged = item.table.at(at);
        draft?.addRevision(sequence, logged, atMs, rules);
        if (Number(logged.revision) % REVISIONS_PER_REST === 0) await rest();
      }
    }
    return next;
  } catch (error) {
    // The survey reports it.
    if (!(error instanceof ArchiveError)) throw error;
    return sequence + 1;
  }
}

function endsBefore(header: SegmentHeader, draft: IndexDraft, source: IndexSource): boolean {
  const border = borderBefore(header);
  return border.revision !== draft.lastRevision || isStretch(draft.start, border, source);
}
