import { createHash } from 'node:crypto';
import * as z from 'zod';
import { jsonOf } from '../../base/body.ts';
import { etcdId, uint64Text } from '../../protocol/identifiers.ts';
import { NEWEST_ARCHIVE_FORMAT } from '../../protocol/recovery/jobs.ts';
import { ArchiveError } from '../errors.ts';
import { keyIdIn } from '../store/sealing.ts';
import { type ArchiveStore, ArchiveStoreError, readWhole } from '../store/store-port.ts';

/**
 * The newest format. Documents that declare a higher version are rejected. Format 2 compresses better, and format 3
 * adds packs. An archive may hold segments and full backups of earlier formats, but not of later ones.
 */
export const FORMAT_VERSION = NEWEST_ARCHIVE_FORMAT;
export type ArchiveFormat = 1 | 2 | typeof FORMAT_VERSION;

const sha256 = z.string().regex(/^[0-9a-f]{64}$/, 'must be a SHA-256 in hex');
const wallMs = z.number();
const ordinal = z.number().int().min(1);
const version = z.literal([1, 2, FORMAT_VERSION]);

/** `archive.json` identifies the archive and its owner. Only an upgrade of its format replaces it. */
export const archiveDocumentSchema = z.strictObject({
  format: z.literal('etcd-mesos archive'),
  version,
  /** The archive's UUID. The cluster record holds a copy, so the scheduler notices if the archive is replaced. */
  archiveId: z.string().min(1).max(100),
  /** The name of the cluster. */
  owner: z.string().min(1).max(300),
  createdAtMs: wallMs,
});
export type ArchiveDocument = z.infer<typeof archiveDocumentSchema>;

/**
 * A position in the log. `sequence` identifies a segment, and the other fields describe that segment's last valid
 * frame.
 */
const logPositionSchema = z.strictObject({
  /** The segment number, or 0 at the start of the log. At the start, `hash` is the hash of `epoch.json`. */
  sequence: z.number().int().min(0),
  hash: sha256,
  lastRevision: uint64Text,
});

/** The epoch that the cluster was restored from. `null` if the cluster is new or has no archived history. */
const parentSchema = z
  .strictObject({
    epoch: ordinal,
    /** The last revision that the parent and child epochs share. */
    forkRevision: uint64Text,
    /** Where the parent epoch's log ended at the time of the restore. Later entries in that log are ignored. */
    logEnd: logPositionSchema.nullable(),
  })
  .nullable();

/** `epoch.json` describes one epoch. The file is written once, before any of the epoch's backups or segments. */
export const epochDocumentSchema = z.strictObject({
  format: z.literal('etcd-mesos epoch'),
  version: z.literal(1),
  archiveId: z.string(),
  epoch: ordinal,
  clusterId: etcdId,
  parent: parentSchema,
  createdAtMs: wallMs,
});
export type EpochDocument = z.infer<typeof epochDocumentSchema>;

/**
 * Every full backup and segment holds a copy of these fields from `archive.json` and `epoch.json`. If either JSON file
 * is lost, it can be rebuilt byte for byte from the copy.
 */
const lineageSchema = z.strictObject({
  owner: archiveDocumentSchema.shape.owner,
  archiveCreatedAtMs: wallMs,
  parent: parentSchema,
  epochCreatedAtMs: wallMs,
});
export type Lineage = z.infer<typeof lineageSchema>;

/**
 * A range of revisions that is missing from the log, for one of these reasons:
 * - `begin`: the revisions were written before archiving started, or were skipped by a recovery.
 * - `compacted`: etcd compacted the revisions before the archiver read them.
 * - `lost`: the watch skipped events, or a hash mismatch showed that events are missing.
 * - `damaged`: the revisions were archived, but the stored data is corrupt.
 */
const gapSchema = z.strictObject({
  reason: z.enum(['begin', 'compacted', 'lost', 'damaged']),
  from: uint64Text,
  to: uint64Text,
});
export type Gap = z.infer<typeof gapSchema>;

