import { ZooKeeperError } from './errors.ts';

/** Writes ZooKeeper's wire format. Numbers are big-endian, and strings and byte arrays are length-prefixed. */
export interface JuteWriter {
  int(value: number): JuteWriter;
  long(value: bigint): JuteWriter;
  bool(value: boolean): JuteWriter;
  bytes(value: Uint8Array): JuteWriter;
  text(value: string): JuteWriter;
  /** Returns everything written so far as a length-prefixed frame. */
  frame(): Uint8Array;
}

export function createJuteWriter(): JuteWriter {
  const parts: Buffer[] = [];
  const add = (part: Buffer): JuteWriter => {
    parts.push(part);
    return writer;
  };
  const int = (value: number): Buffer => {
    const part = Buffer.alloc(4);
    part.writeInt32BE(value);
    return part;
  };
  const writer: JuteWriter = {
    int: (value) => add(int(value)),
    long: (value) => {
      const part = Buffer.alloc(8);
      part.writeBigInt64BE(value);
      return add(part);
    },
    bool: (value) => add(Buffer.from([value ? 1 : 0])),
    bytes: (value) => {
      add(int(value.byteLength));
      return add(Buffer.from(value));
    },
    text: (value) => writer.bytes(Buffer.from(value, 'utf8')),
    frame: () => {
      const body = Buffer.concat(parts);
      return Buffer.concat([int(body.byteLength), body]);
    },
  };
  return writer;
}

/** Reads ZooKeeper's wire format. On truncated input, every method throws a `malformed` {@link ZooKeeperError}. */
export interface JuteReader {
  readonly left: number;
  int(): number;
  long(): bigint;
  bool(): boolean;
  bytes(): Uint8Array;
  text(): string;
  list<T>(item: (reader: JuteReader) => T): T[];
}

export function createJuteReader(frame: Uint8Array): JuteReader {
  const buffer = Buffer.from(frame.buffer, frame.byteOffset, frame.byteLength);
  let at = 0;
  const take = (size: number): number => {
    if (size < 0 || at + size > buffer.length)
      throw malformed(`expected ${size} bytes, but ${buffer.length - at} remain`);
    at += size;
    return at - size;
  };
  const reader: JuteReader = {
    get left() {
      return buffer.length - at;
    },
    int: () => buffer.readInt32BE(take(4)),
    long: () => buffer.readBigInt64BE(take(8)),
    bool: () => buffer[take(1)] !== 0,
    bytes: () => {
      const size = reader.int();
      // ZooKeeper encodes null as length -1.
      const start = take(size === -1 ? 0 : size);
      return Uint8Array.from(buffer.subarray(start, at));
    },
    text: () => Buffer.from(reader.bytes()).toString('utf8'),
    list: (item) => {
      const count = reader.int();
      // Every item takes at least four bytes. Reject an impossible count before allocating the array.
      if (count > reader.left / 4)
        throw malformed(`a list of ${count} items cannot fit in the remaining ${reader.left} bytes`);
      return Array.from({ length: Math.max(count, 0) }, () => item(reader));
    },
  };
  return reader;
}

/** The maximum response size. ZooKeeper limits node data to 1 MiB, but a list of children can be larger. */
export const FRAME_BYTES_MAX = 8 * 1024 * 1024;

/** Splits a byte stream into frames. Throws a `ZooKeeperError` (`malformed`) if a frame's length is invalid. */
export async function* readFrames(incoming: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let chunks: Uint8Array[] = [];
  let held = 0;
  let needed = 4;
  for await (const chunk of incoming) {
    chunks.push(chunk);
    held += chunk.byteLength;
    // Wait for a complete frame before concatenating the chunks, so that a large response is copied only once.
    while (held >= needed) {
      const joined = Buffer.concat(chunks);
      const size = joined.readInt32BE(0);
      if (size < 0 || size > FRAME_BYTES_MAX) {
        throw new ZooKeeperError('malformed', `a response declares an invalid length of ${size} bytes`, {
          hint: 'Check that the address points to a ZooKeeper client port.',
        });
      }
      needed = 4 + size;
      chunks = [joined];
      if (held < needed) break;
      yield joined.subarray(4, needed);
      chunks = [joined.subarray(needed)];
      held -= needed;
      needed = 4;
    }
  }
}

function malformed(why: string): ZooKeeperError {
  return new ZooKeeperError('malformed', `cannot parse a ZooKeeper response: ${why}`);
}
