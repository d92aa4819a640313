import { MesosError } from './errors.ts';
import { type OffersEvent, parseEvent, parseJson, readOffer, withOffers } from './parse-event.ts';
import { createBytesSink, type RecordSink } from './record-io.ts';
import type { Offer, SchedulerEvent, UnreadableOffer } from './wire.ts';

/**
 * Parses a RecordIO record into events. In a large cluster, the master sends all offers in a single record of tens of
 * megabytes. Such a record is emitted as several OFFERS events while it is still arriving. This lets the scheduler
 * respond sooner and avoids holding the entire record in memory.
 *
 * All other records, including OFFERS records with an unusual field order, are buffered and parsed in one go.
 */
export function createEventSink(lengthBytes: number): RecordSink<SchedulerEvent> {
  return lengthBytes < PIECEMEAL_BYTES_MIN
    ? createEventParser(lengthBytes)
    : createPiecemealSink(lengthBytes);
}

/** RecordIO records smaller than this are buffered and parsed whole instead of incrementally. */
export const PIECEMEAL_BYTES_MIN = 256 * 1024;
/** The first bytes of an OFFERS event, without white space. */
const HEAD = '{"type":"OFFERS","offers":{"offers":[';
/** How many bytes of an event are searched for {@link HEAD}. The limit leaves room for extra white space. */
const HEAD_BYTES_MAX = 256;
const OFFER_BYTES_MAX = 8 * 1024 * 1024;
/** How many bytes of offers are collected before they are emitted as one OFFERS event. */
const BATCH_BYTES = 1024 * 1024;

const EMPTY = new Uint8Array(0);
const QUOTE = 0x22;
const COMMA = 0x2c;
const BACKSLASH = 0x5c;
const OPEN_LIST = 0x5b;
const CLOSE_LIST = 0x5d;
const OPEN_OBJECT = 0x7b;
const CLOSE_OBJECT = 0x7d;

function createEventParser(lengthBytes: number): RecordSink<SchedulerEvent> {
  const bytes = createBytesSink(lengthBytes);
  return {
    take: (part, emit) => bytes.take(part, (record) => emit(parseEvent(record))),
  };
}

function createPiecemealSink(lengthBytes: number): RecordSink<SchedulerEvent> {
  let head = new Uint8Array(0);
  let next: RecordSink<SchedulerEvent> | null = null;
  return {
    take(part, emit) {
      if (next !== null) {
        next.take(part, emit);
        return;
      }
      const received = joined(head, part);
      const list = received.subarray(0, HEAD_BYTES_MAX).indexOf(OPEN_LIST);
      if (list === -1 && received.length < HEAD_BYTES_MAX) {
        head = received;
        return;
      }
      const shell = received.subarray(0, list + 1);
      next = isHead(shell) ? createOffersSink(lengthBytes, shell) : createEventParser(lengthBytes);
      head = new Uint8Array(0);
      next.take(received, emit);
    },
  };
}

function isHead(bytes: Uint8Array): boolean {
  return new TextDecoder().decode(bytes).replace(/\s/g, '') === HEAD;
}

/**
 * Parses the offers of an OFFERS event one at a time. The event's other fields are parsed once all bytes have arrived.
 * @param shell the start of the event's JSON, up to the opening bracket of the offer list
 */
function createOffersSink(lengthBytes: number, shell: Uint8Array): RecordSink<SchedulerEvent> {
  let offers: (Offer | UnreadableOffer)[] = [];
  let batchBytes = 0;
  const scan = createScan();
  let filledBytes = 0;
  /** Buffers a partially received offer, or the bytes that follow the offer list. */
  let rest: Uint8Array = EMPTY;
  let isAfterList = false;

  /** For speed, an offer is copied only if it spans several chunks. */
  const takeOffers = (part: Uint8Array): void => {
    const open = scan.over(part, {
      offer: (from, to) => {
        const bytes = from < 0 ? joined(rest, part.subarray(0, to)) : part.subarray(from, to);
        offers.push(readOffer(parseJson(bytes)));
        batchBytes += bytes.length;
        rest = EMPTY;
      },
      end: (at) => {
        isAfterList = true;
        rest = part.slice(at);
      },
    });
    if (isAfterList || open === null) return;
    rest = open < 0 ? joined(rest, part) : part.slice(open);
    if (rest.length > OFFER_BYTES_MAX) {
      throw new MesosError(
        'malformed-record',
        `received an OFFERS event in which one offer exceeds the limit of ${OFFER_BYTES_MAX} bytes`,
      );
    }
  };

  /** Emits the buffered offers as one batch. Fields other than the offers are included only in the last batch. */
  const emitBatch = (emit: (event: SchedulerEvent) => void, event: OffersEvent): void => {
    emit(withOffers(event, offers));
    offers = [];
    batchBytes = 0;
  };

  return {
    take(part, emit) {
      const fresh = filledBytes === 0 ? part.subarray(shell.length) : part;
      filledBytes += part.length;
      if (isAfterList) rest = joined(rest, fresh);
      else takeOffers(fresh);
      if (filledBytes === lengthBytes) {
        const event = parseEvent(joined(shell, rest));
        if (event.type !== 'OFFERS')
          throw new Error('expected the rest of the record to parse as an OFFERS event');
        emitBatch(emit, event);
      } else if (batchBytes >= BATCH_BYTES) {
        emitBatch(emit, { type: 'OFFERS', offers: { offers: [] } });
      }
    },
  };
}

interface Found {
  /** Called with the offsets of each complete offer. `from` is negative if the offer started in an earlier chunk. */
  offer(from: number, to: number): void;
  /** Called with the position of the bracket that closes the offer list. */
  end(at: number): void;
}

/** Finds the object boundaries in a JSON array that arrives in chunks. */
function createScan(): {
  /** Scans one chunk. Returns the start offset of an offer that is incomplete at the end of the chunk, or `null`. */
  over(part: Uint8Array, found: Found): number | null;
} {
  let depth = 0;
  let start = 0;
  let inString = false;
  let escaped = false;
  return {
    over(part, found) {
      for (let at = 0; at < part.length; at += 1) {
        const byte = part[at];
        if (inString) {
          if (escaped) escaped = false;
          else if (byte === BACKSLASH) escaped = true;
          else if (byte === QUOTE) inString = false;
        } else if (byte === QUOTE) inString = true;
        else if (byte === OPEN_OBJECT) {
          if (depth === 0) start = at;
          depth += 1;
        } else if (byte === CLOSE_OBJECT) {
          depth -= 1;
          if (depth === 0) found.offer(start, at + 1);
        }
        if (depth > 0 || inString) continue;
        if (byte === CLOSE_LIST) {
          found.end(at);
          return null;
        }
        if (depth < 0 || !isBetweenOffers(byte)) throw notOffers(part.subarray(at, at + 40));
      }
      const open = depth > 0 ? start : null;
      start -= part.length;
      return open;
    },
  };
}

/** Whether the byte is a comma, white space, or the closing brace of the previous offer. */
function isBetweenOffers(byte: number | undefined): boolean {
  return (
    byte === COMMA ||
    byte === CLOSE_OBJECT ||
    byte === 0x20 ||
    (byte !== undefined && byte >= 0x09 && byte <= 0x0d)
  );
}

function notOffers(bytes: Uint8Array): MesosError {
  const text = JSON.stringify(new TextDecoder().decode(bytes));
  return new MesosError('malformed-record', `an OFFERS event contains ${text} instead of an offer`);
}

function joined(first: Uint8Array, second: Uint8Array): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(first.length + second.length);
  bytes.set(first);
  bytes.set(second, first.length);
  return bytes;
}
