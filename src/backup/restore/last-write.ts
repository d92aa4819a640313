import { findLastWriteMs } from '../../protocol/released-sentences.ts';
import type { WriteTime } from '../format/write-time.ts';
import type { Archive } from '../log/archive.ts';
import { revisionOf } from '../log/full.ts';
import { type Ancestry, timeOfRevision } from './ancestry.ts';

/**
 * Returns when the data at a revision was last written, or `null` if that is unknown. Without the log, the time at which
 * a member served that data stands in. The time at which a backup was synthesized says nothing about its data.
 */
export async function timeOfLastWrite(
  archive: Archive,
  ancestry: Ancestry,
  revision: bigint,
  signal: AbortSignal,
): Promise<WriteTime | null> {
  const logged = await timeOfRevision(archive, { ...ancestry, fulls: [] }, revision, signal);
  if (logged !== null) return logged;

  const full = ancestry.fulls.find((one) => revisionOf(one) === revision);
  if (full === undefined) return null;

  const { madeFrom, finishedAtMs, reason } = full.document;
  const atMs = madeFrom === null ? finishedAtMs : findLastWriteMs(reason);
  return atMs === null ? null : { atMs };
}
