import { isDeepStrictEqual } from 'node:util';
import { assert } from '../../src/base/assert.ts';
import { type HttpTransport, HttpTransportError } from '../../src/base/ports.ts';
import type { MesosError } from '../../src/mesos/errors.ts';
import { createFixedMasterSource } from '../../src/mesos/master-source.ts';
import { type ConnectionEvent, SchedulerConnection } from '../../src/mesos/scheduler-connection.ts';
import type { FrameworkInfo } from '../../src/mesos/wire.ts';
import { createRecordedLog, type RecordedLog, type ServedStream } from '../mesos/network.ts';
import { createMemoryTransport, type MemoryRequest, type MemoryResponse } from '../sim/memory-transport.ts';
import { createVirtualClock, type VirtualClock } from '../sim/virtual-clock.ts';
import { createLearnedIds, type LearnedIds } from './learned-ids.ts';
import { createSymbols, normalise, type Symbols } from './normalise.ts';
import { isObject, type Json, type JsonObject, type TraceEntry } from './trace.ts';

/** A simulated network of masters that serve recorded responses, and the clients connected to those masters. */
export interface Replay {
  readonly clock: VirtualClock;
  readonly transport: HttpTransport;
  /** Requests that are waiting for a response. */
  readonly arrived: Arrived[];
  /** Origins of masters that have failed. */
  readonly dead: Set<string>;
  /** The URLs of refused connection attempts. */
  readonly refused: string[];
  readonly clients: Map<string, Client>;
  /** The masters in this recording, in the order they became leader. */
  readonly masters: readonly string[];
  readonly ids: LearnedIds;
  readonly tables: { readonly observed: Symbols; readonly played: Symbols; readonly recorded: Symbols };
}

export interface Arrived {
  readonly request: MemoryRequest;
  readonly answer: (response: MemoryResponse) => void;
}

export interface Client {
  readonly connection: SchedulerConnection;
  readonly events: ConnectionEvent[];
  readonly log: RecordedLog;
  readonly end: () => { readonly error: unknown } | null;
  readonly stop: () => void;
  stream: ServedStream | null;
  origin: string;
  /** The client's stream ID in the replay and in the original recording. */
  streamId: { readonly played: string; readonly recorded: string };
  /** The error code that `run` is expected to fail with, or `null` if it should keep running. */
  endsIn: MesosError['code'] | null;
  /** Whether the client has lost its stream and is expected to reconnect on its own. */
  lost: boolean;
}

export function createReplay(recorded: readonly TraceEntry[]): Replay {
  const clock = createVirtualClock();
  const arrived: Arrived[] = [];
  const dead = new Set<string>();
  const refused: string[] = [];
  const transport = createMemoryTransport((request) => {
    if (dead.has(new URL(request.url).origin)) {
      refused.push(request.url);
      throw new HttpTransportError('connect-failed', 'no connection');
    }
    return new Promise((answer) => arrived.push({ request, answer }));
  });
  return {
    clock,
    transport,
    arrived,
    dead,
    refused,
    clients: new Map(),
    masters: mastersOf(recorded),
    ids: createLearnedIds(),
    tables: { observed: createSymbols(), played: createSymbols(), recorded: createSymbols() },
  };
}

