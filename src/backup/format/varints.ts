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
  #offset = 0;

  constructor(name: string, bytes: Buffer) {
    this.#name = name;
    this.#bytes = bytes;
  }

  get leftBytes(): number {
    return this.#bytes.byteLength - this.#offset;
  }

  take(count: number): Buffer {
    if (count > this.leftBytes) throw this.#invalid();
    this.#offset += count;
    return this.#bytes.subarray(this.#offset - count, this.#offset);
  }

  varint(): number {
    for (let [value, scale] = [0, 1]; scale < 128 ** VARINT_BYTES_MAX; scale *= 128) {
      const byte = this.#bytes[this.#offset];
      if (byte === undefined) break;
      this.#offset += 1;
      value += (byte % 128) * scale;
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
