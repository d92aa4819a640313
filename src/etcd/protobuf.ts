import { EtcdError } from './port.ts';

/**
 * The subset of the protobuf wire format that etcd's messages use: varints and length-delimited fields. 64-bit integers
 * are represented as BigInt. A library would need the schemas of etcd, Raft and Kubernetes and a step that generates
 * code from them, whereas we read a few fields of each message by their numbers.
 */
export type ProtoFields = ReadonlyMap<number, readonly ProtoValue[]>;
export type ProtoValue = bigint | Uint8Array;

const VARINT = 0;
const FIXED64 = 1;
const DELIMITED = 2;
const FIXED32 = 5;
const VARINT_BYTES_MAX = 10;
/** The size of the longest varint that always fits in a JavaScript number without losing precision. */
const NUMBER_VARINT_BYTES = 7;

/** Decodes all fields, keeping repeated values in order. Throws an {@link EtcdError} on malformed input. */
export function decodeFields(bytes: Uint8Array): ProtoFields {
  const fields = new Map<number, ProtoValue[]>();
  visitFields(bytes, (number, value) => {
    const known = fields.get(number);
    if (known === undefined) fields.set(number, [value]);
    else known.push(value);
  });
  return fields;
}

/** Passes on each field without collecting them, for the messages that are decoded by the million. */
export function visitFields(
  bytes: Uint8Array,
  visit: (number: number, value: ProtoValue, end: number) => void,
): void {
  for (let offset = 0; offset < bytes.length; ) {
    const tag = readVarint(bytes, offset);
    const key = Number(tag.value);
    const field = readValue(bytes, tag.end, key % 8);
    visit(Math.floor(key / 8), field.value, field.end);
    offset = field.end;
  }
}

export function asInteger(value: ProtoValue, number: number): bigint {
  if (typeof value !== 'bigint') throw malformed(`field ${number} is not an integer`);
  return value;
}

export function asBytes(value: ProtoValue, number: number): Uint8Array {
  if (typeof value === 'bigint') throw malformed(`field ${number} is not length-delimited`);
  return value;
}

/** Returns the last value of a scalar field, or 0 if the field is absent, as protobuf specifies. */
export function uint64Of(fields: ProtoFields, number: number): bigint {
  return asInteger(fields.get(number)?.at(-1) ?? 0n, number);
}

export function bytesOf(fields: ProtoFields, number: number): readonly Uint8Array[] {
  return (fields.get(number) ?? []).map((value) => asBytes(value, number));
}

export function textsOf(fields: ProtoFields, number: number): readonly string[] {
  return bytesOf(fields, number).map((bytes) => Buffer.from(bytes).toString('utf8'));
}

export const textOf = (fields: ProtoFields, number: number): string => textsOf(fields, number).at(-1) ?? '';

/** A field of an outgoing message. Zero and `false` are protobuf defaults and are not encoded. */
export type ProtoField = readonly [number: number, value: bigint | boolean | string | Uint8Array];

export function encodeFields(fields: readonly ProtoField[]): Buffer {
  const parts: Buffer[] = [];
  for (const [number, value] of fields) {
    if (typeof value === 'bigint' || typeof value === 'boolean') {
      const integer = BigInt(value);
      if (integer !== 0n) parts.push(varint(BigInt((number << 3) | VARINT)), varint(integer));
    } else {
      const bytes = Buffer.from(value);
      parts.push(varint(BigInt((number << 3) | DELIMITED)), varint(BigInt(bytes.length)), bytes);
    }
  }
  return Buffer.concat(parts);
}

function readValue(bytes: Uint8Array, start: number, wireType: number): { value: ProtoValue; end: number } {
  if (wireType === VARINT) return readVarint(bytes, start);
  if (wireType === FIXED64) return readSlice(bytes, start, 8);
  if (wireType === FIXED32) return readSlice(bytes, start, 4);
  if (wireType !== DELIMITED) throw malformed(`wire type ${wireType}`);
  const length = readVarint(bytes, start);
  return readSlice(bytes, length.end, Number(length.value));
}

function readSlice(bytes: Uint8Array, start: number, length: number): { value: Uint8Array; end: number } {
  if (start + length > bytes.length) throw malformed('a field extends past the end of the message');
  return { value: bytes.subarray(start, start + length), end: start + length };
}

function readVarint(bytes: Uint8Array, start: number): { value: bigint; end: number } {
  // Fast path without BigInt arithmetic. A backup decodes millions of integers, and nearly all are small.
  let low = 0;
  let index = 0;
  for (let factor = 1; index < NUMBER_VARINT_BYTES; index += 1, factor *= 128) {
    const byte = bytes[start + index];
    if (byte === undefined) throw malformed('unterminated varint');
    low += (byte & 0x7f) * factor;
    if (byte < 0x80) return { value: BigInt(low), end: start + index + 1 };
  }
  let value = BigInt(low);
  for (; index < VARINT_BYTES_MAX; index += 1) {
    const byte = bytes[start + index];
    if (byte === undefined) break;
    value |= BigInt(byte & 0x7f) << BigInt(7 * index);
    if (byte < 0x80) return { value: BigInt.asUintN(64, value), end: start + index + 1 };
  }
  throw malformed('unterminated varint');
}

function varint(value: bigint): Buffer {
  const bytes: number[] = [];
  let rest = BigInt.asUintN(64, value);
  while (rest >= 0x80n) {
    bytes.push(Number(rest & 0x7fn) | 0x80);
    rest >>= 7n;
  }
  bytes.push(Number(rest));
  return Buffer.from(bytes);
}

export function malformed(what: string): EtcdError {
  return new EtcdError('protocol', `etcd sent a malformed message: ${what}`);
}