export const segmentHeaderSchema = z.strictObject({
  format: z.literal('etcd-mesos segment'),
  version,
  archiveId: z.string(),
  epoch: ordinal,
  clusterId: etcdId,
  sequence: ordinal,
  /** The generation of the scheduler that wrote the segment. Generations never decrease along the log. */
  generation: z.number().int().min(0),
  /** Identifies the scheduler that wrote the segment. A scheduler picks a new UUID each time it becomes active. */
  writer: z.string().min(1).max(100),
  /**
   * Where the previous segment ends. Readers ignore any later frames in that segment.
   */
  previous: logPositionSchema,
  /** The segment's first revision. It equals `previous.lastRevision + 1` unless `gap` is set. */
  firstRevision: uint64Text,
  gap: gapSchema.nullable(),
  /** The log has no gaps after this revision. A restore from this segment needs a full backup at `base` or later. */
  base: uint64Text,
  /** A copy of the archive's and the epoch's metadata. `null` in spool files and in segments from older releases. */
  lineage: lineageSchema.nullable().default(null),
  createdAtMs: wallMs,
});
export type SegmentHeader = z.infer<typeof segmentHeaderSchema>;

/** The frame that closes a segment. It is missing if the segment is still being written or the archiver crashed. */
export const segmentEndSchema = z.strictObject({
  lastRevision: uint64Text,
  revisions: z.number().int().min(0),
  events: z.number().int().min(0),
  closedAtMs: wallMs,
});
export type SegmentEnd = z.infer<typeof segmentEndSchema>;

/** A member's HashKV result, which the restored data must match. */
export const proofSchema = z.strictObject({
  revision: uint64Text,
  /** The CRC-32C checksum that HashKV returned. */
  hash: z.number().int().min(0),
  /** The revision of the member's last compaction. Two hashes are comparable only if they agree in this field. */
  compactRevision: uint64Text,
  etcdVersion: z.string(),
  memberId: etcdId,
  atMs: wallMs,
});
export type Proof = z.infer<typeof proofSchema>;

/** `full.json` describes a full backup and is written after the backup's data. */
export const fullDocumentSchema = z.strictObject({
  format: z.literal('etcd-mesos full'),
  version,
  archiveId: z.string(),
  epoch: ordinal,
  clusterId: etcdId,
  generation: z.number().int().min(0),
  memberId: etcdId,
  etcdVersion: z.string(),
  /** The snapshot size, including the SHA-256 that etcd appends. */
  sizeBytes: z.number().int().min(32),
  sha256,
  /** In format 2, the size and hash of the stored object. */
  compressed: z.strictObject({ sizeBytes: z.number().int().min(1), sha256 }).optional(),
  /** The snapshot's latest revision, or `null` if this release cannot read the snapshot's database format. */
  revision: uint64Text.nullable(),
  /** The member's revision just before the backup started. This is a lower bound for the snapshot's revision. */
  revisionAtLeast: uint64Text,
  /**
   * The counter that etcd increments when users or roles change. Such changes do not appear in the revision log. `null`
   * if this release cannot read the snapshot's database format.
   */
  authRevision: uint64Text.nullable().default(null),
  startedAtMs: wallMs,
  finishedAtMs: wallMs,
  reason: z.string().max(300),
  /**
   * If this backup was built from an older full backup and the log, this field identifies the older backup. In that
   * case, `memberId` and `etcdVersion` are copied from the older backup.
   */
  madeFrom: z.string().max(100).nullable().default(null),
  /** A copy of the archive's and the epoch's metadata. `null` in backups written by older releases. */
  lineage: lineageSchema.nullable().default(null),
});
export type FullDocument = z.infer<typeof fullDocumentSchema>;

const DOCUMENT_BYTES_MAX = 64 * 1024;

