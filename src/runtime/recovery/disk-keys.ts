import path from 'node:path';
import { openBackend } from '../../backup/backend/backend.ts';
import { checkStructure } from '../../backup/backend/check-structure.ts';
import { SalvageError } from '../../backup/recovery/salvage-error.ts';
import { exists } from '../../member/volume-files.ts';
import { keysIn, type PastKeys } from '../../undo/history/keys-at.ts';
import { selectionOf } from '../../undo/history/selection.ts';
import { findEtcdProgram } from '../artifact/etcd-program.ts';
import { openLocalFile } from '../machine/local-file.ts';
import { withWorkDirectory } from '../machine/local-work-directory.ts';
import { interruptible } from '../restore/interruptible.ts';
import { createEtcdHost } from '../restore/restore-programs.ts';
import { type DiskPaths, databaseOf, readDiskLog } from './member-disk.ts';
import { salvageDisk } from './salvage-disk.ts';

export interface DiskRequest {
  readonly prefix?: Buffer;
  readonly after?: number;
  readonly walDir?: string;
  readonly etcd?: string;
  readonly workDir?: string;
}

export interface DiskKeys {
  readonly keys: PastKeys;
  readonly clusterId: string;
  readonly revision: bigint;
  /** Why the log could not be read to its end, or `null` if it was. */
  readonly damage: string | null;
}

/** More than a member's quota, so that the copy accepts every write that the member has accepted. */
const QUOTA_BYTES = 2 ** 36;

/**
 * Applies a stopped member's log to a temporary copy of its database, and passes the keys to `use`.
 * @param directory an epoch's directory on a volume
 */
export async function withDiskKeys(
  directory: string,
  { prefix = Buffer.alloc(0), after = 0, walDir, etcd = 'etcd', workDir }: DiskRequest,
  use: (found: DiskKeys) => Promise<void>,
): Promise<void> {
  const disk = { dataDirectory: path.resolve(directory, 'data'), logDirectory: walDir ?? null };
  if (!(await exists(databaseOf(disk)))) {
    throw new SalvageError('damaged', `there is no database at ${databaseOf(disk)}`, {
      hint: 'Name an epoch’s directory on the volume, such as epoch-1.',
    });
  }
  await interruptible(async (signal) => {
    const { reading, clusterId } = await readDiskLog(disk, signal);
    await withWorkDirectory(workDir === undefined ? null : path.resolve(workDir), async (work) => {
      await work.withDirectory(async (scratch) => {
        const copy = await openLocalFile(await salvage(disk, scratch, etcd, signal));
        const file = await work.newFile('result');
        try {
          const backend = await openBackend(copy);
          await checkStructure(backend);
          const selection = selectionOf({ kind: 'prefix', text: prefix });
          const span = { after: BigInt(after), last: backend.revision };
          const keys = await keysIn(backend, { selection, span, signal }, file);
          await use({
            keys,
            clusterId: clusterId ?? '0',
            revision: backend.revision,
            damage: reading.damage,
          });
        } finally {
          await Promise.all([copy.close(), file.remove()]);
        }
      });
    });
  });
}

/** Returns the path of the database. */
async function salvage(disk: DiskPaths, scratch: string, name: string, signal: AbortSignal): Promise<string> {
  const { path: program, version } = await findEtcdProgram(name, '--etcd');
  const etcd = { program, env: { PATH: process.env['PATH'] ?? '' }, quotaBytes: QUOTA_BYTES };
  const [output, scratchDirectory] = [path.join(scratch, 'db'), path.join(scratch, 'salvage')];
  try {
    await salvageDisk({ ...createEtcdHost(), disk, output, scratchDirectory, etcd, signal });
    return output;
  } catch (cause) {
    if (!(cause instanceof SalvageError)) throw cause;
    throw new SalvageError(cause.code, cause.message, {
      hint: `This used etcd ${version}. If the member ran another version, name that one with --etcd.`,
    });
  }
}
