import { MesosError } from './errors.ts';

/** Maximum record size. A master with 10,000 agents sends about 30 MB of offers in one record. */
export const RECORD_BYTES_MAX = 64 * 1024 * 1024;

/** Maximum number of digits in a record's length prefix, including leading zeros. */
const LENGTH_DIGITS_MAX = 20;
/** Initial size of a record's buffer, which grows as more data arrives. */
const RESERVE_BYTES_MIN = 64 * 1024;

const NEWLINE = 0x0a;
const ZERO = 0x30;
const NINE = 0x39;

/**
 * Splits a RecordIO stream into records. Each record consists of a decimal length, a newline, and that many bytes.
 * Chunks need not align with records. Memory use depends on the bytes received, not on the declared length.
 */
export interface RecordDecoder<T> {
  /**
   * Calls `onRecord`, in order, for each record that ends in `chunk`. A record may share memory with `chunk`. Errors
   * from the sink are propagated. After an error, all later calls throw the same error.
   * @throws MesosError `malformed-record` at the first invalid byte, or `record-too-large`
   */
  push(chunk: Uint8Array, onRecord: (record: T) => void): void;
  /** Signals the end of the stream. @throws MesosError `malformed-record` if the last record is incomplete */
  end(): void;
  /** The number of bytes received for the current record, including its length prefix, or 0 between records. */
  readonly pendingBytes: number;
}

/** Consumes a single record chunk by chunk. */
export interface RecordSink<T> {
  /**
   * Consumes the next chunk of the record and passes any decoded values to `emit`. One record may yield several values.
   * @throws MesosError if the record is invalid
   */
  take(part: Uint8Array, emit: (value: T) => void): void;
}

/** @param openSink creates the sink for a record once the record's length is known */
export function createRecordDecoder<T>(openSink: (lengthBytes: number) => RecordSink<T>): RecordDecoder<T> {
  let digits = '';
  let record: PartialRecord<T> | null = null;
  let failure: MesosError | null = null;

  const readLength = (chunk: Uint8Array, from: number): number => {
    for (let at = from; at < chunk.length; at += 1) {
      const byte = chunk[at] ?? 0;
      if (byte === NEWLINE && digits !== '') {
        const lengthBytes = checkedLength(digits);
        record = { lengthBytes, filledBytes: 0, sink: openSink(lengthBytes) };
        digits = '';
        return at + 1;
      }
      if (byte < ZERO || byte > NINE || digits.length === LENGTH_DIGITS_MAX) {
        throw notALength(digits, chunk.subarray(at));
      }
      digits += String.fromCharCode(byte);
    }
    return chunk.length;
  };

  return {
    get pendingBytes() {
      return digits.length + (record === null ? 0 : `${record.lengthBytes}\n`.length + record.filledBytes);
    },
    push(chunk, onRecord) {
      if (failure !== null) throw failure;
      let at = 0;
      try {
        while (at < chunk.length || record?.filledBytes === record?.lengthBytes) {
          if (record === null) {
            if (at === chunk.length) break;
            at = readLength(chunk, at);
            continue;
          }
          const part = chunk.subarray(at, at + record.lengthBytes - record.filledBytes);
          at += part.length;
          record.filledBytes += part.length;
          const { sink, filledBytes, lengthBytes } = record;
          if (filledBytes === lengthBytes) record = null;
          sink.take(part, onRecord);
        }
      } catch (error) {
        failure = error as MesosError;
        throw error;
      }
    },
    end() {
      if (failure !== null) throw failure;
      if (record === null && digits === '') return;
      const received =
        record === null ? `its length line "${digits}"` : `${record.filledBytes} bytes of its content`;
      throw new MesosError(
        'malformed-record',
        `the stream ended in the middle of a record, after ${received}`,
      );
    },
  };
}

export function encodeRecord(record: Uint8Array | string): Uint8Array {
  const body = typeof record === 'string' ? new TextEncoder().encode(record) : record;
  const head = new TextEncoder().encode(`${body.length}\n`);
  const encoded = new Uint8Array(head.length + body.length);
  encoded.set(head);
  encoded.set(body, head.length);
  return encoded;
}

interface PartialRecord<T> {
  readonly lengthBytes: number;
  filledBytes: number;
  readonly sink: RecordSink<T>;
}

/** Buffers a record and emits it once it is complete. */
export function createBytesSink(lengthBytes: number): RecordSink<Uint8Array> {
  let buffer = new Uint8Array(0);
  let filledBytes = 0;
  return {
    take(part, emit) {
      if (filledBytes === 0 && part.length === lengthBytes) {
        emit(part);
        return;
      }
      const neededBytes = filledBytes + part.length;
      if (neededBytes > buffer.length) {
        const grown = new Uint8Array(
          Math.min(lengthBytes, Math.max(neededBytes, buffer.length * 2, RESERVE_BYTES_MIN)),
        );
        grown.set(buffer.subarray(0, filledBytes));
        buffer = grown;
      }
      buffer.set(part, filledBytes);
      filledBytes = neededBytes;
      if (filledBytes === lengthBytes) emit(buffer);
    },
  };
}

function checkedLength(digits: string): number {
  const lengthBytes = Number(digits);
  if (lengthBytes <= RECORD_BYTES_MAX) return lengthBytes;
  throw new MesosError(
    'record-too-large',
    `a RecordIO record from Mesos declares a length of ${digits} bytes, but the maximum is ${RECORD_BYTES_MAX}`,
  );
}

function notALength(digits: string, rest: Uint8Array): MesosError {
  const text = new TextDecoder().decode(rest.subarray(0, 40));
  return new MesosError(
    'malformed-record',
    `expected a decimal length and a newline at the start of a RecordIO record, but got ${JSON.stringify(digits + text)}`,
  );
}
