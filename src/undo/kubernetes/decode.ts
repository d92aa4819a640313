import type { Entry } from '../history/entry.ts';
import { isProtobuf, openEnvelope } from './api-types.ts';
import { type Decryption, decrypt } from './decryption.ts';
import { DEPTH_MAX, DepthError, isJsonObject, type JsonObject, parseJson } from './exact-json.ts';
import { encryptionKeyOf } from './key-names.ts';
import { messageJson } from './protobuf-json.ts';
import { asServed, inStableVersion } from './served-version.ts';

/* Reads a stored value whole, as kube-apiserver would serve it. `Fields` is much cheaper for a few fields. */

export interface DecodedObject {
  readonly object: JsonObject;
  /** The fields that `object` lacks, because they are newer than our table. Each is a path such as `spec.#41`. */
  readonly unknownFields: readonly string[];
}

export interface Undecoded {
  /** Completes "it …". It quotes nothing of the data. */
  readonly problem: string;
  readonly isEncrypted: boolean;
}

export type Stored = Pick<Entry, 'key' | 'value'>;

export const TOO_DEEP = `is nested more than ${DEPTH_MAX} levels deep`;

const CBOR = Buffer.of(0xd9, 0xd9, 0xf7);

/** The object lacks its `resourceVersion`, which is etcd's revision. */
export function decodeObject(entry: Stored, decryption: Decryption | null): DecodedObject | Undecoded {
  const value = plainValueOf(entry, decryption);
  const keyName = encryptionKeyOf(value);
  if (keyName === null) return decodePlain(value);

  let problem = `is encrypted with ${keyName}`;
  if (keyName.startsWith('kms:')) problem += ', which only its KMS plugin can decrypt';
  else if (decryption !== null) problem += `, and no key in ${decryption.file} opens it`;
  return { problem, isEncrypted: true };
}

/** Returns the stored value itself unless a key opens it. */
export function plainValueOf(entry: Stored, decryption: Decryption | null): Buffer {
  // `aescbc` does not notice a wrong key.
  for (const plain of decryption === null ? [] : decrypt(entry, decryption)) {
    const result = decodePlain(plain);
    if ('object' in result || result.problem === TOO_DEEP) return plain;
  }
  return entry.value;
}

function decodePlain(value: Buffer): DecodedObject | Undecoded {
  const refuse = (problem: string): Undecoded => ({ problem, isEncrypted: false });
  if (value.subarray(0, CBOR.length).equals(CBOR)) return refuse('is in CBOR, which cannot be shown');
  if (!isProtobuf(value) && value.toString('latin1', 0, 1) !== '{')
    return refuse('is not a Kubernetes object');

  const unknown = new Set<string>();
  let object: JsonObject | null;
  try {
    object = isProtobuf(value) ? readProtobuf(value, unknown) : readJson(value);
  } catch (error) {
    return refuse(error instanceof DepthError ? TOO_DEEP : 'is truncated or malformed');
  }

  if (object === null || !isJsonObject(object['metadata'])) return refuse('is not a Kubernetes object');
  return { object: asServed(object), unknownFields: [...unknown] };
}

function readProtobuf(value: Buffer, unknown: Set<string>): JsonObject | null {
  const { apiVersion, kind, type, raw } = openEnvelope(value);
  if (raw === undefined) throw new Error('the envelope is empty');
  if (kind === '') return null;

  return inStableVersion({ apiVersion, kind, ...messageJson(raw, type, unknown) }, raw);
}

function readJson(value: Buffer): JsonObject | null {
  const object = parseJson(value.toString());
  return isJsonObject(object) && typeof object['kind'] === 'string' ? object : null;
}
