import { type Batch, receivedAtMs } from '../format/batch.ts';
import type { Gap } from '../format/documents.ts';
import type { LogItem } from '../log/log-reader.ts';

/** A contiguous range of revisions. */
export interface TalliedRun {
  from: bigint;
  to: bigint;
  /** The times at which the archiver received the first and last revisions of the range. */
  fromMs: number;
  toMs: number;
}

/** Accumulates statistics about a log. */
export class LogTally {
  readonly runs: TalliedRun[] = [];
  readonly gaps: Gap[] = [];
  batches = 0;
  revisions = 0;
  events = 0;
  proofs = 0;
  #isAfterGap = true;

  add(item: LogItem): void {
    if (item.kind === 'segment') this.#addGap(item.header.gap);
    else if (item.kind === 'batch') this.#addBatch(item.batch);
    else if (item.kind === 'proof') this.proofs += 1;
  }

  #addGap(gap: Gap | null): void {
    if (gap === null) return;
    this.gaps.push(gap);
    this.#isAfterGap = true;
    // Trim the previous range if it overlaps the gap, because the overlapping revisions are incomplete.
    const last = this.runs.at(-1);
    if (last !== undefined && last.to >= BigInt(gap.from)) last.to = BigInt(gap.from) - 1n;
  }

  #addBatch(batch: Batch): void {
    const [first, newest] = [batch.revisions[0], batch.revisions.at(-1)];
    if (first === undefined || newest === undefined) return;
    const [from, to, toMs] = [first.revision, newest.revision, receivedAtMs(batch, newest)];
    const last = this.runs.at(-1);
    if (this.#isAfterGap || last?.to !== from - 1n) this.runs.push({ from, to, fromMs: batch.atMs, toMs });
    else [last.to, last.toMs] = [to, toMs];
    this.#isAfterGap = false;
    this.batches += 1;
    this.revisions += batch.revisions.length;
    this.events += batch.revisions.reduce((sum, revision) => sum + revision.events.length, 0);
  }
}
