import type { Entry } from '../history/entry.ts';
import { isProtobuf, openEnvelope } from './api-types.ts';
import { type Decryption, decrypt } from './decryption.ts';
import { isJsonObject, type JsonObject, parseJson } from './exact-json.ts';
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

type Stored = Pick<Entry, 'key' | 'value' | 'modRevision'>;

const CBOR = Buffer.of(0xd9, 0xd9, 0xf7);

export function decodeObject(entry: Stored, decryption: Decryption | null): DecodedObject | Undecoded {
  const keyName = encryptionKeyOf(entry.value);
  if (keyName === null) return decodePlain(entry.value, entry.modRevision);

  const refuse = (rest: string): Undecoded => ({
    problem: `is encrypted with ${keyName}${rest}`,
    isEncrypted: true,
  });
  if (keyName.startsWith('kms:')) return refuse(', which only its KMS plugin can decrypt');
  if (decryption === null) return refuse('');

  // `aescbc` does not notice a wrong key.
  for (const plain of decrypt(entry, decryption)) {
    const decoded = decodePlain(plain, entry.modRevision);
    if ('object' in decoded) return decoded;
  }
  return refuse(`, and no key in ${decryption.file} opens it`);
}

function decodePlain(value: Buffer, modRevision: bigint): DecodedObject | Undecoded {
  const refuse = (problem: string): Undecoded => ({ problem, isEncrypted: false });
  if (value.subarray(0, CBOR.length).equals(CBOR)) return refuse('is in CBOR, which cannot be shown');
  if (!isProtobuf(value) && value.toString('latin1', 0, 1) !== '{')
    return refuse('is not a Kubernetes object');

  const unknown = new Set<string>();
  let object: JsonObject | null;
  try {
    object = isProtobuf(value) ? readProtobuf(value, unknown) : readJson(value);
  } catch {
    return refuse('is truncated or malformed');
  }

  if (object === null || !isJsonObject(object['metadata'])) return refuse('is not a Kubernetes object');
  object['metadata']['resourceVersion'] = String(modRevision);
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
