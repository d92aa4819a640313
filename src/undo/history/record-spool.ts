import type { EditableFile } from '../../backup/bolt/file-port.ts';
import { assert } from '../../base/assert.ts';

const WRITE_BYTES = 1024 * 1024;
const READ_BYTES = 16 * 1024;

/** Keeps a list of records in a temporary file, so that memory does not grow with their size. */
export class RecordSpool {
  readonly #file: EditableFile;
  /** The offset at which each record ends. */
  readonly #ends: number[] = [];
  readonly #unwritten = Buffer.allocUnsafeSlow(WRITE_BYTES);
  #writtenBytes = 0;
  /** The latest read. Records are often read in the order in which they were added. */
  #window = { offset: 0, bytes: Buffer.alloc(0) };

  constructor(file: EditableFile) {
    this.#file = file;
  }

  get count(): number {
    return this.#ends.length;
  }

  get sizeBytes(): number {
    return this.#ends.at(-1) ?? 0;
  }

  /** Returns the record's number. Calls must not overlap. */
  async add(record: Uint8Array): Promise<number> {
    const start = this.sizeBytes;
    if (start - this.#writtenBytes + record.length > WRITE_BYTES) await this.#flush();
    if (record.length > WRITE_BYTES) await this.#write(record);
    else this.#unwritten.set(record, start - this.#writtenBytes);
    return this.#ends.push(start + record.length) - 1;
  }

  async read(number: number): Promise<Buffer> {
    const [start, end] = [this.#ends[number - 1] ?? 0, this.#ends[number]];
    assert(end !== undefined, `record ${number} exists`);
    if (start < this.#window.offset || end > this.#window.offset + this.#window.bytes.length) {
      await this.#flush();
      const bytes = Buffer.allocUnsafe(Math.min(Math.max(end - start, READ_BYTES), this.sizeBytes - start));
      assert((await this.#file.readAt(bytes, start)) === bytes.length, 'the temporary file is whole');
      this.#window = { offset: start, bytes };
    }
    return this.#window.bytes.subarray(start - this.#window.offset, end - this.#window.offset);
  }

  async #flush(): Promise<void> {
    const length = this.sizeBytes - this.#writtenBytes;
    if (length > 0) await this.#write(this.#unwritten.subarray(0, length));
  }

  async #write(bytes: Uint8Array): Promise<void> {
    await this.#file.writeAt(bytes, this.#writtenBytes);
    this.#writtenBytes += bytes.length;
  }
}
