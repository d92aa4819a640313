import { describeError } from '../../base/errors.ts';
import { ArchiveError } from '../errors.ts';
import type { Gap, SegmentHeader } from '../format/documents.ts';
import { readSegment } from '../format/segment.ts';
import type { ArchiveStore } from '../store/store-port.ts';
import { Spool, type SpoolFile, type SpoolOptions } from './spool.ts';

const NAMES_SHOWN_MAX = 3;

/** The spool files left behind by a previous archiver. */
interface Remains {
  readonly files: readonly SpoolFile[];
  readonly lastRevision: bigint | null;
  /** The gaps that are not yet recorded in the archive. */
  readonly gaps: readonly Gap[];
}
const NOTHING: Remains = { files: [], lastRevision: null, gaps: [] };

/**
 * Opens the spool and recovers the files that a previous archiver left there. The files are used only if no revisions
 * are missing between the archive and the spool. A truncated file is read up to its last complete entry. Unusable spool
 * files are deleted. Other files in the directory are left alone.
 * @param archived the last revision in the archive
 * @returns the spool, the gaps that still have to be recorded in the archive, and any problem with the files
 */
export async function openSpool(
  options: SpoolOptions,
  archived: bigint,
  signal: AbortSignal,
): Promise<{ readonly spool: Spool; readonly gaps: readonly Gap[]; readonly problem: string | null }> {
  const { place, logger } = options;
  const { keys, problems } = await keysIn(place.store, signal);
  const found = await readRemains(options, keys, archived, (text) => problems.push(text), signal);
  const problem = problems.length === 0 ? null : `the spool ${place.store.place}: ${problems.join('; ')}`;
  if (problem !== null) logger.warn('the spool has files that cannot be used', { problem });
  const isUseful = found.lastRevision !== null && found.lastRevision > archived;
  const { files, lastRevision, gaps } = isUseful ? found : NOTHING;
  const dropped = keys.filter((key) => !files.some((file) => file.key === key));
  for (const key of dropped) await place.store.remove(key, signal);
  const spool = new Spool(options, files, lastRevision);
  if (isUseful) {
    logger.info('recovered unarchived revisions from the spool', {
      to: String(lastRevision),
      bytes: spool.sizeBytes,
      filesDropped: dropped.length,
    });
  } else if (keys.length > 0) {
    logger.info('discarded spool files that are no longer needed', { files: keys.length });
  }
  return { spool, gaps, problem };
}

async function keysIn(store: ArchiveStore, signal: AbortSignal) {
  const keys: string[] = [];
  const others: string[] = [];
  for await (const { key } of store.list('', { signal })) {
    if (/^\d{10}$/.test(key)) keys.push(key);
    else others.push(key);
  }
  const shown = others.slice(0, NAMES_SHOWN_MAX).join(', ') + (others.length > NAMES_SHOWN_MAX ? ', …' : '');
  const problems = others.length === 0 ? [] : [`ignoring unrelated files: ${shown}`];
  return { keys, problems };
}

/** Reads the spool files in order. Stops at the first file that does not start where the previous file ended. */
async function readRemains(
  options: SpoolOptions,
  keys: readonly string[],
  archived: bigint,
  onProblem: (text: string) => void,
  signal: AbortSignal,
): Promise<Remains> {
  const files: SpoolFile[] = [];
  const gaps: Gap[] = [];
  let lastRevision: bigint | null = null;
  for (const key of keys) {
    const file: SpoolFile = { key, atMs: null, sizeBytes: 0 };
    try {
      for await (const item of readSegment(key, options.place.store.read(key, { signal }))) {
        if (item.kind === 'header') {
          const { previous, gap, archiveId, epoch } = item.header;
          if (!isOurs(options, item.header)) {
            onProblem(
              `discarding ${key} because it is from another archive or epoch (archive ${archiveId}, epoch ${epoch})`,
            );
            return { files, lastRevision, gaps };
          }
          const before = BigInt(previous.lastRevision);
          const continues = lastRevision === null ? before <= archived : before === lastRevision;
          if (!continues) return { files, lastRevision, gaps };
          if (gap !== null && BigInt(gap.to) > archived) gaps.push(gap);
        }
        if (item.kind === 'batch') file.atMs ??= item.batch.atMs;
        file.sizeBytes = item.sizeBytes;
        lastRevision = item.lastRevision;
      }
    } catch (error) {
      if (!(error instanceof ArchiveError)) throw error;
      onProblem(describeError(error));
      if (file.sizeBytes === 0) continue;
    }
    if (file.sizeBytes > 0) files.push(file);
    // A valid spool file always contains at least a header.
    else onProblem(`${key} is too short to be a spool file`);
  }
  return { files, lastRevision, gaps };
}

function isOurs({ archive, epoch }: SpoolOptions, header: SegmentHeader): boolean {
  const { epoch: number, clusterId } = epoch.document;
  return header.archiveId === archive.id && header.epoch === number && header.clusterId === clusterId;
}
