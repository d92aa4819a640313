import { joinMessages, optionName, sentences } from '../../base/message.ts';
import { formatSize } from './option-kinds.ts';
import type { Rule } from './option-reading.ts';
import type { SchedulerOptions } from './options.ts';

/* Calculates a member's disk and memory requirements, and the default database quota. */

/** Disk space for etcd's write-ahead log: five 64 MiB files, one preallocated file, and some headroom. */
export const LOG_MB = 512;
/** Disk space for raft snapshots, which are stored next to the database. */
const RAFT_SNAPSHOTS_MB = 64;
/** How many database copies must fit on disk: the live one, a snapshot from the leader and a defragmented copy. */
const DATABASE_COPIES = 3;
/** The size of Node.js, etcd-mesos, etcd and etcdctl together. */
const PROGRAM_MB = 160;
/** Matches etcd's default quota. */
const QUOTA_BYTES_DEFAULT = 2 * 1024 ** 3;
const QUOTA_BYTES_MIN = 16 * 1024 ** 2;
const MIB = 1024 ** 2;

/** The baseline memory use of the supervisor and an empty etcd, about 100 MiB each. */
const PROCESSES_MB = 192;
/** The database is about this many times as large as etcd's in-memory key index, if the stored values are small. */
const INDEX_FRACTION = 8;

type DiskOptions = Pick<SchedulerOptions, 'diskMb' | 'walDiskMb'>;

/** The space that the data volume needs for files other than the database. */
function besideDatabaseMb({ walDiskMb }: Pick<DiskOptions, 'walDiskMb'>): number {
  return walDiskMb === null ? LOG_MB : RAFT_SNAPSHOTS_MB;
}

/** Returns the largest quota that the disk and memory allow, capped at etcd's default. */
export function defaultQuotaBytes(options: DiskOptions & Pick<SchedulerOptions, 'memMb'>): number {
  const onDiskMb = Math.floor((options.diskMb - besideDatabaseMb(options)) / DATABASE_COPIES);
  const inMemoryMb = (options.memMb - PROCESSES_MB) * INDEX_FRACTION;
  return Math.max(QUOTA_BYTES_MIN, Math.min(QUOTA_BYTES_DEFAULT, onDiskMb * MIB, inMemoryMb * MIB));
}

/** Returns the data volume size that a database quota needs. `quotaBytes` defaults to the smallest allowed quota. */
export function neededDiskMb(walDiskMb: number | null, quotaBytes = QUOTA_BYTES_MIN): number {
  return Math.ceil((DATABASE_COPIES * quotaBytes) / MIB) + besideDatabaseMb({ walDiskMb });
}

/**
 * Whether the data volume has room for the unpacked tarball. The tarball may use the space reserved for the third copy
 * of the database. That copy exists only if a snapshot from the leader arrives during a defragmentation.
 */
export function hasRoomForProgram({ diskMb, walDiskMb }: DiskOptions, quotaBytes: number): boolean {
  return diskMb - neededDiskMb(walDiskMb, quotaBytes) + quotaBytes / MIB >= PROGRAM_MB;
}

/**
 * Returns the largest quota that an existing volume can hold. It does without the third copy of the database, so the
 * member can still be defragmented or receive a snapshot.
 */
export function largestQuotaBytes(disks: DiskOptions, holdsProgram: boolean): number {
  const roomMb = disks.diskMb - besideDatabaseMb(disks) - (holdsProgram ? PROGRAM_MB : 0);
  return Math.floor(roomMb / (DATABASE_COPIES - 1)) * MIB;
}

export function diskAndMemoryRules(options: SchedulerOptions): readonly Rule[] {
  const { quotaBytes, diskMb, walDiskMb, memMb, storage, diskType } = options;
  const diskMbMin = neededDiskMb(walDiskMb, quotaBytes);
  const memMbMin = PROCESSES_MB + Math.ceil(quotaBytes / MIB / INDEX_FRACTION);
  const sandboxHint = sentences`Remove this option, or set ${optionName('--storage')} persistent.`;
  return [
    [
      diskMb < diskMbMin,
      '--disk',
      joinMessages([
        sentences`${optionName('--disk')} is ${formatSize(diskMb * MIB)}, but must be at least ${formatSize(diskMbMin * MIB)}. `,
        sentences`A ${formatSize(quotaBytes)} database needs ${DATABASE_COPIES} times its size plus ${besideDatabaseMb(options)}MiB `,
        sentences`for ${walDiskMb === null ? 'the write-ahead log' : 'Raft snapshots'}`,
      ]),
      sentences`Raise ${optionName('--disk')} or lower ${optionName('--quota-backend-bytes')}.`,
    ],
    [
      walDiskMb !== null && walDiskMb < LOG_MB,
      '--wal-disk',
      sentences`${optionName('--wal-disk')} is ${formatSize((walDiskMb ?? 0) * MIB)}, but the write-ahead log needs ${LOG_MB}MiB`,
      sentences`Raise ${optionName('--wal-disk')}, or omit the option to store the write-ahead log on the database volume.`,
    ],
    [
      memMb < memMbMin,
      '--mem',
      joinMessages([
        sentences`${optionName('--mem')} is ${formatSize(memMb * MIB)}, but a member needs at least ${memMbMin}MiB. `,
        sentences`etcd and its supervisor use ${PROCESSES_MB}MiB, `,
        sentences`and the key index takes an eighth of the ${formatSize(quotaBytes)} database quota`,
      ]),
      sentences`Raise ${optionName('--mem')} or lower ${optionName('--quota-backend-bytes')}. Any extra memory is used to cache the database.`,
    ],
    [
      storage === 'sandbox' && diskType === 'mount',
      '--disk-type',
      sentences`${optionName('--disk-type')} is mount, but ${optionName('--storage')} sandbox cannot use MOUNT disks`,
      sandboxHint,
    ],
    [
      storage === 'sandbox' && walDiskMb !== null,
      '--wal-disk',
      sentences`${optionName('--wal-disk')} is set, but there are no volumes when ${optionName('--storage')} is sandbox`,
      sandboxHint,
    ],
  ];
}
