import {
  asBytes,
  asInteger,
  bytesOf,
  decodeFields,
  type ProtoFields,
  type ProtoValue,
  textOf,
  textsOf,
  uint64Of,
} from '../../etcd/protobuf.ts';
import { bufferOf } from '../history/entry.ts';
import { type ApiField, type ApiType, apiType } from './api-types.ts';
import { integerOf, type Json, type JsonObject, parseJson } from './exact-json.ts';

/* Turns a protobuf message into the JSON that Go writes for the same struct. */

const NO_BYTES = new Uint8Array();

/**
 * Throws if the message is malformed.
 * @param unknown collects the fields that the type lacks, such as `spec.containers.#99`
 * @param path ends with a dot, unless it is empty
 */
export function messageJson(bytes: Uint8Array, type: ApiType, unknown: Set<string>, path = ''): JsonObject {
  const stored = decodeFields(bytes);
  const object: JsonObject = {};
  let knownCount = 0;

  for (const field of type.fields) {
    const values = stored.get(field.number);
    if (values === undefined) {
      // Go writes all but nil. So any other field that is absent is newer than the Kubernetes that stored the object.
      const isNil = field.shape !== '' || field.type === 'bytes';
      if (isNil && !field.omitsEmpty) object[field.name] = null;
      continue;
    }

    knownCount += 1;
    const value = fieldJson(field, values, unknown, path);
    if (field.name === '') Object.assign(object, value);
    else if (value || !field.omitsEmpty || field.shape === '*') object[field.name] = value;
  }

  if (knownCount < stored.size)
    for (const number of stored.keys())
      if (!type.fields.some((field) => field.number === number)) unknown.add(`${path}#${number}`);
  return object;
}

function fieldJson(
  { name, number, shape, type }: ApiField,
  values: readonly ProtoValue[],
  unknown: Set<string>,
  path: string,
): Json {
  const read = (value: ProtoValue | undefined): Json => {
    const integer = INTEGERS.get(type);
    if (integer !== undefined) return integer(asInteger(value ?? 0n, number));

    const bytes = asBytes(value ?? NO_BYTES, number);
    const scalar = SCALARS.get(type);
    if (scalar !== undefined) return scalar(bytes);
    return messageJson(bytes, apiType(type), unknown, name === '' ? path : `${path}${name}.`);
  };

  if (shape === '[]') return values.map(read);
  if (shape !== '{}') return read(values.at(-1));

  const pairs = values.map((pair) => decodeFields(asBytes(pair, number)));
  return Object.fromEntries(pairs.map((pair) => [textOf(pair, 1), read(pair.get(2)?.at(-1))]));
}

const signed = (value: bigint): Json => integerOf(BigInt.asIntN(64, value));

const INTEGERS = new Map<string, (value: bigint) => Json>([
  ['bool', (value) => value !== 0n],
  ['int32', signed],
  ['int64', signed],
]);

const SCALARS = new Map<string, (bytes: Uint8Array) => Json>([
  ['string', (bytes) => bufferOf(bytes).toString()],
  ['bytes', (bytes) => bufferOf(bytes).toString('base64')],
  ['strings', (bytes) => [...textsOf(decodeFields(bytes), 1)]],
  ['quantity', (bytes) => textOf(decodeFields(bytes), 1) || '0'],
  ['intorstring', (bytes) => intOrString(decodeFields(bytes))],
  ['time', (bytes) => (bytes.length === 0 ? null : `${secondsText(decodeFields(bytes))}Z`)],
  ['microtime', (bytes) => (bytes.length === 0 ? null : microTime(decodeFields(bytes)))],
  [
    'json',
    (bytes) => parseJson(bufferOf(bytesOf(decodeFields(bytes), 1)[0] ?? NO_BYTES).toString() || 'null'),
  ],
]);

function intOrString(fields: ProtoFields): Json {
  return uint64Of(fields, 1) === 0n ? signed(uint64Of(fields, 2)) : textOf(fields, 3);
}

function secondsText(time: ProtoFields): string {
  return new Date(1000 * Number(signed(uint64Of(time, 1)))).toISOString().slice(0, -'.000Z'.length);
}

function microTime(time: ProtoFields): string {
  return `${secondsText(time)}.${String(uint64Of(time, 2) / 1000n).padStart(6, '0')}Z`;
}
