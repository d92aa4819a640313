import { walDamage } from './format.ts';

const VARINT_BYTES_MAX = 10;
const DELIMITED = 2;

/**
 * Reads protobuf fields in exactly the order in which etcd writes them, and throws a `WalError` on anything else. The
 * checksum does not cover a record's type. To detect damage there, the reader checks that the fields fit the type.
 */
export class FieldCursor {
  readonly bytes: Buffer;
  readonly end: number;
  offset: number;

  constructor(bytes: Buffer, offset: number, end: number) {
    this.bytes = bytes;
    this.offset = offset;
    this.end = end;
  }

  /** Reads an integer field. Values above 2^53 are rounded. */
  integer(field: number): number {
    this.#expectTag(field << 3);
    return this.#varint();
  }

  /** Like {@link integer}, but returns 0 if the field is absent. */
  optionalInteger(field: number): number {
    return this.offset < this.end && this.bytes[this.offset] === field << 3 ? this.integer(field) : 0;
  }

  /** Moves to the content of an optional last field, which must fill the rest of the message. */
  enterLast(field: number): void {
    if (this.offset === this.end) return;
    this.#expectTag((field << 3) | DELIMITED);
    const length = this.#varint();
    if (this.offset + length !== this.end) throw walDamage('a record has the wrong length');
  }

  expectEnd(): void {
    if (this.offset !== this.end) throw walDamage('a record has an unexpected field');
  }

  #expectTag(tag: number): void {
    if (this.#varint() !== tag) throw walDamage('a record has an unexpected field');
  }

  #varint(): number {
    const limit = Math.min(this.end, this.offset + VARINT_BYTES_MAX);
    let value = 0;
    for (let factor = 1; this.offset < limit; factor *= 128) {
      const byte = this.bytes[this.offset] ?? 0;
      this.offset += 1;
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) return value;
    }
    throw walDamage('a record is incomplete');
  }
}
