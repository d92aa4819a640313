import { copyFile, mkdir, rename, rm, stat, statfs } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { hasCode } from '../../base/errors.ts';
import { syncDirectory, writeSynced } from '../durable-file.ts';
import { epochDirectory, epochsIn, logOf, namesIn, type VolumeRoots } from '../volume-files.ts';

/*
 * A volume is sized for the write-ahead log of one etcd, but an old epoch's data is kept until the new epoch has been
 * archived (invariant S8). This module makes room for the new log. The old data can still be salvaged afterwards.
 */

/** What the smallest WAL volume has to spare beside a running etcd, which keeps six files of 64 MB. */
const OLD_LOGS_BYTES_MAX = 512 * 1024 ** 2 - 6 * 64_000_000;
/** The space that a moved log must leave free on the data volume. */
const SPARE_BYTES = 64 * 1024 ** 2;
/** A copied log is renamed before it is deleted, so that a crash cannot leave half of it under its usual name. */
const MOVED_SUFFIX = '.moved';

/** Shrinks the logs of all epochs before `epoch`, and moves them off the WAL volume if they are still too large. */
export async function shrinkOldLogs(roots: VolumeRoots, epoch: number): Promise<void> {
  let keptBytes = 0;
  for (const old of (await epochsIn(roots.data)).filter((found) => found < epoch)) {
    const member = join(epochDirectory(roots.data, old), 'data', 'member');
    const log = roots.wal === null ? join(member, 'wal') : logOf(roots.wal, old);
    const sizeBytes = await trimLog(log, join(member, 'snap'));
    if (roots.wal === null) continue;
    const fits = sizeBytes === 0 || keptBytes + sizeBytes <= OLD_LOGS_BYTES_MAX;
    if (fits || !(await moveLog(log, member, sizeBytes))) keptBytes += sizeBytes;
    await rm(log + MOVED_SUFFIX, { recursive: true, force: true });
  }
}

/** Deletes etcd's preallocated file and the segments that etcd no longer reads. Returns the size of the rest. */
async function trimLog(log: string, snapshots: string): Promise<number> {
  const names = await namesIn(log);
  const segments = withRaftIndex(names, 'wal');
  // etcd ignores the newest snapshot if it crashed before recording that snapshot in the log.
  const neededIndex = withRaftIndex(await namesIn(snapshots), 'snap').at(-2)?.index ?? -1n;
  const firstNeeded = Math.max(
    0,
    segments.findLastIndex(({ index }) => index <= neededIndex),
  );
  for (const name of names) if (/^\d\.tmp$/.test(name)) await rm(join(log, name));
  for (const { name } of segments.slice(0, firstNeeded)) await rm(join(log, name));
  let sizeBytes = 0;
  for (const { name } of segments.slice(firstNeeded)) sizeBytes += (await stat(join(log, name))).size;
  return sizeBytes;
}

/** Selects segments or snapshots, oldest first. Their names end with a Raft index. */
function withRaftIndex(
  names: readonly string[],
  extension: 'wal' | 'snap',
): readonly { readonly name: string; readonly index: bigint }[] {
  return names.toSorted().flatMap((name) => {
    const [, index, found] = /^[0-9a-f]{16}-([0-9a-f]{16})\.(\w+)$/.exec(name) ?? [];
    return found === extension ? [{ name, index: BigInt(`0x${index}`) }] : [];
  });
}

/** Moves a log to its default place in the data directory. Returns `false` if it is unreadable or does not fit. */
async function moveLog(log: string, member: string, sizeBytes: number): Promise<boolean> {
  const target = join(member, 'wal');
  // As long as the original exists, anything at the target is a leftover from a crash.
  await rm(target, { recursive: true, force: true });
  await mkdir(member, { recursive: true, mode: 0o700 });
  const { bavail, bsize } = await statfs(member);
  if (bavail * bsize < sizeBytes + SPARE_BYTES) return false;
  try {
    await copyLog(log, target);
  } catch (error) {
    if (!hasCode(error, 'ENOSPC', 'EDQUOT', 'EIO')) throw error;
    await rm(target, { recursive: true, force: true });
    return false;
  }
  await rename(log, log + MOVED_SUFFIX);
  await syncDirectory(dirname(log));
  return true;
}

/** Copies the segments of a log into a new directory, durably. */
export async function copyLog(log: string, target: string): Promise<void> {
  await mkdir(target, { mode: 0o700 });
  for (const { name } of withRaftIndex(await namesIn(log), 'wal')) {
    await copyFile(join(log, name), join(target, name));
    await writeSynced(join(target, name), 'a', '');
  }
  await syncDirectory(target);
  await syncDirectory(dirname(target));
}
