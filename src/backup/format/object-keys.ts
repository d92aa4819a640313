import { createHash } from 'node:crypto';

/**
 * The layout of an archive:
 *
 *     archive.json                                the archive's ID, owner and format
 *     catalogue/<number>.json                     what the location should hold, its tests and its losses
 *     ends/<epoch>.json                           what watch.json said when a follower ended that epoch
 *     epochs/<epoch>/epoch.json                   the epoch's cluster ID and parent epoch (written once)
 *     epochs/<epoch>/log/<thousand>/<sequence>    the log segments, numbered consecutively
 *     epochs/<epoch>/packs/<group>/<from>-<to>    in format 3, segments that were moved into one object
 *     epochs/<epoch>/fulls/<full>/data            the etcd snapshot, in format 2 compressed with zstd
 *     epochs/<epoch>/fulls/<full>/full.json       the backup's metadata, which marks the backup as complete
 *     epochs/<epoch>/fulls/<full>/thinned         empty; marks a backup that is kept without the log after it
 *     index/<epoch>/<stretch>                     which revisions write which keys; only a shortcut for readers
 *     life.json                                   the writer's latest sign of life
 *     life.json-<period>                          in a bucket with versions, what life.json points to; so for raft and watch
 *     raft.json                                   how far a follower has seen etcd's Raft log come
 *     recoveries/<hash of the ID>.json            the report of a recovery
 *     retention/<version>.json                    the retention period, the rule for thinning and the pins
 *     tls/keys                                    the CAs' keys and the list of certificates, encrypted
 *     tls/keys-<hash>                             an earlier version that may be the last copy of a CA
 *     uninstall.json                              the last revisions of an uninstalled cluster, and when it stopped
 *     watch.json                                  until when the archiver has seen the cluster stay at a revision
 *
 * Numbers are zero-padded so that keys sort in numeric order.
 */
export const ARCHIVE_KEY = 'archive.json';
export const LIFE_KEY = 'life.json';
export const RAFT_KEY = 'raft.json';
/** Only releases up to 0.9 write these three. */
export const TESTS_KEY = 'tests.json';
export const OLD_TESTS_KEY = 'old-tests.json';
export const THINNED_LIST_KEY = 'thinned.json';
export const TLS_KEY = 'tls/keys';
export const UNINSTALL_KEY = 'uninstall.json';
export const WATCH_KEY = 'watch.json';
export const CATALOGUE_PREFIX = 'catalogue/';
const ENDS_PREFIX = 'ends/';
export const EPOCHS_PREFIX = 'epochs/';
export const INDEX_PREFIX = 'index/';
export const REPORTS_PREFIX = 'recoveries/';
export const RETENTION_PREFIX = 'retention/';

const BACKUP_DOCUMENTS: readonly string[] = [
  ARCHIVE_KEY,
  TESTS_KEY,
  OLD_TESTS_KEY,
  THINNED_LIST_KEY,
  UNINSTALL_KEY,
  WATCH_KEY,
  LIFE_KEY,
  RAFT_KEY,
];
const BACKUP_FOLDERS: readonly string[] = [
  CATALOGUE_PREFIX,
  ENDS_PREFIX,
  EPOCHS_PREFIX,
  INDEX_PREFIX,
  REPORTS_PREFIX,
  RETENTION_PREFIX,
];

/** Whether a reader of the backups may need this object. The CAs' keys are no such object, nor is anybody's stray file. */
export function isOfBackups(key: string): boolean {
  return BACKUP_DOCUMENTS.includes(key) || BACKUP_FOLDERS.some((folder) => key.startsWith(folder));
}

const EPOCH_DIGITS = 8;
const SEQUENCE_DIGITS = 12;
const FULL_TIME_DIGITS = 15;
/** The number of segments per directory. A single directory with a million entries would be slow. */
const FOLDER_SEGMENTS = 1000;

export const epochPrefix = (epoch: number): string => `${EPOCHS_PREFIX}${padded(epoch, EPOCH_DIGITS)}/`;
export const epochKey = (epoch: number): string => `${epochPrefix(epoch)}epoch.json`;
export const endMarkKey = (epoch: number): string => `${ENDS_PREFIX}${padded(epoch, EPOCH_DIGITS)}.json`;
export const indexPrefix = (epoch: number): string => `${INDEX_PREFIX}${padded(epoch, EPOCH_DIGITS)}/`;
export const logPrefix = (epoch: number): string => `${epochPrefix(epoch)}log/`;
export const fullsPrefix = (epoch: number): string => `${epochPrefix(epoch)}fulls/`;
export const fullDataKey = (epoch: number, full: string): string => `${fullsPrefix(epoch)}${full}/data`;
export const fullKey = (epoch: number, full: string): string => `${fullsPrefix(epoch)}${full}/full.json`;
export const thinnedKey = (epoch: number, full: string): string => `${fullsPrefix(epoch)}${full}/thinned`;

