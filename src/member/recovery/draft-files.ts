import { copyFile, mkdir, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { type DataDraft, draftSchema } from '../../protocol/recovery/jobs.ts';
import { syncDirectory, writeSynced } from '../durable-file.ts';
import {
  identitySchema,
  RECOVERY_LAYOUT,
  type RecoveryFiles,
  type StoredIdentity,
  VolumeError,
} from '../volume.ts';
import {
  createLogHome,
  epochDirectory,
  epochsIn,
  exists,
  holdsLog,
  logOf,
  namesIn,
  readJson,
  type VolumeRoots,
  writeJson,
} from '../volume-files.ts';
import { shrinkOldLogs } from './old-logs.ts';

/* The file operations that complete, adopt and delete a draft. Each one is safe to repeat after a crash. */

const MARK = 'draft.json';

export async function readRecoveryFiles(roots: VolumeRoots, epoch: number): Promise<RecoveryFiles> {
  const hasWorkFiles = (await namesIn(join(roots.data, RECOVERY_LAYOUT.directory))).length > 0;
  return {
    draft: hasWorkFiles ? await readDraft(roots) : null,
    hasWorkFiles,
    hasOldEpochs: (await directoriesBefore(roots, epoch)).length > 0,
  };
}

/** A damaged draft counts as absent, because it must not make the rest of the volume unusable. */
async function readDraft(roots: VolumeRoots): Promise<DataDraft | null> {
  const member = join(roots.data, RECOVERY_LAYOUT.draftData, 'member');
  if (!(await exists(join(member, 'snap', 'db'))) || !(await holdsLog(join(member, 'wal')))) return null;
  try {
    return await readJson(join(roots.data, RECOVERY_LAYOUT.draft, MARK), draftSchema);
  } catch (error) {
    if (error instanceof VolumeError && error.code === 'corrupt') return null;
    throw error;
  }
}

export async function markDraft({ data }: VolumeRoots, draft: DataDraft): Promise<void> {
  for (const directory of ['.', RECOVERY_LAYOUT.directory, RECOVERY_LAYOUT.draft]) {
    await syncDirectory(join(data, directory));
  }
  await writeJson(join(data, RECOVERY_LAYOUT.draft), MARK, draftSchema.parse(draft));
}

/** Adds the identity file to the draft. The draft stays complete until one rename makes it the epoch's directory. */
export async function adoptDraft(roots: VolumeRoots, identity: StoredIdentity): Promise<void> {
  const draft = join(roots.data, RECOVERY_LAYOUT.draft);
  const target = epochDirectory(roots.data, identity.epoch);
  if ((await readJson(join(target, 'identity.json'), identitySchema))?.started === true) {
    throw new VolumeError('foreign', `${target} already holds data that etcd has used`);
  }
  if ((await readDraft(roots)) === null) throw new VolumeError('missing', `${draft} holds no complete draft`);
  await shrinkOldLogs(roots, identity.epoch);
  await removeMarked(target, 'identity.json');
  if (roots.wal !== null) {
    await createLogHome(roots.wal, identity);
    await copyLog(join(draft, 'data', 'member', 'wal'), logOf(roots.wal, identity.epoch));
  }
  await writeJson(draft, 'identity.json', identitySchema.parse(identity));
  await rename(draft, target);
  await syncDirectory(roots.data);
  await syncDirectory(join(roots.data, RECOVERY_LAYOUT.directory));
  await rm(join(target, MARK));
  if (roots.wal !== null) await rm(join(target, 'data', 'member', 'wal'), { recursive: true });
}

async function copyLog(log: string, target: string): Promise<void> {
  await mkdir(target, { mode: 0o700 });
  for (const name of await namesIn(log)) {
    await copyFile(join(log, name), join(target, name));
    await writeSynced(join(target, name), 'a', '');
  }
  await syncDirectory(target);
  await syncDirectory(dirname(target));
}

export async function removeWorkFiles({ data }: VolumeRoots): Promise<void> {
  await removeMarked(join(data, RECOVERY_LAYOUT.draft), MARK);
  await rm(join(data, RECOVERY_LAYOUT.directory), { recursive: true, force: true });
}

export async function removeEpochsBefore(roots: VolumeRoots, epoch: number): Promise<void> {
  for (const directory of await directoriesBefore(roots, epoch))
    await removeMarked(directory, 'identity.json');
}

async function directoriesBefore({ data, wal }: VolumeRoots, epoch: number): Promise<readonly string[]> {
  const found: string[] = [];
  for (const root of wal === null ? [data] : [data, wal]) {
    for (const old of await epochsIn(root)) if (old < epoch) found.push(epochDirectory(root, old));
  }
  return found;
}

/** Deletes a directory. The file that marks it as complete is deleted first, so half-deleted data is never used. */
async function removeMarked(directory: string, mark: string): Promise<void> {
  if (!(await exists(directory))) return;
  await rm(join(directory, mark), { force: true });
  await syncDirectory(directory);
  await rm(directory, { recursive: true });
}
