import { hash } from 'node:crypto';
import { jsonOf } from '../../base/body.ts';
import { EtcdError } from '../../etcd/port.ts';
import { decodeFields } from '../../etcd/protobuf.ts';
import { bufferOf } from '../history/entry.ts';
import type { ObjectKey } from './keys.ts';
import { type Fields, helmReleaseOf, type Reference, relationsOf } from './types.ts';

/** What a stored Kubernetes object says about its place in the cluster. */
export interface KubeObject extends ObjectKey {
  /** If the value is encrypted or in an unknown format, only its key shows what it refers to. */
  readonly isReadable: boolean;
  /** `null` if the value cannot be read. */
  readonly uid: string | null;
  /** A hash of a value that cannot be read. */
  readonly digest: string | null;
  /** Such as `aescbc:v1:key1`, or `identity` for a plain object. `null` if Kubernetes did not write the value. */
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

export const PROTOBUF = 'k8s\0';
const CBOR_OR_YAML = /^(?:\xd9\xd9\xf7|apiVersion: )/;
const ENCRYPTED = /^k8s:enc:(\w+:v\d+:[^:]+):/;
const HEADER_BYTES_MAX = 300;

/** Reads a value in protobuf or JSON. */
export function objectOf(key: ObjectKey, value: Buffer): KubeObject {
  const header = value.toString('latin1', 0, HEADER_BYTES_MAX);
  try {
    const stored = header.startsWith(PROTOBUF)
      ? fieldsOf(value.subarray(PROTOBUF.length)).each('raw:2')[0]
      : fieldsOf(header.startsWith('{') ? jsonOf(value.toString()) : null);
    const [metadata] = stored?.each('metadata:1') ?? [];
    const [uid] = metadata?.texts('uid:5') ?? [];
    if (
      stored !== undefined &&
      metadata !== undefined &&
      (uid !== undefined || header.startsWith(PROTOBUF))
    ) {
      const isTerminating = metadata.each('deletionTimestamp:9').length > 0;
      const { versions, ...relations } = relationsOf(key, stored);
      const plain = { isReadable: true, uid: uid ?? '', digest: null, encryptionKey: 'identity' };
      const helmStatus = helmReleaseOf(key) === null ? null : readHelmStatus(metadata);
      return { ...key, ...plain, isTerminating, helmStatus, ...relations, marks: [plain.uid, ...versions] };
    }
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
  }
  const encryptionKey = CBOR_OR_YAML.test(header) ? 'identity' : encryptionKeyOf(value);
  const { references } = relationsOf(key, fieldsOf(null));
  const unread = { uid: null, digest: hash('sha256', value), isTerminating: false, marks: [], holds: [] };
  return { ...key, ...unread, isReadable: false, helmStatus: null, encryptionKey, references };
}

/** Returns the provider and the name of the key, such as `aescbc:v1:key1`, if kube-apiserver has encrypted the value. */
export function encryptionKeyOf(value: Buffer): string | null {
  return ENCRYPTED.exec(value.toString('latin1', 0, HEADER_BYTES_MAX))?.[1] ?? null;
}

function readHelmStatus(metadata: Fields): KubeObject['helmStatus'] {
  // Labels are an object in JSON, and a list of pairs in protobuf.
  const [status] = metadata
    .each('labels:11')
    .flatMap((label) => label.texts(label.texts('key:1').includes('status') ? 'value:2' : 'status'));
  return HELM_MARKS.find((mark) => mark === status) ?? null;
}

/** @param message the bytes of a protobuf message, or parsed JSON */
function fieldsOf(message: unknown): Fields {
  const at = (path: string): unknown[] =>
    path.split('.').reduce((nodes, step) => nodes.flatMap((node) => childrenOf(node, step)), [message]);
  return {
    each: (path) => at(path).map(fieldsOf),
    texts: (path) =>
      at(path)
        .map((node) => String(node instanceof Uint8Array ? bufferOf(node) : node))
        .filter((text) => text !== ''),
  };
}

function childrenOf(node: unknown, step: string): readonly unknown[] {
  const [name = '', number] = step.split(':');
  if (node instanceof Uint8Array) return decodeFields(node).get(Number(number)) ?? [];
  return typeof node === 'object' && node !== null ? [Reflect.get(node, name) ?? []].flat() : [];
}
