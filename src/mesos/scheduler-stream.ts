import type { Clock } from '../base/ports.ts';
import { MesosError } from './errors.ts';
import { createEventSink } from './event-sink.ts';
import {
  type MasterLink,
  type MasterResponse,
  mesosErrorOf,
  readRefusal,
  requestMaster,
} from './master-request.ts';
import { createRecordDecoder, type RecordDecoder } from './record-io.ts';
import { NOT_A_MASTER_HINT, refusalOf } from './refusal.ts';
import type { Session } from './session.ts';
import { SilenceWatch } from './silence-watch.ts';
import type { SchedulerEvent } from './wire.ts';

export const SCHEDULER_PATH = '/api/v1/scheduler';
/** The timeout for receiving one complete RecordIO record. It applies even if bytes keep trickling in. */
export const RECORD_MS_MAX = 300_000;

export interface EventStream {
  readonly answer: MasterResponse;
  /** Every call on this subscription must include this ID. */
  readonly streamId: string;
}

/**
 * Sends SUBSCRIBE to the master at `base`, following redirects. Resolves when the event stream starts.
 * @throws MesosError `refused-subscription`, or any error from {@link requestMaster} or {@link refusalOf}
 */
export async function openEventStream(
  link: MasterLink,
  base: string,
  subscribe: unknown,
  session: Session,
): Promise<EventStream> {
  const response = await requestMaster(
    link,
    { base, path: SCHEDULER_PATH, method: 'POST', body: subscribe },
    session.signal,
  );
  if (response.status !== 200) {
    const refusal = refusalOf(
      response.base,
      response.status,
      await readRefusal(link, response, session.signal),
    );
    throw refusal.code === 'bad-call' ? new MesosError('refused-subscription', refusal.message) : refusal;
  }
  const streamId = response.headers['mesos-stream-id'];
  const contentType = response.headers['content-type'] ?? '';
  if (streamId !== undefined && /^application\/json\b/i.test(contentType))
    return { answer: response, streamId };
  response.close();
  const problem =
    streamId === undefined
      ? 'without a Mesos-Stream-Id'
      : `with ${contentType === '' ? 'no content type' : contentType} instead of a stream of JSON events`;
  throw new MesosError('not-mesos', `${response.base} responded to SUBSCRIBE ${problem}`, {
    hint: NOT_A_MASTER_HINT,
  });
}

/**
 * Yields the stream's events in order, and throws when the stream ends. Drops the session if the master is silent for
 * too long.
 * @throws MesosError `connection-lost`, `heartbeat-missed`, `malformed-record`, `record-too-large`, or `not-mesos` if
 * the very first record is invalid
 */
export async function* readEvents(
  response: MasterResponse,
  clock: Clock,
  session: Session,
): AsyncGenerator<SchedulerEvent> {
  const decoder = createRecordDecoder(createEventSink);
  const silence = new SilenceWatch(response.base, clock, session);
  let recordMs = clock.monotonicMs();
  let hasEvents = false;
  try {
    for await (const chunk of response.body) {
      silence.heard();
      const { events, failure } = decodeAll(decoder, chunk);
      for (const event of events) {
        hasEvents = true;
        if (event.type === 'SUBSCRIBED') silence.subscribed(event.subscribed.heartbeat_interval_seconds);
        session.signal.throwIfAborted();
        yield event;
      }
      if (failure !== null) throw failure;
      if (events.length > 0 || decoder.pendingBytes === 0) recordMs = clock.monotonicMs();
      else if (clock.monotonicMs() - recordMs > RECORD_MS_MAX) throw stuckRecord(response.base);
    }
    decoder.end();
    throw new MesosError('connection-lost', `${response.base} ended the stream`);
  } catch (error) {
    const known = mesosErrorOf(error, response.base, session.signal);
    throw hasEvents ? known : firstRecordError(known, response.base);
  } finally {
    silence.end();
  }
}

/** Decodes a chunk. If the chunk is malformed, still returns the events that were decoded before the error. */
function decodeAll(
  decoder: RecordDecoder<SchedulerEvent>,
  chunk: Uint8Array,
): { readonly events: readonly SchedulerEvent[]; readonly failure: MesosError | null } {
  const events: SchedulerEvent[] = [];
  try {
    decoder.push(chunk, (event) => events.push(event));
    return { events, failure: null };
  } catch (error) {
    return { events, failure: error as MesosError };
  }
}

/** If the very first record is invalid, the server is assumed not to be a Mesos master. */
function firstRecordError(error: unknown, base: string): unknown {
  if (!(error instanceof MesosError)) return error;
  if (error.code !== 'malformed-record' && error.code !== 'record-too-large') return error;
  return new MesosError('not-mesos', `${base} sent data that is not a valid Mesos event: ${error.message}`, {
    cause: error,
    hint: NOT_A_MASTER_HINT,
  });
}

function stuckRecord(base: string): MesosError {
  const message = `${base} did not finish sending an event within ${RECORD_MS_MAX} ms`;
  return new MesosError('connection-lost', message);
}
