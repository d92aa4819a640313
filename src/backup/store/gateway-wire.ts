import * as z from 'zod';
import { jsonOf } from '../../base/body.ts';
import { describeError } from '../../base/errors.ts';
import { ArchiveError } from '../errors.ts';
import { ArchiveStoreError, isKey, PAGE_KEYS_MAX } from './store-port.ts';

/*
 * Members have no credentials for the archive, and an operator may have none, so they read it through a gateway in the
 * scheduler. A response is a series of frames: kind (u8), payload length (u32, little-endian), payload. The last frame
 * reports success or an error, so that a reader can tell a damaged object from a broken connection. The reader may skip
 * an object only if it is damaged.
 */

/** For a member with a ticket. */
export const GATEWAY_PATH = '/v1/recovery-source';
/** For a command with a token. Its `file` is a backup location: `archive` or `copy`. */
export const OBJECTS_PATH = '/v1/backup/objects';

const key = z.string().refine(isKey);
const byteCount = z.number().int().min(0);

export const gatewayFileSchema = z.enum(['archive', 'initial-snapshot']);
export type GatewayFile = z.infer<typeof gatewayFileSchema>;

/** The JSON in the query parameter `call`. `download` reads a snapshot. `head`, `read` and `list` read an archive. */
const gatewayCallSchema = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('describe') }),
  z.object({ kind: z.literal('download') }),
  z.object({ kind: z.literal('head'), key }),
  z.object({
    kind: z.literal('read'),
    key,
    range: z.object({ offset: byteCount, length: byteCount }).nullable(),
  }),
  z.object({
    kind: z.literal('list'),
    prefix: z.string().refine((prefix) => isKey(`${prefix}a`)),
    after: z.string().nullable(),
    /** Asks for this many objects. */
    count: z.number().int().min(1).max(PAGE_KEYS_MAX),
  }),
]);
export type GatewayCall = z.infer<typeof gatewayCallSchema>;
export type StoreCall = Extract<GatewayCall, { kind: 'head' | 'read' | 'list' }>;

export function gatewayQuery(file: string, call: GatewayCall): string {
  return `?file=${file}&call=${encodeURIComponent(JSON.stringify(call))}`;
}

/** Returns `undefined` unless the query has a valid call. */
export function callInQuery(query: URLSearchParams): GatewayCall | undefined {
  return gatewayCallSchema.safeParse(jsonOf(query.get('call') ?? '')).data;
}

export const FRAMES_HEADERS = { 'content-type': 'application/octet-stream', 'cache-control': 'no-store' };

const FRAME = { data: 1, end: 2, error: 3 } as const;
const HEADER_BYTES = 5;
const ERROR_BYTES_MAX = 64 * 1024;

/** Errors about the stored data keep their code. All other errors are reported as `unavailable`. */
const errorSchema = z.object({
  code: z
    .enum(['not-found', 'corrupt', 'unsupported', 'wrong-key', 'not-encrypted', 'unavailable'])
    .catch('unavailable'),
  message: z.string(),
});

/** Encodes `content` as frames. Never throws: if reading `content` fails, the error is sent as the last frame. */
export async function* framed(
  content: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void, undefined> {
  try {
    for await (const part of content) {
      yield headerOf(FRAME.data, part.length);
      yield part;
    }
    yield headerOf(FRAME.end, 0);
  } catch (error) {
    const code = error instanceof ArchiveError || error instanceof ArchiveStoreError ? error.code : null;
    const payload = Buffer.from(JSON.stringify({ code, message: describeError(error) }));
    yield Buffer.concat([headerOf(FRAME.error, payload.length), payload]);
  }
}

function headerOf(kind: number, length: number): Buffer {
  const header = Buffer.alloc(HEADER_BYTES, kind);
  header.writeUInt32LE(length, 1);
  return header;
}

/** The inverse of {@link framed}. */
export async function* unframed(
  body: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void, undefined> {
  let dataBytesLeft = 0;
  /** Collects a frame header, or the entire last frame, until all of its bytes have arrived. */
  let held = Buffer.alloc(0);
  for await (const chunk of body) {
    for (let rest = chunk; rest.length > 0; ) {
      const headerBytesLeft = Math.max(0, HEADER_BYTES - held.length);
      const piece = rest.subarray(0, dataBytesLeft || headerBytesLeft || rest.length);
      rest = rest.subarray(piece.length);
      if (dataBytesLeft > 0) {
        dataBytesLeft -= piece.length;
        yield piece;
        continue;
      }
      held = Buffer.concat([held, piece]);
      if (held.length === HEADER_BYTES && held[0] === FRAME.data) {
        [dataBytesLeft, held] = [held.readUInt32LE(1), Buffer.alloc(0)];
        if (dataBytesLeft === 0) yield held;
      }
    }
    if (held.length > ERROR_BYTES_MAX) break;
  }
  if (!held.equals(headerOf(FRAME.end, 0))) throw errorIn(held);
}

function errorIn(frame: Buffer): Error {
  const sent = errorSchema.safeParse(jsonOf(frame.subarray(HEADER_BYTES).toString())).data;
  if (sent === undefined)
    return new ArchiveStoreError('unavailable', 'the scheduler’s response is incomplete');
  const { code, message } = sent;
  return code === 'not-found' || code === 'unavailable'
    ? new ArchiveStoreError(code, message)
    : new ArchiveError(code, message);
}