/** Encodes a document as JSON. The last property holds the SHA-256 of all preceding bytes. */
export function encodeDocument(document: object): Buffer {
  const open = JSON.stringify({ ...document, [HASH_MEMBER]: '' }, null, 2);
  const head = open.slice(0, open.length - HASH_END.length + 1);
  return Buffer.from(`${head}${sha256Of(Buffer.from(head))}${HASH_END}`);
}

/** Encodes a document for a frame in a log segment. No hash is added because each frame has its own hash. */
export function encodeRecord(record: object): Buffer {
  return Buffer.from(`${JSON.stringify(record, null, 2)}\n`);
}

const HASH_MEMBER = 'sha256OfAllBefore';
const HASH_HEX_CHARACTERS = 64;
/** The bytes that follow the hash at the end of a document. */
const HASH_END = '"\n}\n';

const sha256Of = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex');

/** Returns `null` if the document does not exist. Rejects with an {@link ArchiveError} if it is encrypted. */
export async function readDocument(
  store: ArchiveStore,
  key: string,
  signal: AbortSignal,
  listedVersion?: string,
): Promise<Buffer | null> {
  let bytes: Buffer;
  try {
    bytes = await readWhole(store, key, { bytesMax: DOCUMENT_BYTES_MAX, version: listedVersion, signal });
  } catch (error) {
    if (error instanceof ArchiveStoreError && error.code === 'not-found') return null;
    throw error;
  }
  const keyId = keyIdIn(bytes);
  if (keyId === null) return bytes;
  throw new ArchiveError('encrypted', `${key} in ${store.place} is encrypted with key ${keyId}`, {
    hint: 'Specify the key file with --key-file. For a scheduler or follower, use --archive-key-file.',
  });
}

const anyObjectSchema = z.looseObject({}).catch({});
const anyVersionSchema = z.looseObject({ format: z.string(), version: z.number() });

/**
 * Decodes the result of {@link encodeDocument}.
 * @param name the object name to use in error messages
 * @throws {@link ArchiveError} `unsupported` for a newer version, or `corrupt` for a hash or schema mismatch
 */
export function decodeDocument<T>(schema: z.ZodType<T>, name: string, bytes: Uint8Array): T {
  const json = jsonOfKnown(name, bytes);
  const hashAt = bytes.byteLength - HASH_END.length - HASH_HEX_CHARACTERS;
  const hash = sha256Of(bytes.subarray(0, Math.max(0, hashAt)));
  if (!Buffer.from(bytes.subarray(Math.max(0, hashAt))).equals(Buffer.from(`${hash}${HASH_END}`))) {
    throw new ArchiveError('corrupt', `${name} is damaged: its checksum does not match its contents`, {
      hint: 'Restore the file from a copy of the archive.',
    });
  }
  const { [HASH_MEMBER]: _, ...document } = anyObjectSchema.parse(json);
  return parsed(schema, name, document);
}

/** Decodes the output of {@link encodeRecord}. The caller must already have verified the frame's hash. */
export function decodeRecord<T>(schema: z.ZodType<T>, name: string, bytes: Uint8Array): T {
  return parsed(schema, name, jsonOfKnown(name, bytes));
}

function jsonOfKnown(name: string, bytes: Uint8Array): unknown {
  const json = jsonOf(new TextDecoder().decode(bytes));
  const head = anyVersionSchema.safeParse(json);
  if (head.success && head.data.version > FORMAT_VERSION) {
    throw new ArchiveError(
      'unsupported',
      `${name} uses “${head.data.format}” version ${head.data.version}, ` +
        `but this release only supports up to version ${FORMAT_VERSION}`,
      { hint: 'Use the etcd-mesos release that wrote the archive, or a newer release.' },
    );
  }
  return json;
}

function parsed<T>(schema: z.ZodType<T>, name: string, json: unknown): T {
  const result = schema.safeParse(json);
  if (result.success) return result.data;
  const [issue] = result.error.issues;
  const where = issue === undefined || issue.path.length === 0 ? '' : `${issue.path.join('.')}: `;
  throw new ArchiveError('corrupt', `${name} is invalid: ${where}${issue?.message ?? 'not JSON'}`);
}
