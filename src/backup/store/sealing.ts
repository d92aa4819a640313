import {
  createCipheriv,
  createDecipheriv,
  createSecretKey,
  hkdfSync,
  type KeyObject,
  randomBytes,
} from 'node:crypto';
import { assert } from '../../base/assert.ts';
import { ArchiveError } from '../errors.ts';

/**
 * Archive objects are encrypted ("sealed") in frames with AES-256-GCM. Integers are little-endian.
 *
 *     header      magic 16 bytes · shape u8 · 0 7 bytes · key ID 8 bytes · salt 32 bytes
 *     whole:      (up to 1 MiB encrypted · tag 16 bytes)*                 only the last frame may be short
 *     growing:    (mark · up to 1 MiB encrypted · tag 16 bytes · mark)*   mark = length u32 · frame number u32
 *
 * Each object's key and 8-byte nonce prefix are derived from the archive key and the salt. The nonce is the prefix
 * followed by the frame number, so no nonce is reused. The tag also covers the header, the object name and a last-frame
 * flag. Modified, dropped or reordered frames and renamed objects therefore fail authentication. Appendable ("growing")
 * objects never set the last-frame flag. If such an object is truncated, the log's hash chain reveals it.
 */
const MAGIC = Buffer.from('etcd-mesos seal1', 'latin1');
const SHAPE_AT = 16;
const KEY_ID_AT = 24;
const SALT_AT = 32;
export const SEAL_HEADER_BYTES = 64;
export const SEAL_FRAME_BYTES = 1024 * 1024;
export const SEAL_TAG_BYTES = 16;

const SHAPES = { whole: 0, growing: 1 } as const;
export type SealShape = keyof typeof SHAPES;

const KEY_BYTES = 32;
const KEY_ID_BYTES = 8;
const NONCE_PREFIX_BYTES = 8;
const CIPHER = 'aes-256-gcm';

/** An archive's encryption key. Logging this object does not reveal the secret. */
export interface ArchiveKey {
  /** A 16-digit hex fingerprint of the key, which is safe to display. */
  readonly id: string;
  readonly secret: KeyObject;
}

/** Parses a key of 64 hex digits, as printed by `openssl rand -hex 32`. Returns `null` for any other input. */
export function archiveKeyOf(text: string): ArchiveKey | null {
  if (!/^[0-9a-f]{64}$/i.test(text)) return null;
  const secret = createSecretKey(Buffer.from(text, 'hex'));
  const id = derived(secret, Buffer.alloc(0), 'etcd-mesos archive key id', KEY_ID_BYTES);
  return { id: id.toString('hex'), secret };
}

/** Encrypts and decrypts the frames of one object. */
export interface Seal {
  readonly header: Buffer;
  readonly shape: SealShape;
  /** Encrypts a frame and appends its tag. A frame number must never be reused. */
  seal(number: number, plain: Uint8Array, isLast: boolean): Buffer;
  /** Decrypts a frame. Returns `null` if authentication fails. */
  open(number: number, sealed: Uint8Array, isLast: boolean): Buffer | null;
}

/** Creates the cipher for a new object, using a random salt. */
export function createSeal(key: ArchiveKey, name: string, shape: SealShape): Seal {
  const header = Buffer.alloc(SEAL_HEADER_BYTES);
  MAGIC.copy(header);
  header.writeUInt8(SHAPES[shape], SHAPE_AT);
  header.write(key.id, KEY_ID_AT, 'hex');
  randomBytes(SEAL_HEADER_BYTES - SALT_AT).copy(header, SALT_AT);
  return sealOf(key, name, header, shape);
}

/**
 * Creates the cipher for an existing object from the object's header.
 * @param where the object location to use in error messages
 * @throws {@link ArchiveError} `not-encrypted`, `wrong-key`, `corrupt` or `unsupported`
 */
export function openSeal(key: ArchiveKey, name: string, header: Uint8Array, where: string): Seal {
  const keyId = keyIdIn(header);
  if (keyId === null) {
    if (header.byteLength < SEAL_HEADER_BYTES && startsWithMagic(header)) {
      throw new ArchiveError('corrupt', `${where} ends after ${header.byteLength} bytes`);
    }
    // No plain object begins like this, so leaving out the key would not help.
    if (header.every((byte) => byte === 0))
      throw new ArchiveError('corrupt', `${where} is damaged: it begins with zeros`);
    throw new ArchiveError('not-encrypted', `${where} is not encrypted, but key ${key.id} was given`, {
      hint: 'Omit the key, or check the archive location. Encryption cannot be enabled for an existing archive.',
    });
  }
  if (keyId !== key.id) {
    throw new ArchiveError('wrong-key', `${where} is encrypted with key ${keyId}, not with key ${key.id}`, {
      hint: 'Specify the key file that the archive was encrypted with.',
    });
  }
  const bytes = Buffer.from(header);
  for (const shape of ['whole', 'growing'] as const) {
    if (bytes.readUInt8(SHAPE_AT) === SHAPES[shape]) return sealOf(key, name, bytes, shape);
  }
  throw new ArchiveError('unsupported', `${where} uses an unknown encryption format`, {
    hint: 'Use the etcd-mesos release that wrote the archive, or a newer release.',
  });
}