/** Starts a client with the recorded SUBSCRIBE call. Uses the master `only` if set, or else all recorded masters. */
export function startClient(
  replay: Replay,
  subscribe: JsonObject,
  only: string | null = null,
  signal?: AbortSignal,
): Client {
  const { framework_id, subscribe: inner } = replay.ids.resolve(subscribe) as unknown as {
    framework_id?: { value: string };
    subscribe: { framework_info: FrameworkInfo; suppressed_roles?: readonly string[] };
  };
  const events: ConnectionEvent[] = [];
  const log = createRecordedLog();
  const controller = new AbortController();
  signal?.addEventListener('abort', () => controller.abort());
  const connection = new SchedulerConnection({
    transport: replay.transport,
    clock: replay.clock,
    random: { next: () => 0.5 },
    log,
    masters: createFixedMasterSource(only ?? replay.masters.join(',')),
    frameworkInfo: () => inner.framework_info,
    frameworkId: framework_id?.value ?? null,
    suppressedRoles: () => inner.suppressed_roles ?? [],
    onEvent: (event) => events.push(event),
  });
  let end: { readonly error: unknown } | null = null;
  void connection.run(controller.signal).then(
    () => {
      end = { error: null };
    },
    (error: unknown) => {
      end = { error };
    },
  );
  return {
    connection,
    events,
    log,
    end: () => end,
    stop: () => controller.abort(),
    stream: null,
    origin: '',
    streamId: { played: '', recorded: '' },
    endsIn: null,
    lost: false,
  };
}

/** Waits for the next request. Advances the clock only if necessary, for example during a retry delay. */
export async function nextRequest(replay: Replay): Promise<Arrived> {
  await replay.clock.runUntil(() => replay.arrived.length > 0, 30_000);
  const [first, ...more] = replay.arrived.splice(0);
  assert(first !== undefined && more.length === 0, 'expected exactly one pending request');
  return first;
}

export async function settled<T>(replay: Replay, promise: Promise<T>): Promise<T> {
  let done = false;
  void promise.finally(() => {
    done = true;
  });
  await replay.clock.runUntil(() => done, 30_000);
  return await promise;
}

export function clientOf(replay: Replay, scheduler: string): Client {
  const client = replay.clients.get(scheduler);
  assert(client !== undefined, `the scheduler ${scheduler} must have subscribed`);
  return client;
}

/**
 * Compares an observed value with a trace. Requests are compared with `played`, and reported events with `recorded`.
 * IDs are replaced by symbols, and timestamps are ignored.
 */
export function check(
  replay: Replay,
  against: 'played' | 'recorded',
  values: { readonly observed: Json; readonly played: Json; readonly recorded: Json },
): void {
  // Normalise all three values to keep the three symbol tables in sync.
  const observed = normalise(values.observed, replay.tables.observed);
  const played = normalise(values.played, replay.tables.played);
  const recorded = normalise(values.recorded, replay.tables.recorded);
  const difference = differenceOf(observed, against === 'played' ? played : recorded, '');
  if (difference !== null) throw new Error(difference);
}

export function expectEqual(observed: unknown, expected: unknown, what: string): void {
  if (isDeepStrictEqual(observed, expected)) return;
  throw new Error(`${what}: ${JSON.stringify(observed)}, expected ${JSON.stringify(expected)}`);
}

/** Describes the first difference between two values. */
function differenceOf(observed: Json | undefined, expected: Json | undefined, path: string): string | null {
  if (isDeepStrictEqual(observed, expected)) return null;
  const keys =
    isObject(observed) && isObject(expected)
      ? new Set([...Object.keys(observed), ...Object.keys(expected)])
      : Array.isArray(observed) && Array.isArray(expected)
        ? Array.from({ length: Math.max(observed.length, expected.length) }, (_, index) => String(index))
        : [];
  for (const key of keys) {
    const difference = differenceOf(
      (observed as JsonObject)[key],
      (expected as JsonObject)[key],
      `${path}.${key}`,
    );
    if (difference !== null) return difference;
  }
  return `${path === '' ? 'the value' : path} is ${JSON.stringify(observed)}, expected ${JSON.stringify(expected)}`;
}

/** Returns the origins of the recorded masters, in the order they became leader. */
function mastersOf(recorded: readonly TraceEntry[]): readonly string[] {
  const origins = recorded.flatMap((entry) => {
    if (entry.kind !== 'event' || entry.event['type'] !== 'SUBSCRIBED') return [];
    const { master_info } = entry.event['subscribed'] as unknown as {
      master_info: { address: { ip: string; port: number } };
    };
    return [`http://${master_info.address.ip}:${master_info.address.port}`];
  });
  return [...new Set(origins)];
}
