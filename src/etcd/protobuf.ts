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
  for (const field = new FieldCursor(bytes); field.next(); ) visit(field.number, field.value(), field.end);
}

/** Steps through the fields of a message, and makes no object for a value that nobody asks for. */
export class FieldCursor {
  number = 0;
  /** Where the field's value lies in the bytes. */
  start = 0;
  end: number;
  #isInteger = false;
  readonly #bytes: Uint8Array;
  readonly #limit: number;

  constructor(bytes: Uint8Array, start = 0, end = bytes.length) {
    this.#bytes = bytes;
    this.end = start;
    this.#limit = end;
  }

  /** Returns `false` after the last field. Throws an {@link EtcdError} on malformed input. */
  next(): boolean {
    if (this.end >= this.#limit) return false;

    const tag = this.#varint();
    const wireType = tag & 7;
    this.number = (tag - wireType) / 8;
    this.#isInteger = wireType === VARINT;

    const length = this.#isInteger ? 0 : this.#lengthOf(wireType);
    this.start = this.end;
    if (this.#isInteger) this.#varint();
    else this.end += length;

    if (this.end > this.#limit) throw malformed('a field extends past the end of the message');
    return true;
  }

  value(): ProtoValue {
    const { start, end } = this;
    if (!this.#isInteger) return this.#bytes.subarray(start, end);

    // Most integers are small, and arithmetic with BigInt is slow.
    const middle = Math.min(end, start + NUMBER_VARINT_BYTES);
    const low = BigInt(this.#digits(start, middle));
    if (middle === end) return low;
    return BigInt.asUintN(64, low | (BigInt(this.#digits(middle, end)) << BigInt(7 * NUMBER_VARINT_BYTES)));
  }

  #lengthOf(wireType: number): number {
    if (wireType === DELIMITED) return this.#varint();
    if (wireType === FIXED64) return 8;
    if (wireType === FIXED32) return 4;
    throw malformed(`wire type ${wireType}`);
  }

  /** Moves `end` past a varint. The result is exact up to 2^53. */
  #varint(): number {
    const start = this.end;
    const limit = Math.min(this.#limit, start + VARINT_BYTES_MAX);
    while (this.end < limit) {
      const byte = this.#bytes[this.end] ?? 0;
      this.end += 1;
      if (byte < 0x80) return this.end === start + 1 ? byte : this.#digits(start, this.end);
    }
    throw malformed('unterminated varint');
  }

  #digits(start: number, end: number): number {
    let value = 0;
    for (let at = end - 1; at >= start; at -= 1) value = value * 128 + ((this.#bytes[at] ?? 0) & 0x7f);
    return value;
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
