import { open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { segmentsOf } from '../../backup/wal/format.ts';
import { CodedError, hasCode } from '../../base/errors.ts';
import { epochDirectory, epochsIn, logOf, namesIn, type VolumeRoots } from '../volume-files.ts';

/*
 * A volume is sized for the write-ahead log of one etcd, but an old epoch's data is kept until the new epoch has been
 * archived (invariant S8). This module makes room for the new log. The old data can still be salvaged afterwards.
 */

/** The 512 MiB reserved for the WAL hold eight files. A running etcd needs six, which leaves two for the old WAL. */
const SEGMENTS_KEPT = 2;

/** For each epoch before `epoch`, deletes etcd's preallocated file and the older WAL files that etcd has applied. */
export async function shrinkOldLogs(roots: VolumeRoots, epoch: number): Promise<void> {
  for (const old of (await epochsIn(roots.data)).filter((found) => found < epoch)) {
    const member = join(epochDirectory(roots.data, old), 'data', 'member');
    const log = roots.wal === null ? join(member, 'wal') : logOf(roots.wal, old);
    const names = await namesIn(log);
    for (const name of names) if (/^\d\.tmp$/.test(name)) await rm(join(log, name));
    const segments = segmentsOf(names);
    if (segments.length <= SEGMENTS_KEPT) continue;
    const applied = await appliedIndexIn(join(member, 'snap', 'db')).catch((error: unknown) => {
      // A salvage needs a usable database. Without it, the older WAL files are useless and can be deleted.
      if (error instanceof CodedError || hasCode(error, 'ENOENT', 'EIO')) return Number.POSITIVE_INFINITY;
      throw error;
    });
    const firstNeeded = segments.findLastIndex(({ firstIndex }) => firstIndex <= applied);
    for (const [position, { name }] of segments.slice(0, -SEGMENTS_KEPT).entries()) {
      if (position < firstNeeded) await rm(join(log, name));
    }
  }
}

async function appliedIndexIn(database: string): Promise<number> {
  // Load the database reader on demand, because most supervisors never need it.
  const { openBackend } = await import('../../backup/backend/backend.ts');
  const file = await open(database, 'r');
  try {
    // etcd may have been killed before it had synced its last commit.
    await file.sync();
    const { consistentIndex } = await openBackend({
      sizeBytes: (await file.stat()).size,
      readAt: async (target, offset) => (await file.read(target, 0, target.length, offset)).bytesRead,
    });
    return Number(consistentIndex);
  } finally {
    await file.close();
  }
}
