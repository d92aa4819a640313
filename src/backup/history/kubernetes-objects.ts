import * as z from 'zod';
import { jsonOf } from '../../base/body.ts';
import { EtcdError } from '../../etcd/port.ts';
import { bytesOf, decodeFields, type ProtoFields, textOf } from '../../etcd/protobuf.ts';

/** The part of a Kubernetes object's metadata that decides whether Kubernetes deletes the object. */
export interface ObjectMeta {
  readonly uid: string;
  /** The UIDs of the owners. The garbage collector deletes an object whose owners are all gone. */
  readonly owners: readonly string[];
  readonly isTerminating: boolean;
}

const PROTOBUF = Buffer.from('k8s\0');
const JSON_START = 0x7b;

const jsonSchema = z.object({
  metadata: z.object({
    uid: z.string(),
    ownerReferences: z.array(z.object({ uid: z.string() })).nullish(),
    deletionTimestamp: z.string().nullish(),
  }),
});

/** Reads a stored object. Returns `null` if the value is encrypted, or is in any other form than protobuf and JSON. */
export function metaOf(value: Buffer): ObjectMeta | null {
  if (value.subarray(0, PROTOBUF.length).equals(PROTOBUF))
    return protobufMetaOf(value.subarray(PROTOBUF.length));
  const metadata =
    value[0] === JSON_START ? jsonSchema.safeParse(jsonOf(value.toString())).data?.metadata : undefined;
  if (metadata === undefined) return null;
  const owners = (metadata.ownerReferences ?? []).map(({ uid }) => uid);
  return { uid: metadata.uid, owners, isTerminating: typeof metadata.deletionTimestamp === 'string' };
}

/** The field numbers are those of `runtime.Unknown`, `ObjectMeta` and `OwnerReference`. */
function protobufMetaOf(envelope: Buffer): ObjectMeta | null {
  const inner = (fields: ProtoFields, number: number): ProtoFields =>
    decodeFields(bytesOf(fields, number).at(-1) ?? new Uint8Array());
  try {
    const metadata = inner(inner(decodeFields(envelope), 2), 1);
    const owners = bytesOf(metadata, 13).map((owner) => textOf(decodeFields(owner), 4));
    return { uid: textOf(metadata, 5), owners, isTerminating: metadata.has(9) };
  } catch (error) {
    if (error instanceof EtcdError) return null;
    throw error;
  }
}
