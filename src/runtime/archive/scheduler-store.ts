import { EPOCHS_PREFIX } from '../../backup/format/object-keys.ts';
import { boundedStream } from '../../backup/store/bounded-store.ts';
import { type CallGateway, gatewayStore, STALL_MS } from '../../backup/store/gateway-client.ts';
import { gatewayQuery, OBJECTS_PATH, unframed } from '../../backup/store/gateway-wire.ts';
import { keepingLog, readRest } from '../../backup/store/kept-log.ts';
import {
  type ArchiveStore,
  ArchiveStoreError,
  type ReadOptions,
  throwIfAborted,
} from '../../backup/store/store-port.ts';
import { describeError, hasCode } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import type { PlaceName } from '../../protocol/record/recovery.ts';
import { type SchedulerClient, SchedulerClientError } from '../http/scheduler-client.ts';

export interface ServedPlace {
  readonly name: PlaceName;
  readonly place: string;
}

/** A connection has broken after a part of the response was passed on. */
class BrokenResponse extends ArchiveStoreError {}

/** Long enough for a standby to take over, and for the Admin Router to learn of it. */
const ABSENCE_MS_MAX = 60_000;
const RETRY_MS = 500;

/** Returns a read-only store that reads a backup location, decrypted, through the scheduler's API. */
export function schedulerStore(
  api: Pick<SchedulerClient, 'stream'>,
  { name, place }: ServedPlace,
  clock: Clock,
): ArchiveStore {
  const limit = { place: 'the scheduler', clock, callMsMax: STALL_MS };
  const send: CallGateway = (call, signal) =>
    boundedStream(limit, signal, (within) =>
      unframed(api.stream(OBJECTS_PATH + gatewayQuery(name, call), within)),
    );

  const store = gatewayStore(place, (call, signal) => withRetries(() => send(call, signal), clock, signal));
  return keepingLog({ ...store, read: (key, options) => readResuming(store, key, options) });
}

/** Repeats a call while the scheduler is away or busy, unless some of its response has been passed on. */
async function* withRetries(
  send: () => AsyncIterable<Uint8Array>,
  clock: Clock,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, void, undefined> {
  const untilMs = clock.monotonicMs() + ABSENCE_MS_MAX;
  let hasBytes = false;

  for (;;) {
    try {
      for await (const part of send()) {
        hasBytes ||= part.length > 0;
        yield part;
      }
      return;
    } catch (error) {
      if (!(error instanceof SchedulerClientError)) throw error;

      // No refusal is `denied`, which a reader could take for the damage of one object.
      const why = describeError(error);
      const mayPass = hasCode(error, 'unreachable', 'not-ready');
      if (mayPass && hasBytes) throw new BrokenResponse('unavailable', why);
      if (!mayPass || clock.monotonicMs() >= untilMs)
        throw new ArchiveStoreError('unavailable', why, { hint: error.hint });
    }

    await clock.sleep(RETRY_MS, signal);
    throwIfAborted(signal);
  }
}

/** Goes on where a response broke off. A standby ends each after 2 GiB, and a router ends one that is not being read. */
async function* readResuming(
  store: ArchiveStore,
  key: string,
  options: ReadOptions,
): AsyncGenerator<Uint8Array, void, undefined> {
  let doneBytes = 0;

  for (;;) {
    try {
      for await (const part of readRest(store, key, options, doneBytes)) {
        doneBytes += part.length;
        yield part;
      }
      return;
    } catch (error) {
      // Any other object may have been replaced meanwhile.
      if (!(error instanceof BrokenResponse && key.startsWith(EPOCHS_PREFIX))) throw error;
    }
  }
}