/** Reads the key ID from an object's header. Returns `null` if the object is not encrypted. */
export function keyIdIn(beginning: Uint8Array): string | null {
  if (beginning.byteLength < SEAL_HEADER_BYTES || !startsWithMagic(beginning)) return null;
  return Buffer.from(beginning).toString('hex', KEY_ID_AT, KEY_ID_AT + KEY_ID_BYTES);
}

/** An object that was cut short may have only the beginning of the magic, or nothing. */
const startsWithMagic = (bytes: Uint8Array): boolean =>
  MAGIC.subarray(0, bytes.byteLength).equals(bytes.subarray(0, MAGIC.byteLength));

function sealOf(key: ArchiveKey, name: string, header: Buffer, shape: SealShape): Seal {
  const keyMaterial = derived(
    key.secret,
    header.subarray(SALT_AT),
    'etcd-mesos archive object',
    KEY_BYTES + NONCE_PREFIX_BYTES,
  );
  const secret = createSecretKey(keyMaterial.subarray(0, KEY_BYTES));
  const prefix = keyMaterial.subarray(KEY_BYTES);
  const nonceOf = (number: number): Buffer => {
    assert(number <= 0xffff_ffff, 'the frame number must fit in 32 bits');
    const counter = Buffer.alloc(4);
    counter.writeUInt32LE(number);
    return Buffer.concat([prefix, counter]);
  };
  const covered = (isLast: boolean): Buffer =>
    Buffer.concat([header, Buffer.from([isLast ? 1 : 0]), Buffer.from(name)]);
  return {
    header,
    shape,
    seal: (number, plain, isLast) => {
      const cipher = createCipheriv(CIPHER, secret, nonceOf(number)).setAAD(covered(isLast));
      return Buffer.concat([cipher.update(plain), cipher.final(), cipher.getAuthTag()]);
    },
    open: (number, sealed, isLast) => {
      const endBytes = sealed.byteLength - SEAL_TAG_BYTES;
      if (endBytes < 0) return null;
      const decipher = createDecipheriv(CIPHER, secret, nonceOf(number), { authTagLength: SEAL_TAG_BYTES });
      decipher.setAAD(covered(isLast)).setAuthTag(sealed.subarray(endBytes));
      const plain = decipher.update(sealed.subarray(0, endBytes));
      try {
        decipher.final();
        return plain;
      } catch {
        return null;
      }
    },
  };
}

function derived(secret: KeyObject, salt: Uint8Array, purpose: string, bytes: number): Buffer {
  return Buffer.from(hkdfSync('sha256', secret, salt, purpose, bytes));
}

/** Converts a non-appendable object's encrypted size to its plaintext size. Returns `null` for an invalid size. */
export function plainSizeOf(sealedBytes: number): number | null {
  const framesBytes = sealedBytes - SEAL_HEADER_BYTES;
  const frames = Math.ceil(framesBytes / (SEAL_FRAME_BYTES + SEAL_TAG_BYTES));
  const plainBytes = framesBytes - frames * SEAL_TAG_BYTES;
  const isWhole = plainBytes > (frames - 1) * SEAL_FRAME_BYTES || (plainBytes === 0 && frames === 1);
  return isWhole ? plainBytes : null;
}

/** Returns the offset of a frame in a non-appendable object. */
export function frameAt(number: number): number {
  return SEAL_HEADER_BYTES + number * (SEAL_FRAME_BYTES + SEAL_TAG_BYTES);
}

/** A marker before and after each appended frame. It lets readers compute the plaintext size without a full scan. */
export interface FrameMark {
  /** The plaintext length of the frame. */
  readonly lengthBytes: number;
  readonly number: number;
}
export const MARK_BYTES = 8;
/** The per-frame overhead in an appendable object. */
export const GROWING_OVERHEAD_BYTES = SEAL_TAG_BYTES + 2 * MARK_BYTES;

export function encodeMark({ lengthBytes, number }: FrameMark): Buffer {
  const mark = Buffer.alloc(MARK_BYTES);
  mark.writeUInt32LE(lengthBytes, 0);
  mark.writeUInt32LE(number, 4);
  return mark;
}

/** Returns `null` if the bytes are not a valid frame mark. */
export function decodeMark(bytes: Uint8Array): FrameMark | null {
  if (bytes.byteLength !== MARK_BYTES) return null;
  const mark = Buffer.from(bytes.buffer, bytes.byteOffset, MARK_BYTES);
  const lengthBytes = mark.readUInt32LE(0);
  return lengthBytes > SEAL_FRAME_BYTES ? null : { lengthBytes, number: mark.readUInt32LE(4) };
}
