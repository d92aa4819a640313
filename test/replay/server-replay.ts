import { createLearnedIds } from './learned-ids.ts';
import { createSymbols, normalise } from './normalise.ts';
import type { ServerScript } from './server-scripts.ts';
import { createServerWorld, type ServerAnswer } from './server-world.ts';
import { isObject, type Json, type JsonObject, type TraceEntry, type TraceResponse } from './trace.ts';

/**
 * Sends the recorded scheduler and operator requests to the local Mesos at their recorded times. Compares every
 * response (status, headers and body), event and stream closure with the recording, in order. IDs are replaced by
 * symbols. The comparison ignores timestamps, the order of offers and agents in lists, and how offers are split across
 * consecutive OFFERS events.
 * Throws a {@link ReplayDifference} that identifies the first mismatched entry.
 */
export function replayServer(recorded: readonly TraceEntry[], options: ServerReplayOptions): void {
  const trace = joinOffers(recorded);
  const replay = createReplay(trace, options);
  for (const [index, entry] of trace.entries()) replay.take(entry, index);
  replay.finish();
}

export interface ServerReplayOptions {
  readonly script: ServerScript;
  /**
   * The times of the real master's periodic allocations. The local master allocates at exactly these times, and about
   * every 200 ms in between. See {@link batchAllocations}.
   */
  readonly allocationsMs: readonly number[];
}

export class ReplayDifference extends Error {
  override readonly name = 'ReplayDifference';
}

/**
 * Returns the times of the real master's periodic allocations. An OFFERS event counts as periodic if it does not
 * directly follow a subscription, a REVIVE call or an agent registration.
 */
export function batchAllocations(trace: readonly TraceEntry[], script: ServerScript): readonly number[] {
  const causes = trace.flatMap((entry) => {
    if (entry.kind === 'subscribe') return [entry.t];
    return entry.kind === 'call' && entry.call['type'] === 'REVIVE' ? [entry.t] : [];
  });
  for (const { t, what } of script.actions ?? [])
    if (what === 'resume' || what === 'start-empty') causes.push(t);
  return trace.flatMap((entry) => {
    if (entry.kind !== 'event' || entry.event['type'] !== 'OFFERS') return [];
    return causes.some((t) => Math.abs(entry.t - t) <= CAUSE_MS) ? [] : [entry.t];
  });
}

/** The maximum delay in the recordings between a trigger, such as REVIVE, and the resulting offers. */
const CAUSE_MS = 20;
/** A call is recorded when its response arrives, so it may have been sent up to this much earlier. */
const CALL_MS = 15;
/** The delay before a call takes effect. Mesos responds first, and then authorises and executes the call. */
const CALL_DELAY_MS = 2;
/** An event may arrive this much earlier than recorded, because the simulated master has no processing delay. */
const EARLY_MS = 60;
/** An event may arrive this much later than recorded, because recorded times are slightly imprecise. */
const LATE_MS = 5;
/** A scheduler may miss events that the master sends within this time before the scheduler disconnects. */
const UNREAD_MS = 10;
const ALLOCATION_INTERVAL_MS = 200;
/** Maximum time between two OFFERS events of the same allocation. */
const SAME_ALLOCATION_MS = 10;

interface Stream {
  readonly exchange: string;
  /** Received records that have not been compared yet. `null` marks the end of the stream. */
  readonly records: { readonly record: JsonObject | null; readonly atMs: number }[];
}

/** Merges the OFFERS events of one allocation, which the real master may split depending on thread timing. */
function joinOffers(trace: readonly TraceEntry[]): readonly TraceEntry[] {
  const joined: TraceEntry[] = [];
  for (const entry of trace) {
    const before = joined.at(-1);
    const isNext =
      before?.kind === 'event' &&
      entry.kind === 'event' &&
      before.scheduler === entry.scheduler &&
      entry.t - before.t <= SAME_ALLOCATION_MS;
    const both = isNext ? joinEvents(before.event, entry.event) : null;
    if (both === null || before === undefined) joined.push(entry);
    else joined[joined.length - 1] = { ...before, event: both } as TraceEntry;
  }
  return joined;
}

/** Merges two OFFERS events. Returns `null` if either event has a different type. */
function joinEvents(first: JsonObject, second: JsonObject): JsonObject | null {
  const [left, right] = [offersOf(first), offersOf(second)];
  if (left === null || right === null) return null;
  return { ...first, offers: { ...(first['offers'] as JsonObject), offers: [...left, ...right] } };
}

function offersOf(event: JsonObject): readonly Json[] | null {
  const inner = event['type'] === 'OFFERS' ? event['offers'] : undefined;
  const offers = isObject(inner) ? inner['offers'] : undefined;
  return Array.isArray(offers) ? (offers as readonly Json[]) : null;
}

