import { stat } from 'node:fs/promises';
import { RestoreError } from '../../backup/restore/restore-error.ts';
import type { RestorePlan } from '../../backup/restore/restore-plan.ts';
import { freeBytesAt, sizeText } from '../machine/free-space.ts';
import type { OpenOutput } from './restore-output.ts';

/** The size of etcd's first WAL file. */
const WAL_BYTES = 64 * 1024 * 1024;

interface RoomNeed {
  readonly directory: string;
  readonly bytes: number;
}

/** Rejects with a {@link RestoreError} (`no-room`) if any disk has less free space than the restore may need. */
export async function assertFreeSpace(
  plan: RestorePlan,
  kind: 'snapshot' | 'data-directory',
  written: OpenOutput['written'],
): Promise<void> {
  const needs = await Promise.all(
    needsOf(plan, kind, written).map(async (need) => ({ ...need, disk: (await stat(need.directory)).dev })),
  );
  for (const onDisk of Map.groupBy(needs, ({ disk }) => disk).values()) {
    const directory = onDisk[0]?.directory ?? '';
    const freeBytes = await freeBytesAt(directory);
    const bytes = onDisk.reduce((sum, need) => sum + need.bytes, 0);
    if (freeBytes >= bytes) continue;
    throw new RestoreError(
      'no-room',
      `the disk containing ${directory} has ${sizeText(freeBytes)} free, but the restore may need ${sizeText(bytes)}`,
      {
        hint:
          'Free some space, or put the temporary files on another disk with --work-dir. ' +
          'A fragmented database may need less space than estimated. To try anyway, use --ignore-free-space.',
      },
    );
  }
}

/** Estimates the space needed in each directory. */
function needsOf(
  { fulls }: RestorePlan,
  kind: 'snapshot' | 'data-directory',
  { result, work }: OpenOutput['written'],
): readonly RoomNeed[] {
  const bytes = fulls[0]?.document.sizeBytes ?? 0;
  // A data directory is the copy of the full backup, edited in place.
  if (kind === 'data-directory') return [{ directory: result, bytes: bytes + WAL_BYTES }];
  return [result, work].map((directory) => ({ directory, bytes }));
}
