import { assert } from '../../src/base/assert.ts';
import type { MesosError } from '../../src/mesos/errors.ts';
import type { ConnectionEvent } from '../../src/mesos/scheduler-connection.ts';
import { SCHEDULER_PATH } from '../../src/mesos/scheduler-stream.ts';
import { silenceMsFor } from '../../src/mesos/silence-watch.ts';
import type { Call } from '../../src/mesos/wire.ts';
import { createServedStream, type RecordedLog } from '../mesos/network.ts';
import type { MemoryRequest } from '../sim/memory-transport.ts';
import {
  type Client,
  check,
  clientOf,
  createReplay,
  expectEqual,
  nextRequest,
  type Replay,
  settled,
  startClient,
} from './client-world.ts';
import { replayHttp } from './http-replay.ts';
import type { Entry, Json, JsonObject, TraceEntry } from './trace.ts';

/** Thrown when the client's behaviour differs from the recording. */
export class ReplayMismatch extends Error {}

/**
 * Drives the real client with the calls in `recorded`, and responds with the master's side of `played`. The client's
 * requests must match `played`, and the events that it reports must match `recorded`. By default, the two traces are
 * identical. Mutation tests pass a modified `played` trace and expect the replay to fail.
 * @throws ReplayMismatch
 */
export async function replayClient(
  recorded: readonly TraceEntry[],
  played: readonly TraceEntry[] = recorded,
): Promise<void> {
  assert(recorded.length === played.length, 'both traces must have the same length');
  const replay = createReplay(recorded);
  const steps = inCallOrder(recorded).map((index) => ({
    index,
    recorded: recorded[index] as TraceEntry,
    played: played[index] as TraceEntry,
  }));
  try {
    for (const step of steps) {
      try {
        await replayStep(replay, step.recorded, step.played, played.slice(step.index + 1));
      } catch (error) {
        // A TypeError or RangeError indicates a bug in the replay code rather than a mismatch.
        if (!(error instanceof Error) || error instanceof TypeError || error instanceof RangeError)
          throw error;
        const where = `entry ${step.index + 1} (${step.recorded.kind})`;
        throw new ReplayMismatch(`${where}: ${error.message}`, { cause: error });
      }
    }
    if (replay.arrived.length > 0) throw new ReplayMismatch(`${replay.arrived.length} unexpected requests`);
    const reported = [...replay.clients.values()].flatMap((client) => client.events);
    if (reported.length > 0) throw new ReplayMismatch(`${reported.length} unexpected events were reported`);
  } finally {
    for (const client of new Set(replay.clients.values())) client.stop();
    await replay.clock.settle();
  }
}

async function replayStep(
  replay: Replay,
  recorded: TraceEntry,
  played: TraceEntry,
  rest: readonly TraceEntry[],
): Promise<void> {
  switch (recorded.kind) {
    case 'subscribe':
      return await replaySubscribe(replay, recorded, played as typeof recorded, rest);
    case 'subscribe-refused':
      return await replayRejection(replay, recorded);
    case 'event':
      return await replayEvent(replay, recorded, played as typeof recorded);
    case 'call':
      return await replayCall(replay, recorded, played as typeof recorded);
    case 'http':
      return await replayHttp(replay, recorded, played as typeof recorded);
    case 'stream-closed':
      return await replayStreamClosed(replay, recorded);
    case 'disconnect':
      return await replayDisconnect(replay, clientOf(replay, recorded.scheduler));
    default:
      return;
  }
}

async function replaySubscribe(
  replay: Replay,
  recorded: Entry<'subscribe'>,
  played: Entry<'subscribe'>,
  rest: readonly TraceEntry[],
): Promise<void> {
  const lost = [...replay.clients.values()].find((client) => client.lost);
  const client = lost ?? startClient(replay, recorded.request);
  replay.clients.set(recorded.scheduler, client);
  const { request, answer } = await nextRequest(replay);
  client.origin = new URL(request.url).origin;
  expectSchedulerRequest(request);
  expectEqual(request.headers['mesos-stream-id'], undefined, 'the stream ID');
  check(replay, 'played', { observed: bodyOf(request), played: played.request, recorded: recorded.request });
  client.streamId = { played: streamIdOf(played), recorded: streamIdOf(recorded) };
  replay.ids.learn(client.streamId.recorded, client.streamId.played);
  const rejection = rest.find((entry) => 'scheduler' in entry && entry.scheduler === recorded.scheduler);
  const stream = createServedStream();
  if (recorded.response.status === 200) client.stream = stream;
  answer({
    status: played.response.status,
    headers: played.response.headers,
    body: rejection?.kind === 'subscribe-refused' ? rejection.body : stream,
  });
  await replay.clock.settle();
  const { location } = recorded.response.headers;
  if (location !== undefined)
    expectEqual(replay.refused.at(-1), `http:${location}`, 'the redirect that was followed');
  if (recorded.response.status === 200) {
    client.lost = false;
    expectEqual(stream.left, false, 'whether the client has closed the stream');
  }
}

