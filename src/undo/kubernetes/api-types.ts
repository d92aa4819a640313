import { bytesOf, decodeFields, textOf } from '../../etcd/protobuf.ts';
import { bufferOf } from '../history/entry.ts';
import ROWS from './api-types.json' with { type: 'json' };

/*
 * The protobuf messages of Kubernetes' own kinds. scripts/api-tables/write.ts generates the rows. A row lists its fields
 * as `2 ports? [].ServicePort`: the number, the name in JSON, `?` if JSON leaves out an empty value, and the type, which
 * is of the row's own API version if it begins with a dot.
 */

export interface ApiField {
  readonly number: number;
  /** Empty if JSON has its fields inline. */
  readonly name: string;
  readonly omitsEmpty: boolean;
  /** As in Go: a value, a pointer, a list, or a map with strings as keys. */
  readonly shape: '' | '*' | '[]' | '{}';
  /** A scalar such as `int32` or `time`, or a message such as `v1.PodSpec`. */
  readonly type: string;
}

const FIELD = /(\d+) ([^ ?]*)(\?)? (\*|\[\]|\{\}|)([^,]+)/g;

export class ApiType {
  readonly fields: readonly ApiField[];
  readonly #steps = new Map<string, readonly ApiStep[]>();

  constructor(row: string, apiVersion = '') {
    this.fields = Array.from(row.matchAll(FIELD), ([, number, name = '', mark, shape, type = '']) => ({
      number: Number(number),
      name,
      omitsEmpty: mark !== undefined,
      shape: shape as ApiField['shape'],
      type: type.startsWith('.') ? apiVersion + type : type,
    }));
  }

  /** The way to the field that has this name in JSON. It has several steps if that is inline, and none if unknown. */
  stepsTo(name: string): readonly ApiStep[] {
    const known = this.#steps.get(name);
    if (known !== undefined) return known;

    const steps = this.#findSteps(name);
    this.#steps.set(name, steps);
    return steps;
  }

  #findSteps(name: string): readonly ApiStep[] {
    for (const field of this.fields) {
      if (field.name === name) return [stepOf(field)];

      const inner = field.name === '' ? apiType(field.type).stepsTo(name) : [];
      if (inner.length > 0) return [stepOf(field), ...inner];
    }
    return [];
  }
}

export interface ApiStep {
  readonly number: number;
  /** Of what is stored under that number. */
  readonly type: ApiType;
}

/** Protobuf stores a map as a list of pairs. */
function stepOf({ number, shape, type }: ApiField): ApiStep {
  return { number, type: shape === '{}' ? new ApiType(`1 key string, 2 value ${type}`) : apiType(type) };
}

export const NO_TYPE: ApiType = new ApiType('');
/** What Kubernetes' conventions say about a kind that the table lacks. */
export const OTHER_KIND: ApiType = new ApiType(
  '1 metadata meta.k8s.io/v1.ObjectMeta, 3 status? *other.Status',
);

const parsed = new Map([['time', new ApiType('1 seconds int64')]]);

/** A scalar or an unknown message has no fields. */
export function apiType(name: string): ApiType {
  const known = parsed.get(name);
  if (known !== undefined) return known;
  if (!Object.hasOwn(ROWS, name)) return NO_TYPE;

  const type = new ApiType(ROWS[name as keyof typeof ROWS], name.slice(0, name.lastIndexOf('.')));
  parsed.set(name, type);
  return type;
}

export const PROTOBUF = 'k8s\0';
/** The field of `runtime.Unknown`, which follows that header, that has the object. */
export const RAW_NUMBER = 2;

export function isProtobuf(value: Buffer): boolean {
  return value.toString('latin1', 0, PROTOBUF.length) === PROTOBUF;
}

export interface Envelope {
  readonly apiVersion: string;
  readonly kind: string;
  readonly type: ApiType;
  readonly raw: Uint8Array | undefined;
}

/** A summary opens millions of envelopes, of a few dozen kinds. */
const kindsByBytes = new Map<string, Omit<Envelope, 'raw'>>();
const KNOWN_KINDS_MAX = 1000;

/** Throws an `EtcdError` if the value is malformed. */
export function openEnvelope(value: Buffer): Envelope {
  const fields = decodeFields(value.subarray(PROTOBUF.length));
  const [typeMeta = new Uint8Array()] = bytesOf(fields, 1);
  const id = bufferOf(typeMeta).toString('latin1');

  const known = kindsByBytes.get(id) ?? readKind(typeMeta);
  if (known.type !== OTHER_KIND && kindsByBytes.size < KNOWN_KINDS_MAX) kindsByBytes.set(id, known);

  const { apiVersion, kind, type } = known;
  return { apiVersion, kind, type, raw: bytesOf(fields, RAW_NUMBER)[0] };
}

function readKind(typeMeta: Uint8Array): Omit<Envelope, 'raw'> {
  const fields = decodeFields(typeMeta);
  const apiVersion = textOf(fields, 1);
  const kind = textOf(fields, 2);

  const type = apiType(`${apiVersion}.${kind}`);
  return { apiVersion, kind, type: type === NO_TYPE ? OTHER_KIND : type };
}
