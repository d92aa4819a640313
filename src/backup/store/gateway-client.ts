import * as z from 'zod';
import { jsonOf, readBody } from '../../base/body.ts';
import { describeError } from '../../base/errors.ts';
import { type Clock, type HttpTransport, HttpTransportError } from '../../base/ports.ts';
import { responseExcerpt } from '../../base/printable-text.ts';
import { TICKET_HEADER } from '../../protocol/recovery/ticket.ts';
import { BUCKET_CAPABILITIES } from '../../protocol/stores/capabilities.ts';
import type { InitialSnapshot } from '../recovery/build-ports.ts';
import { boundedStream } from './bounded-store.ts';
import { GATEWAY_PATH, type GatewayCall, type GatewayFile, gatewayQuery, unframed } from './gateway-wire.ts';
import {
  type ArchiveStore,
  ArchiveStoreError,
  type ListedObject,
  type ListOptions,
  PAGE_KEYS_MAX,
} from './store-port.ts';

export interface GatewayOptions {
  readonly transport: HttpTransport;
  readonly clock: Clock;
  readonly access: { readonly schedulerUrl: string; readonly ticket: string };
}
type Target = GatewayOptions & { readonly file: GatewayFile };

/** Sends a call, and streams the payload of the response. */
export type CallGateway = (call: GatewayCall, signal: AbortSignal) => AsyncIterable<Uint8Array>;

/** A request fails if the scheduler sends nothing for this long. */
export const STALL_MS = 60_000;
const ANSWER_BYTES_MAX = 1024 * 1024;

const sizeSchema = z.number().nullable();
const listedSchema = z.object({
  key: z.string(),
  sizeBytes: z.number().optional(),
  storedAtMs: z.number().optional(),
  unreadable: z.string().optional(),
});
const pageSchema = z.array(listedSchema);
const descriptionSchema = z.object({ kind: z.enum(['file', 'archive']), sizeBytes: sizeSchema });

/** Returns a read-only store that reads the cluster's archive through the scheduler. */
export function gatewayArchive(options: GatewayOptions): ArchiveStore {
  return gatewayStore('the archive', withTicket({ ...options, file: 'archive' }));
}

/** Opens the data of `--initial-snapshot` through the scheduler. Rejects with an {@link ArchiveStoreError}. */
export async function openGatewaySnapshot(
  options: GatewayOptions,
  signal: AbortSignal,
): Promise<InitialSnapshot> {
  const stream = withTicket({ ...options, file: 'initial-snapshot' });
  const { kind, sizeBytes } = await ask(stream, { kind: 'describe' }, descriptionSchema, signal);
  if (kind === 'archive') return { kind, store: gatewayStore('the archive at --initial-snapshot', stream) };
  return { kind, sizeBytes, bytes: stream({ kind: 'download' }, signal) };
}

export function gatewayStore(place: string, stream: CallGateway): ArchiveStore {
  const refuse = (): Promise<never> =>
    Promise.reject(new ArchiveStoreError('denied', `${place} cannot be changed through the scheduler`));
  return {
    place,
    // A reader does not know what is behind the gateway, and each call crosses the network.
    capabilities: BUCKET_CAPABILITIES,
    put: refuse,
    remove: refuse,
    growing: null,
    read: (key, { range = null, signal }) => stream({ kind: 'read', key, range }, signal),
    head: async (key, signal) => {
      const sizeBytes = await ask(stream, { kind: 'head', key }, sizeSchema, signal);
      return sizeBytes === null ? null : { key, sizeBytes };
    },
    async *list(prefix, options) {
      let after = options.after ?? null;
      for (let count = options.expected ?? PAGE_KEYS_MAX; ; count = PAGE_KEYS_MAX) {
        const page = await ask(stream, { kind: 'list', prefix, after, count }, pageSchema, options.signal);
        for (const object of page) yield asListed(object, options);

        if (page.length < count) return;
        after = page.at(-1)?.key ?? null;
      }
    },
  };
}

function asListed(
  { unreadable: why, ...object }: z.infer<typeof listedSchema>,
  { marksUnreadable }: ListOptions,
): ListedObject {
  if (why === undefined) return object;

  const unreadable = new ArchiveStoreError('denied', why);
  if (marksUnreadable !== true) throw unreadable;
  return { ...object, unreadable };
}

async function ask<T>(
  stream: CallGateway,
  call: GatewayCall,
  schema: z.ZodType<T>,
  signal: AbortSignal,
): Promise<T> {
  const { text } = await readBody(stream(call, signal), ANSWER_BYTES_MAX);
  const parsed = schema.safeParse(jsonOf(text));
  if (parsed.success) return parsed.data;
  throw new ArchiveStoreError('unavailable', `the scheduler’s response is invalid: ${responseExcerpt(text)}`);
}

function withTicket(target: Target): CallGateway {
  const limit = { place: target.access.schedulerUrl, clock: target.clock, callMsMax: STALL_MS };
  return (call, signal) => boundedStream(limit, signal, (within) => send(target, call, within));
}

async function* send(
  { transport, access: { schedulerUrl, ticket }, file }: Target,
  call: GatewayCall,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, void, undefined> {
  const url = `${schedulerUrl}${GATEWAY_PATH}${gatewayQuery(file, call)}`;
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
