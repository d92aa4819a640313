import { once } from 'node:events';
import { type ClientHttp2Session, connect, type SecureClientSessionOptions } from 'node:http2';
import { finished } from 'node:stream/promises';
import type { Seat } from '../../../src/protocol/record/seat.ts';
import { PHASE_MS_MAX, type Trial } from '../../production/trial.ts';
import { clock, runUntilStopped, until } from '../../wait.ts';

export const WATCHERS = 2_000;

/** Clients that each watch one key on a connection of their own, and connect again as soon as the watch ends. */
export interface Watchers {
  /** How many established watches have ended. */
  ended(): number;
  /** From the first such end until the last watch was established, in seconds. */
  backAfterSeconds(): number;
  awaitAll(): Promise<void>;
  /** Writes the key, and waits until every watcher has the event. */
  awaitWrite(): Promise<void>;
  close(): Promise<void>;
}

/** gRPC messages: a watch of the key `a`, and a put of it. */
const WATCH = Buffer.of(0, 0, 0, 0, 5, 0x0a, 3, 0x0a, 1, 0x61);
const PUT = Buffer.of(0, 0, 0, 0, 3, 0x0a, 1, 0x61);
const RETRY_MS = 100;

const call = (session: ClientHttp2Session, method: string) =>
  session.request({
    ':method': 'POST',
    ':path': `/etcdserverpb.${method}`,
    'content-type': 'application/grpc',
    te: 'trailers',
  });

/** @param urls a watcher that fails goes on to the next one */
export function startWatchers(
  urls: readonly string[],
  count: number,
  tls: SecureClientSessionOptions = {},
): Watchers {
  const watching = new Map<ClientHttp2Session, { hasEvent: boolean }>();
  const sessions = new Set<ClientHttp2Session>();
  const seen = { ended: 0, firstEndMs: Number.POSITIVE_INFINITY, lastStartMs: 0 };
  const watch = async (first: number, signal: AbortSignal): Promise<void> => {
    for (let at = first; !signal.aborted; at += 1) {
      const session = connect(urls[at % urls.length] ?? '', tls).on('error', () => undefined);
      sessions.add(session);
      const stream = call(session, 'Watch/Watch').on('error', () => undefined);
      stream.on('data', () => {
        if (!watching.has(session)) seen.lastStartMs = clock.monotonicMs();
        watching.set(session, { hasEvent: watching.has(session) });
      });
      stream.write(WATCH);
      await finished(stream, { writable: false }).catch(() => undefined);
      sessions.delete(session);
      session.destroy();
      if (watching.delete(session)) {
        seen.ended += 1;
        seen.firstEndMs = Math.min(seen.firstEndMs, clock.monotonicMs());
      } else if (!signal.aborted) await clock.sleep(RETRY_MS);
    }
  };
  const close = runUntilStopped(async (signal) => {
    signal.addEventListener('abort', () => sessions.forEach((session) => void session.destroy()));
    await Promise.all(Array.from({ length: count }, (_, at) => watch(at, signal)));
  });
  return {
    close,
    ended: () => seen.ended,
    backAfterSeconds: () => (seen.lastStartMs - seen.firstEndMs) / 1000,
    awaitAll: async () => void (await until('every watch', PHASE_MS_MAX, () => watching.size === count)),
    awaitWrite: async () => {
      for (const session of [...watching.keys()].slice(0, 1))
        await once(call(session, 'KV/Put').end(PUT).resume(), 'close');
      const informed = (): number => [...watching.values()].filter(({ hasEvent }) => hasEvent).length;
      await until('the event at every watcher', PHASE_MS_MAX, () => informed() === count);
    },
  };
}

export async function restartUnderWatchers(
  trial: Trial,
  { id, slot, task }: Seat,
  watchers: Watchers,
): Promise<void> {
  await trial.command('pod', 'restart', slot);
  await trial.settled('the restart', ({ seats }) =>
    seats.some((seat) => seat.id === id && seat.task !== task),
  );
  await watchers.awaitAll();
}
