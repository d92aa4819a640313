import * as z from 'zod';
import { jsonOf, readBody } from '../../base/body.ts';
import { describeError } from '../../base/errors.ts';
import { type Clock, type HttpTransport, HttpTransportError } from '../../base/ports.ts';
import { responseExcerpt } from '../../base/printable-text.ts';
import { TICKET_HEADER } from '../../protocol/recovery/ticket.ts';
import { BUCKET_CAPABILITIES } from '../../protocol/stores/capabilities.ts';
import type { InitialSnapshot } from '../recovery/build-ports.ts';
import { boundedStream } from './bounded-store.ts';
import { GATEWAY_PATH, type GatewayCall, type GatewayFile, unframed } from './gateway-wire.ts';
import { type ArchiveStore, ArchiveStoreError, PAGE_KEYS_MAX } from './store-port.ts';

export interface GatewayOptions {
  readonly transport: HttpTransport;
  readonly clock: Clock;
  readonly access: { readonly schedulerUrl: string; readonly ticket: string };
}
type Target = GatewayOptions & { readonly file: GatewayFile };

/** A request fails if the scheduler sends nothing for this long. */
const STALL_MS = 60_000;
const ANSWER_BYTES_MAX = 1024 * 1024;

const sizeSchema = z.number().nullable();
const listedSchema = z.object({
  key: z.string(),
  sizeBytes: z.number().optional(),
  storedAtMs: z.number().optional(),
});
const pageSchema = z.array(listedSchema);
const descriptionSchema = z.object({ kind: z.enum(['file', 'archive']), sizeBytes: sizeSchema });

/** Returns a read-only store that reads the cluster's archive through the scheduler. */
export function gatewayArchive(options: GatewayOptions): ArchiveStore {
  return storeOf({ ...options, file: 'archive' });
}

/** Opens the data of `--initial-snapshot` through the scheduler. Rejects with an {@link ArchiveStoreError}. */
export async function openGatewaySnapshot(
  options: GatewayOptions,
  signal: AbortSignal,
): Promise<InitialSnapshot> {
  const target: Target = { ...options, file: 'initial-snapshot' };
  const { kind, sizeBytes } = await ask(target, { kind: 'describe' }, descriptionSchema, signal);
  if (kind === 'archive') return { kind, store: storeOf(target) };
  return { kind, sizeBytes, bytes: stream(target, { kind: 'download' }, signal) };
}

function storeOf(target: Target): ArchiveStore {
  const place = target.file === 'archive' ? 'the archive' : 'the archive at --initial-snapshot';
  const refuse = (): Promise<never> =>
    Promise.reject(new ArchiveStoreError('denied', `a member cannot change ${place}`));
  return {
    place,
    // A member does not know what is behind the gateway, and each call crosses the network.
    capabilities: BUCKET_CAPABILITIES,
    put: refuse,
    remove: refuse,
    growing: null,
    read: (key, { range = null, signal }) => stream(target, { kind: 'read', key, range }, signal),
    head: async (key, signal) => {
      const sizeBytes = await ask(target, { kind: 'head', key }, sizeSchema, signal);
      return sizeBytes === null ? null : { key, sizeBytes };
    },
    async *list(prefix, options) {
      let after = options.after ?? null;
      for (let count = options.expected ?? PAGE_KEYS_MAX; ; count = PAGE_KEYS_MAX) {
        const page = await ask(target, { kind: 'list', prefix, after, count }, pageSchema, options.signal);
        yield* page;
        if (page.length < count) return;
        after = page.at(-1)?.key ?? null;
      }
    },
  };
}

async function ask<T>(
  target: Target,
  call: GatewayCall,
  schema: z.ZodType<T>,
  signal: AbortSignal,
): Promise<T> {
  const { text } = await readBody(stream(target, call, signal), ANSWER_BYTES_MAX);
  const parsed = schema.safeParse(jsonOf(text));
  if (parsed.success) return parsed.data;
  throw new ArchiveStoreError('unavailable', `the scheduler’s response is invalid: ${responseExcerpt(text)}`);
}

function stream(target: Target, call: GatewayCall, signal: AbortSignal): AsyncIterable<Uint8Array> {
  const limit = { place: target.access.schedulerUrl, clock: target.clock, callMsMax: STALL_MS };
  return boundedStream(limit, signal, (within) => send(target, call, within));
}

async function* send(
  { transport, access: { schedulerUrl, ticket }, file }: Target,
  call: GatewayCall,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, void, undefined> {
  const url = `${schedulerUrl}${GATEWAY_PATH}?file=${file}&call=${encodeURIComponent(JSON.stringify(call))}`;
  try {
    const headers = { [TICKET_HEADER]: ticket };
    const { status, body } = await transport.request({ method: 'GET', url, headers, signal });
    if (status === 200) return yield* unframed(body);
    const why = responseExcerpt((await readBody(body, ANSWER_BYTES_MAX)).text);
    throw new ArchiveStoreError('unavailable', `${schedulerUrl} responded with status ${status}: ${why}`);
  } catch (error) {
    if (!(error instanceof HttpTransportError)) throw error;
    const advice = error.code === 'connect-failed' ? '; check the scheduler’s --listen and --hostname' : '';
    const why = describeError(error).replace(url, schedulerUrl);
    throw new ArchiveStoreError('unavailable', `cannot read from the scheduler: ${why}${advice}`);
  }
}
