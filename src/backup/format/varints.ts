import type { ArchiveError } from '../errors.ts';
import { ShortBatchError } from './expand.ts';

/* Protobuf's variable-length integers, for values up to 2^53. */

export function varint(value: number): number[] {
  const bytes: number[] = [];
  let rest = value;
  for (; rest >= 128; rest = Math.floor(rest / 128)) bytes.push((rest % 128) + 128);
  return [...bytes, rest];
}

export const signedVarint = (value: number): number[] => varint(value < 0 ? -2 * value - 1 : 2 * value);

export const VARINT_BYTES_MAX = 8;

/** Reads the fields of checked bytes. Throws an {@link ArchiveError} (`corrupt`) if they end too early. */
export class FieldReader {
  readonly #name: string;
  readonly #bytes: Buffer;
  readonly #end: number;
  offset: number;

  constructor(name: string, bytes: Buffer, start = 0, end = bytes.byteLength) {
    this.#name = name;
    this.#bytes = bytes;
    this.#end = end;
    this.offset = start;
  }

  get leftBytes(): number {
    return this.#end - this.offset;
  }

  /** Returns where the skipped bytes begin. */
  skip(count: number): number {
    if (count > this.leftBytes) throw this.#invalid();
    this.offset += count;
    return this.offset - count;
  }

  take(count: number): Buffer {
    return this.#bytes.subarray(this.skip(count), this.offset);
  }

  varint(): number {
    const end = Math.min(this.#end, this.offset + VARINT_BYTES_MAX);
    let value = 0;
    for (let scale = 1; this.offset < end; scale *= 128) {
      const byte = this.#bytes[this.offset] ?? 0;
      this.offset += 1;
      value += (byte & 0x7f) * scale;
      if (byte < 128) return value;
    }
    throw this.#invalid();
  }

  signedVarint(): number {
    const value = this.varint();
    return value % 2 === 0 ? value / 2 : -(value + 1) / 2;
  }

  #invalid(): ArchiveError {
    return new ShortBatchError('corrupt', `${this.#name} contains an invalid batch: truncated field`);
  }
}
