import { hash } from 'node:crypto';
import { EtcdError } from '../../etcd/port.ts';
import { isProtobuf } from './api-types.ts';
import { Fields, NO_FIELDS } from './fields.ts';
import { encryptionKeyOf } from './key-names.ts';
import type { ObjectKey } from './keys.ts';
import { helmReleaseOf, type Reference, relationsOf } from './types.ts';

/** What a stored Kubernetes object says about its place in the cluster. */
export interface KubeObject extends ObjectKey {
  /** If the value is encrypted or in an unknown format, only its key shows what it refers to. */
  readonly isReadable: boolean;
  /** `null` if the value cannot be read. */
  readonly uid: string | null;
  /** A hash of a value that cannot be read. */
  readonly digest: string | null;
  /** A reading such as `aescbc:v1:key1`, or `identity` for a plain object. `null` if Kubernetes did not write the value. */
  readonly encryptionKey: string | null;
  readonly isTerminating: boolean;
  /** Helm marks a release in its own way before it deletes anything. */
  readonly helmStatus: (typeof HELM_MARKS)[number] | null;
  readonly references: readonly Reference[];
  /** What a reference can ask for: the UID, and a definition's versions. */
  readonly marks: readonly string[];
  /** The values that no other object of this resource may have. */
  readonly holds: readonly string[];
}

export const hasOwner = ({ references }: KubeObject): boolean =>
  references.some(({ role }) => role === 'owner');

/** Whether the object shows that its deletion has begun. */
export const isMarked = ({ isTerminating, helmStatus }: KubeObject): boolean =>
  isTerminating || helmStatus !== null;

const HELM_MARKS = ['uninstalling', 'uninstalled'] as const;

const CBOR_OR_YAML = /^(?:\xd9\xd9\xf7|apiVersion: )/;
const HEADER_BYTES_MAX = 16;

/** Reads a value in protobuf or JSON. */
export function objectOf(key: ObjectKey, value: Buffer): KubeObject {
  try {
    const stored = Fields.ofValue(value);
    const [metadata] = stored.each('metadata');
    const [uid = isProtobuf(value) ? '' : null] = metadata?.texts('uid') ?? [];
    if (metadata !== undefined && uid !== null) return readObject(key, stored, metadata, uid);
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
  }

  const header = value.toString('latin1', 0, HEADER_BYTES_MAX);
  return {
    ...key,
    isReadable: false,
    uid: null,
    digest: hash('sha256', value),
    encryptionKey: CBOR_OR_YAML.test(header) ? 'identity' : encryptionKeyOf(value),
    isTerminating: false,
    helmStatus: null,
    references: relationsOf(key, NO_FIELDS).references,
    marks: [],
    holds: [],
  };
}

function readObject(key: ObjectKey, stored: Fields, metadata: Fields, uid: string): KubeObject {
  const { references, holds, versions } = relationsOf(key, stored);
  // The fields are spelled out, because a summary reads millions of objects, and spreading takes longer than the rest.
  return {
    key: key.key,
    etcdPrefix: key.etcdPrefix,
    resource: key.resource,
    name: key.name,
    namespace: key.namespace,
    isNamespace: key.isNamespace,
    isReadable: true,
    uid,
    digest: null,
    encryptionKey: 'identity',
    isTerminating: metadata.each('deletionTimestamp').length > 0,
    helmStatus: helmReleaseOf(key) === null ? null : readHelmMark(stored),
    references,
    marks: [uid, ...versions],
    holds,
  };
}

function readHelmMark(record: Fields): KubeObject['helmStatus'] {
  const status = readHelmStatus(record);
  return HELM_MARKS.find((mark) => mark === status) ?? null;
}

export function readHelmStatus(record: Fields): string | null {
  // Labels are an object in JSON, and a list of pairs in protobuf.
  const [status = null] = record
    .each('metadata.labels')
    .flatMap((label) => label.texts(label.texts('key').includes('status') ? 'value' : 'status'));
  return status;
}

/** Reads more from a value than a {@link KubeObject} has. Returns `null` if that part is malformed. */
export function readFrom<T>(value: Buffer, read: (stored: Fields) => T): T | null {
  try {
    return read(Fields.ofValue(value));
  } catch (error) {
    if (error instanceof EtcdError) return null;
    throw error;
  }
}
