import type { Gap } from '../format/documents.ts';
import type { SegmentAuthor } from '../log/log-segments.ts';
import type { WatchMark } from '../log/watch-mark.ts';
import { Spool, type SpoolOptions } from './spool.ts';
import { belongsTo, type FoundFile, mayJoin, readSpoolFiles, withoutLogged } from './spool-files.ts';

const NAMES_SHOWN_MAX = 3;

interface OpenedSpool {
  readonly spool: Spool;
  /** The gaps that still have to be recorded in the archive. */
  readonly gaps: readonly Gap[];
  /** What the last revision in the queued files shows. */
  readonly mark: WatchMark | null;
  readonly problem: string | null;
}

/**
 * Opens the spool, and queues the files of a previous archiver that continue the archive. A truncated file is read up to
 * its last complete entry. All other files are left alone: see {@link Spool.kept}.
 * @param archived the last revision in the archive
 */
export async function openSpool(
  options: SpoolOptions & SegmentAuthor,
  archived: bigint,
  signal: AbortSignal,
): Promise<OpenedSpool> {
  const { storage, epoch, logger } = options;
  const { files, others } = await readSpoolFiles(storage.store, signal);
  const queued: FoundFile[] = [];
  const gaps: Gap[] = [];
  let last: bigint | null = null;
  for (const file of files) {
    const { stretch } = file;
    if (stretch === null || !belongsTo(epoch, stretch)) continue;
    const { before = stretch.after, gap } = stretch;
    if (last === null ? before > archived || stretch.last <= archived : before !== last) continue;
    if (!mayJoin(stretch, last ?? archived)) continue;
    if (gap !== null && BigInt(gap.to) > archived) gaps.push(withoutLogged(gap, archived) ?? gap);
    queued.push(file);
    ({ last } = stretch);
  }
  const shown = others.slice(0, NAMES_SHOWN_MAX).join(', ') + (others.length > NAMES_SHOWN_MAX ? ', …' : '');
  const problems = [
    ...(others.length === 0 ? [] : [`ignoring unrelated files: ${shown}`]),
    ...queued.flatMap((file) => file.problem ?? []),
  ];
  const problem = problems.length === 0 ? null : `the spool ${storage.store.place}: ${problems.join('; ')}`;
  if (problem !== null) logger.warn('the spool has files that cannot be used', { problem });
  const spool = new Spool(options, { queued, kept: files.filter((file) => !queued.includes(file)) }, last);
  if (last !== null)
    logger.info('recovered unarchived revisions from the spool', {
      to: String(last),
      bytes: spool.sizeBytes,
    });
  const mark = queued.findLast((file) => file.mark !== null)?.mark ?? null;
  return { spool, gaps, mark, problem };
}
