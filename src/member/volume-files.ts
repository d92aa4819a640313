import { mkdir, readdir, readFile, rm, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import * as z from 'zod';
import { segmentsOf } from '../backup/wal/format.ts';
import { describeError, hasCode } from '../base/errors.ts';
import { replaceFile, syncDirectory } from './durable-file.ts';
import { type DataFiles, type StoredIdentity, VolumeError } from './volume.ts';

/* Finds, reads and writes the files on a member's volumes. `volume.ts` describes their layout. */

/** The size above which a volume's metadata file counts as corrupt. Valid files have a few hundred bytes. */
const FILE_BYTES_MAX = 16 * 1024;

const logSchema = z.strictObject({ attempt: z.number().int().min(1), token: z.string().min(1) });

/** The resolved paths of a member's volumes. `wal` is `null` if the WAL is on the data volume. */
export interface VolumeRoots {
  readonly data: string;
  readonly wal: string | null;
}

export const epochDirectory = (root: string, epoch: number): string => join(root, `epoch-${epoch}`);
export const logOf = (walRoot: string, epoch: number): string => join(epochDirectory(walRoot, epoch), 'wal');

/** Whether the WAL directory belongs to the data directory that `identity` describes. */
export async function isLogOf(
  walRoot: string,
  epoch: number,
  identity: StoredIdentity | null,
): Promise<boolean> {
  const mark = await readJson(join(epochDirectory(walRoot, epoch), 'log.json'), logSchema);
  return mark !== null && mark.attempt === identity?.attempt && mark.token === identity.token;
}

/**
 * Whether the directory contains a `.wal` file, which is how etcd itself detects a WAL. Other files are ignored,
 * because a crash can leave harmless temporary files behind (`.touch`, `wal.tmp`, `wal.broken.…`, `db.tmp.…`).
 * Validating the WAL's contents is left to etcd.
 */
export async function holdsLog(directory: string): Promise<boolean> {
  return (await namesIn(directory)).some((name) => name.endsWith('.wal'));
}

export async function listDataFiles({ data, wal }: VolumeRoots, epoch: number): Promise<DataFiles> {
  const member = join(epochDirectory(data, epoch), 'data', 'member');
  const log = wal === null ? join(member, 'wal') : logOf(wal, epoch);

  const needed = [
    join(member, 'snap', 'db'),
    join(epochDirectory(data, epoch), 'identity.json'),
    join(data, 'volume.json'),
    ...(wal === null ? [] : [join(epochDirectory(wal, epoch), 'log.json'), join(wal, 'volume.json')]),
  ];
  const missing: string[] = [];
  for (const file of needed) if (!(await exists(file))) missing.push(basename(file));

  const segments: DataFiles['segments'][number][] = [];
  for (const segment of segmentsOf(await namesIn(log))) {
    try {
      segments.push({ ...segment, inode: (await stat(join(log, segment.name), { bigint: true })).ino });
    } catch (error) {
      if (!hasCode(error, 'ENOENT')) throw error;
    }
  }

  // After the WAL, because etcd writes a snapshot before it deletes the segments that precede it.
  const indexes = (await namesIn(join(member, 'snap')))
    .flatMap((name) => /^[0-9a-f]{16}-([0-9a-f]{16})\.snap$/.exec(name)?.[1] ?? [])
    .map((digits) => Number.parseInt(digits, 16));

  return { missing, segments, snapshotIndex: Math.max(0, ...indexes) };
}

/** Lists a directory. A missing directory counts as empty. */
export async function namesIn(directory: string): Promise<readonly string[]> {
  try {
    return await readdir(directory);
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return [];
    throw error;
  }
}

export async function emptyDirectory(directory: string): Promise<void> {
  await rm(directory, { recursive: true, force: true });
  await mkdir(directory, { mode: 0o700 });
}

/** Replaces the epoch's directory on the WAL volume with a new directory that contains no WAL yet. */
export async function createLogHome(
  walRoot: string,
  { epoch, attempt, token }: StoredIdentity,
): Promise<void> {
  const directory = epochDirectory(walRoot, epoch);
  await emptyDirectory(directory);
  await writeJson(directory, 'log.json', logSchema.parse({ attempt, token }));
  await syncDirectory(walRoot);
}

/** Lists the epochs that have a directory under `root`, newest first. */
export async function epochsIn(root: string): Promise<readonly number[]> {
  const names = await io(root, async () => await readdir(root));
  return names
    .flatMap((name) => /^epoch-([1-9]\d{0,8})$/.exec(name)?.[1] ?? [])
    .map(Number)
    .toSorted((left, right) => right - left);
}

export async function readJson<T>(file: string, schema: z.ZodType<T>): Promise<T | null> {
  const bytes = await io(file, async () => {
    if (!(await exists(file))) return null;
    if ((await stat(file)).size > FILE_BYTES_MAX) throw new VolumeError('corrupt', `${file} is too large`);
    return await readFile(file);
  });
  if (bytes === null) return null;
  let json: unknown;
  try {
    json = JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(bytes));
  } catch (cause) {
    throw new VolumeError('corrupt', `${file} is not JSON`, { cause });
  }
  const parsed = schema.safeParse(json);
  if (parsed.success) return parsed.data;
  if (parsed.error.issues.every(({ code }) => code === 'unrecognized_keys')) {
    throw new VolumeError('newer', `${file} was written by a later release of etcd-mesos`, {
      hint: 'Use the etcd-mesos release that wrote the file, or a newer release.',
    });
  }
  throw new VolumeError('corrupt', `${file} is malformed: ${z.prettifyError(parsed.error)}`);
}

export async function writeJson(directory: string, name: string, value: unknown): Promise<void> {
  const file = join(directory, name);
  await io(file, async () => await replaceFile(file, `${JSON.stringify(value)}\n`));
}

export async function exists(path: string): Promise<boolean> {
  try {
    await stat(path);
    return true;
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return false;
    throw error;
  }
}

export async function io<T>(path: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (error instanceof VolumeError) throw error;
    if (hasCode(error, 'ENOSPC', 'EDQUOT')) {
      throw new VolumeError('full', `no space left for ${path}`, {
        cause: error,
        hint: 'Free up space on the agent’s disk, or configure a larger disk for members.',
      });
    }
    if (hasCode(error, 'ENOENT'))
      throw new VolumeError('missing', `${path} no longer exists`, { cause: error });
    throw new VolumeError('io', `${path}: ${describeError(error)}`, { cause: error });
  }
}