export const periodKey = (key: string, period: number): string => `${key}-${padded(period, 8)}`;

export const catalogueKey = (number: number): string => `${CATALOGUE_PREFIX}${padded(number, 12)}.json`;
/** Returns 0 for other keys. */
export const catalogueNumberOf = (key: string): number =>
  Number(/^catalogue\/(\d{12})\.json$/.exec(key)?.[1] ?? 0);

export const retentionKey = (version: number): string => `${RETENTION_PREFIX}${padded(version, 8)}.json`;
/** Returns 0 for other keys. */
export const retentionVersionOf = (key: string): number =>
  Number(/^retention\/(\d{8})\.json$/.exec(key)?.[1] ?? 0);

/** The recovery's ID is hashed because it may contain characters that are not allowed in an object key. */
export function reportKey(recovery: string): string {
  return `${REPORTS_PREFIX}${createHash('sha256').update(recovery).digest('hex').slice(0, 32)}.json`;
}

export function segmentKey(epoch: number, sequence: number): string {
  const folder = padded(Math.floor(sequence / FOLDER_SEGMENTS), SEQUENCE_DIGITS - 3);
  return `${logPrefix(epoch)}${folder}/${padded(sequence, SEQUENCE_DIGITS)}`;
}

/** Returns the segment's sequence number, or `null` if `key` is not a segment key. */
export function sequenceOf(key: string): number | null {
  const match = /\/log\/\d+\/(\d{12})$/.exec(key);
  return match?.[1] === undefined ? null : Number(match[1]);
}

/** The numbers of consecutive segments. */
export interface LogBounds {
  readonly first: number;
  readonly last: number;
}
export interface Pack extends LogBounds {
  readonly key: string;
}

/** No pack reaches across a multiple of this number. */
export const PACK_SEGMENTS = 500;
const GROUP_DIGITS = 7;

export const packsPrefix = (epoch: number): string => `${epochPrefix(epoch)}packs/`;

/** The folder in which a segment's pack is. It has the packs of 100,000 segments. */
export const packFolder = (epoch: number, sequence: number): string =>
  `${packsPrefix(epoch)}${padded(sequence, SEQUENCE_DIGITS).slice(0, GROUP_DIGITS)}/`;

export const packKey = (epoch: number, { first, last }: LogBounds): string =>
  `${packFolder(epoch, first)}${padded(first, SEQUENCE_DIGITS)}-${padded(last, SEQUENCE_DIGITS)}`;

/** The segments that may share a pack with this one. */
export function packRangeOf(sequence: number): LogBounds {
  const first = sequence - (sequence % PACK_SEGMENTS);
  return { first, last: first + PACK_SEGMENTS - 1 };
}

/** Returns `null` if `key` is not that of a pack. */
export function packOf(key: string): Pack | null {
  const [first = 0, last = 0] = /(\d{12})-(\d{12})$/.exec(key)?.slice(1).map(Number) ?? [];
  const isPossible = first > 0 && first <= last && last <= packRangeOf(first).last;
  return isPossible && key === packKey(epochWithin(key) ?? 0, { first, last }) ? { key, first, last } : null;
}

/** Returns the epoch number in an object key, or `null` if the object is not part of an epoch. */
export function epochWithin(key: string): number | null {
  const match = /^(?:epochs|index)\/(\d{8})\//.exec(key);
  return match?.[1] === undefined ? null : Number(match[1]);
}

/** Builds a full backup's name from its start time and the scheduler's generation. */
export function fullName(atMs: number, generation: number): string {
  return `${padded(Math.floor(atMs), FULL_TIME_DIGITS)}-${padded(generation, 8)}`;
}

/** Extracts the backup name from a `full.json` key. Returns `null` for other keys. */
export function fullOf(key: string): string | null {
  return /\/fulls\/(\d{15}-\d{8})\/full\.json$/.exec(key)?.[1] ?? null;
}

/** Extracts the backup name from the key of an object that means nothing without `full.json`, or returns `null`. */
export function fullPartOf(key: string): string | null {
  return /\/fulls\/(\d{15}-\d{8})\/(data|thinned)$/.exec(key)?.[1] ?? null;
}

export const isFullName = (text: string): boolean => /^\d{15}-\d{8}$/.test(text);

/** Extracts the wall-clock start time from a full backup's name. */
export function startOfFull(name: string): number {
  return Number(name.slice(0, FULL_TIME_DIGITS));
}

function padded(value: number, digits: number): string {
  return String(value).padStart(digits, '0');
}