function createReplay(trace: readonly TraceEntry[], { script, allocationsMs }: ServerReplayOptions) {
  const streams = new Map<string, Stream>();
  const byExchange = new Map<string, Stream>();
  const recordedSymbols = createSymbols();
  const actualSymbols = createSymbols();
  const ids = createLearnedIds();
  const sent = new Set<number>();
  /** Maps each scheduler to its latest stream ID, even if that stream is closed. */
  const streamIds = new Map<string, string>();
  /** Rejected SUBSCRIBE responses by scheduler. Recordings store the response body as a separate entry. */
  const rejections = new Map<string, JsonObject>();
  let exchanges = 0;
  const world = createServerWorld({
    script,
    nextAllocationMs: (nowMs) => nextAllocation(nowMs, allocationsMs),
    onRecord: (exchange, json, atMs) => {
      const record = json === null ? null : (JSON.parse(json) as JsonObject);
      byExchange.get(exchange)?.records.push({ record, atMs });
    },
  });

  return { take, finish };

  function take(entry: TraceEntry, index: number): void {
    const describe = (what: string) =>
      new ReplayDifference(`entry ${index + 1} (t ${entry.t}, ${entry.kind}): ${what}`);
    switch (entry.kind) {
      case 'subscribe':
      case 'call':
      case 'http':
        if (sent.has(index)) return;
        world.advanceTo(entry.kind === 'call' ? entry.t + CALL_DELAY_MS : entry.t);
        send(index, describe);
        return;
      case 'event':
        compareEvent(entry, index, describe);
        return;
      case 'stream-closed': {
        const next = nextRecord(entry, index);
        if (next === undefined) throw describe('the stream is still open');
        if (next.record !== null)
          throw describe(`expected end of stream, got ${JSON.stringify(next.record)}`);
        return;
      }
      case 'disconnect':
        disconnect(entry, describe);
        return;
      case 'subscribe-refused':
        expectSame(
          { status: entry.status, body: entry.body },
          rejections.get(entry.scheduler) ?? null,
          describe,
        );
        rejections.delete(entry.scheduler);
        return;
      case 'note':
      case 'zookeeper':
      case 'sandbox':
      case 'processes':
        return;
    }
  }

  function finish(): void {
    for (const [scheduler, rejection] of rejections) {
      throw new ReplayDifference(`${scheduler} was rejected: ${JSON.stringify(rejection)}`);
    }
    for (const [scheduler, { records }] of streams) {
      if (records.length === 0) continue;
      throw new ReplayDifference(`${scheduler} received unexpected events: ${JSON.stringify(records)}`);
    }
  }

  function compareEvent(
    entry: Extract<TraceEntry, { kind: 'event' }>,
    index: number,
    describe: (what: string) => Error,
  ): void {
    const next = nextRecord(entry, index);
    if (next === undefined) throw describe(`no event arrived; expected ${JSON.stringify(entry.event)}`);
    if (next.record === null) throw describe('the stream ended');
    expectSame(entry.event, withAllOffers(next.record, entry), describe);
    if (next.atMs < entry.t - EARLY_MS) throw describe(`the event came too early, at ${next.atMs}`);
  }

  /** Merges subsequent OFFERS events into `record` until it has as many offers as the recorded event. */
  function withAllOffers(record: JsonObject, entry: Extract<TraceEntry, { kind: 'event' }>): JsonObject {
    const wanted = offersOf(entry.event)?.length ?? 0;
    const records = streams.get(entry.scheduler)?.records ?? [];
    const following = records[0]?.record ?? null;
    const isShort = (offersOf(record)?.length ?? wanted) < wanted;
    const both = isShort && following !== null ? joinEvents(record, following) : null;
    if (both === null) return record;
    records.shift();
    return withAllOffers(both, entry);
  }

  /**
   * Returns the next record from the scheduler's stream. If no record is waiting, sends the calls recorded in the next
   * CALL_MS and then advances the clock by up to LATE_MS.
   */
  function nextRecord({ t, scheduler }: { readonly t: number; readonly scheduler: string }, index: number) {
    world.advanceTo(t);
    const stream = streams.get(scheduler);
    for (let ahead = index + 1; stream !== undefined && stream.records.length === 0; ahead += 1) {
      const entry = trace[ahead];
      if (entry === undefined || entry.t > t + CALL_MS) break;
      const isCall = entry.kind === 'call' || entry.kind === 'http' || entry.kind === 'subscribe';
      if (isCall && !sent.has(ahead)) {
        send(
          ahead,
          (what) => new ReplayDifference(`entry ${ahead + 1} (t ${entry.t}, ${entry.kind}): ${what}`),
        );
      }
    }
    if (stream?.records.length === 0) world.advanceTo(t + LATE_MS);
    return stream?.records.shift();
  }

  function send(index: number, describe: (what: string) => Error): void {
    const entry = trace[index];
    sent.add(index);
    exchanges += 1;
    const exchange = `exchange-${exchanges}`;
    if (entry?.kind === 'http') {
      const { method, path, headers, body } = entry.request;
      const type: Record<string, string> = body === undefined ? {} : { 'content-type': 'application/json' };
      const response = world.request({
        exchange,
        method,
        path,
        headers: { accept: 'application/json', ...type, ...translateHeaders(headers) },
        body: typeof body === 'string' ? body : body === undefined ? '' : JSON.stringify(ids.resolve(body)),
      });
      compareResponse(entry.response, response, describe);
      return;
    }
    if (entry?.kind !== 'call' && entry?.kind !== 'subscribe') return;
    if (entry.kind === 'subscribe') {
      const stream = { exchange, records: [] };
      streams.set(entry.scheduler, stream);
      byExchange.set(exchange, stream);
    }
    const body = ids.resolve(entry.kind === 'call' ? entry.call : entry.request);
    const response = world.request({
      exchange,
      method: 'POST',
      path: '/api/v1/scheduler',
      headers: {
        accept: 'application/json',
        'content-type': 'application/json',
        ...credentialsOf(entry.scheduler),
        ...(entry.kind === 'subscribe' ? {} : { 'mesos-stream-id': streamIds.get(entry.scheduler) ?? '' }),
      },
      body: JSON.stringify(body),
    });
    const streamId = response.headers['mesos-stream-id'];
    if (streamId !== undefined && entry.kind === 'subscribe') streamIds.set(entry.scheduler, streamId);
    if (entry.kind === 'subscribe' && response.body !== null) {
      rejections.set(entry.scheduler, { status: response.status, body: response.body });
      compareResponse(entry.response, { ...response, body: null }, describe);
    } else compareResponse(entry.response, response, describe);
  }

  function credentialsOf(scheduler: string): Record<string, string> {
    const authorization = script.credentials?.[scheduler];
    return authorization === undefined ? {} : { authorization };
  }

  function compareResponse(
    recorded: TraceResponse,
    response: ServerAnswer,
    describe: (what: string) => Error,
  ): void {
    // Ignore Transfer-Encoding, which is set by the HTTP server rather than the master's state machine.
    const { 'transfer-encoding': _, ...headers } = recorded.headers;
    const isJson = response.headers['content-type'] === 'application/json' && response.body !== null;
    const actual = {
      status: response.status,
      headers: response.headers,
      body: response.body === null ? null : isJson ? (JSON.parse(response.body) as Json) : response.body,
    };
    expectSame({ status: recorded.status, headers, body: recorded.body ?? null }, actual, describe);
  }

  function disconnect(
    { t, scheduler }: Extract<TraceEntry, { kind: 'disconnect' }>,
    describe: (what: string) => Error,
  ): void {
    world.advanceTo(t);
    const stream = streams.get(scheduler);
    if (stream === undefined) return;
    // The recorded scheduler may have disconnected before reading the last events, so ignore those events.
    const read = stream.records.filter(({ record, atMs }) => record !== null && atMs < t - UNREAD_MS);
    if (read.length > 0)
      throw describe(`received events that are not in the recording: ${JSON.stringify(read)}`);
    stream.records.splice(0);
    byExchange.delete(stream.exchange);
    world.closeStream(stream.exchange);
  }

  function expectSame(recorded: Json, actual: Json, describe: (what: string) => Error): void {
    const expected = sortLists(recorded);
    const found = sortLists(actual);
    const left = JSON.stringify(normalise(expected, recordedSymbols));
    const right = JSON.stringify(normalise(found, actualSymbols));
    if (left !== right) throw describe(`\nrecorded ${left}\nreceived ${right}`);
    ids.learn(expected, found);
  }

  function translateHeaders(headers: Readonly<Record<string, string>>): Record<string, string> {
    return Object.fromEntries(
      Object.entries(headers).map(([name, value]) => [name.toLowerCase(), String(ids.resolve(value))]),
    );
  }
}