async function replayRejection(replay: Replay, recorded: Entry<'subscribe-refused'>): Promise<void> {
  const client = clientOf(replay, recorded.scheduler);
  const code = REJECTION_CODES.get(recorded.status) ?? null;
  if (code !== null) {
    client.endsIn = code;
    expectEnd(client);
    const { error } = client.end() as { error: MesosError };
    expectMessage(error, recorded.body);
    return;
  }
  const [event, ...more] = client.events.splice(0);
  expectEqual(more.length, 0, 'further events');
  expectEqual(event?.kind === 'disconnected' && event.error.code, 'no-master', 'the reported event');
}

async function replayEvent(replay: Replay, recorded: Entry<'event'>, played: Entry<'event'>): Promise<void> {
  const client = clientOf(replay, recorded.scheduler);
  client.stream?.send(played.event);
  await replay.clock.settle();
  const reported = client.events.splice(0);
  const expected = reportedOf(recorded.event);
  expectEqual(reported.length, expected.length, 'the number of reported events');
  const observed = reported.map((event) => viewOf(event, client.log));
  check(replay, 'recorded', { observed, played: reportedOf(played.event), recorded: expected });
  replay.ids.learn(expected, observed);
  if (recorded.event['type'] === 'ERROR') {
    client.endsIn = errorCodeOf(recorded.event);
    expectEnd(client);
  } else {
    expectEqual(client.end(), null, 'the end of the subscription');
  }
}

async function replayCall(replay: Replay, recorded: Entry<'call'>, played: Entry<'call'>): Promise<void> {
  const client = clientOf(replay, recorded.scheduler);
  const call = replay.ids.resolve(withoutFrameworkId(recorded.call)) as unknown as Call;
  const outcome = client.connection.call(call).then(
    () => null,
    (error: unknown) => error as MesosError,
  );
  if (client.end() !== null) {
    // Our client rejects calls after losing its subscription, so send this call as a raw HTTP request.
    expectEqual((await outcome)?.code, 'not-subscribed', 'the outcome');
    const { streamId } = client;
    await replayHttp(replay, asHttp(recorded, streamId.recorded), asHttp(played, streamId.played));
    return;
  }
  const { request, answer } = await nextRequest(replay);
  expectSchedulerRequest(request);
  check(replay, 'recorded', { observed: request.headers['mesos-stream-id'] ?? null, ...client.streamId });
  check(replay, 'played', { observed: bodyOf(request), played: played.call, recorded: recorded.call });
  answer({
    status: played.response.status,
    headers: played.response.headers,
    body: String(played.response.body ?? ''),
  });
  if (recorded.call['type'] === 'TEARDOWN') client.endsIn = 'framework-removed';
  expectOutcome(
    await settled(replay, outcome),
    recorded.response.status,
    String(recorded.response.body ?? ''),
  );
}

async function replayStreamClosed(replay: Replay, recorded: Entry<'stream-closed'>): Promise<void> {
  const client = clientOf(replay, recorded.scheduler);
  if (recorded.how === 'aborted') {
    replay.dead.add(client.origin);
    client.lost = true;
    client.stream?.fail();
  } else {
    client.stream?.end();
  }
  await replay.clock.settle();
  if (client.endsIn !== null) {
    expectEnd(client);
    return;
  }
  const [event] = client.events.splice(0);
  expectEqual(event?.kind === 'disconnected' && event.error.code, 'connection-lost', 'the reported event');
}