/** Sorts the lists whose order is random in Mesos: offers and agents. */
function sortLists(value: Json): Json {
  if (Array.isArray(value)) return (value as readonly Json[]).map(sortLists);
  if (!isObject(value)) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, item]) => {
      const sorted = sortLists(item as Json);
      return [
        name,
        Array.isArray(sorted) && UNORDERED.has(name) ? sortByKey(sorted as readonly Json[]) : sorted,
      ];
    }),
  );
}

const UNORDERED: ReadonlySet<string> = new Set(['offers', 'agents']);

function sortByKey(items: readonly Json[]): readonly Json[] {
  const keyOf = (item: Json) => {
    const { hostname, agent_info: agent, allocation_info: allocation } = item as JsonObject;
    return JSON.stringify([
      hostname ?? (agent as JsonObject | undefined)?.['hostname'] ?? null,
      allocation ?? null,
    ]);
  };
  return items.toSorted((left, right) => (keyOf(left) < keyOf(right) ? -1 : 1));
}

function nextAllocation(nowMs: number, recordedMs: readonly number[]): number {
  const nextMs = recordedMs.find((ms) => ms > nowMs);
  if (nextMs === undefined) return nowMs + ALLOCATION_INTERVAL_MS;
  const intervals = Math.max(1, Math.floor((nextMs - nowMs) / ALLOCATION_INTERVAL_MS));
  // Round down to whole milliseconds, except in the last step, which must match the recorded time.
  return intervals === 1 ? nextMs : Math.floor(nowMs + (nextMs - nowMs) / intervals);
}