async function replayDisconnect(replay: Replay, client: Client): Promise<void> {
  client.stop();
  await replay.clock.settle();
  if (client.endsIn === null) expectEqual(client.end(), { error: null }, 'the end of the subscription');
  else expectEnd(client);
  expectEqual(client.stream?.left ?? true, true, 'whether the client has closed the stream');
}

const REJECTION_CODES: ReadonlyMap<number, MesosError['code']> = new Map([
  [400, 'refused-subscription'],
  [401, 'refused-unauthenticated'],
  [403, 'refused-forbidden'],
]);

function errorCodeOf(event: JsonObject): MesosError['code'] {
  const { message } = event['error'] as { message: string };
  if (message === 'Framework failed over') return 'failed-over';
  return message === 'Framework has been removed' ? 'framework-removed' : 'refused-subscription';
}

/** Returns the events that the client is expected to report for a recorded event. */
function reportedOf(event: JsonObject): Json[] {
  if (event['type'] === 'HEARTBEAT') return [];
  if (event['type'] !== 'SUBSCRIBED') return [event];
  const subscribed = event['subscribed'] as JsonObject;
  return [
    {
      framework_id: (subscribed['framework_id'] as JsonObject)['value'] ?? null,
      master_info: subscribed['master_info'] ?? null,
      silenceMs: silenceMsFor(subscribed['heartbeat_interval_seconds'] as number),
    },
  ];
}

function viewOf(event: ConnectionEvent, log: RecordedLog): Json {
  if (event.kind === 'event') return event.event as unknown as Json;
  if (event.kind === 'disconnected') return { disconnected: event.error.message };
  const line = log.lines.findLast(({ event: what }) => what === 'subscribed');
  return {
    framework_id: event.frameworkId,
    master_info: event.master as unknown as Json,
    silenceMs: line?.fields['silenceMs'] as number,
  };
}

function expectSchedulerRequest(request: MemoryRequest): void {
  expectEqual(request.method, 'POST', 'the method');
  expectEqual(new URL(request.url).pathname, SCHEDULER_PATH, 'the path');
  expectEqual(request.headers['content-type'], 'application/json', 'the content type');
  expectEqual(request.headers['accept'], 'application/json', 'the accepted content type');
}

function expectEnd(client: Client): void {
  const error = client.end()?.error as MesosError | null | undefined;
  expectEqual(error?.code, client.endsIn, 'the error that ended the subscription');
}

function expectOutcome(outcome: MesosError | null, status: number, message: string): void {
  if (status === 200 || status === 202) {
    expectEqual(outcome?.message ?? null, null, 'the outcome');
    return;
  }
  expectEqual(outcome?.code, status === 400 ? 'bad-call' : REJECTION_CODES.get(status), 'the outcome');
  expectMessage(outcome, message);
}

/** Checks that the error message ends with the master's message. */
function expectMessage(error: MesosError | null, message: string): void {
  if (error?.message.endsWith(`: ${message}`) !== true)
    throw new Error(`the error does not end with: ${message}`);
}

/** Converts a call that our client would not send into a raw HTTP request. */
function asHttp(entry: Entry<'call'>, streamId: string): Entry<'http'> {
  const headers = { 'Mesos-Stream-Id': streamId };
  return {
    t: entry.t,
    kind: 'http',
    request: { method: 'POST', path: SCHEDULER_PATH, headers, body: entry.call },
    response: entry.response,
  };
}

function bodyOf(request: MemoryRequest): Json {
  return JSON.parse(request.body ?? 'null') as Json;
}

function streamIdOf(entry: Entry<'subscribe'>): string {
  return entry.response.headers['mesos-stream-id'] ?? '';
}

function withoutFrameworkId(call: JsonObject): JsonObject {
  const { framework_id: _, ...rest } = call;
  return rest;
}

/** Returns the entry indexes in replay order, moving each TEARDOWN call ahead of the stream closure it caused. */
function inCallOrder(recorded: readonly TraceEntry[]): readonly number[] {
  const order = recorded.map((_, index) => index);
  for (const [index, entry] of recorded.entries()) {
    if (entry.kind !== 'call' || entry.call['type'] !== 'TEARDOWN') continue;
    const closed = recorded.findIndex(
      (other) => other.kind === 'stream-closed' && other.scheduler === entry.scheduler,
    );
    if (closed !== -1 && closed < index) order.splice(closed, 0, ...order.splice(index, 1));
  }
  return order;
}
