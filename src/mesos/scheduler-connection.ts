import { backoffMs } from '../base/backoff.ts';
import type { Clock, HttpTransport, Logger, Random } from '../base/ports.ts';
import type { MasterHeaders } from './credentials.ts';
import { isFinal, MesosError } from './errors.ts';
import { candidateMasters, combinedError, dropWhenDeposed, sleepUntilNewLeader } from './leading-master.ts';
import type { MasterLink } from './master-request.ts';
import type { MasterSource } from './master-source.ts';
import { errorOfEvent } from './refusal.ts';
import { openEventStream, readEvents } from './scheduler-stream.ts';
import { createSession } from './session.ts';
import { silenceMsFor } from './silence-watch.ts';
import { Subscription } from './subscription.ts';
import type { Call, FrameworkInfo, MasterInfo, SchedulerEvent } from './wire.ts';

/** The longest wait before the first retry, milliseconds. It is short because most failures are short. */
export const RETRY_FIRST_MS = 200;
/** The longest wait between two attempts, milliseconds. */
export const RETRY_MAX_MS = 10_000;
/** After a subscription has lasted this long (milliseconds), the waits start again with the shortest. */
export const STEADY_MS = 30_000;
/**
 * How long to retry with credentials that a master accepted before and refuses now (milliseconds). A new leader may not
 * have received them yet, or the identity service may be down. After that, a person has to help.
 */
export const REFUSED_MS_MAX = 600_000;

export interface SchedulerConnectionOptions {
  readonly transport: HttpTransport;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly masters: MasterSource;
  /** Read before every subscription. Its `id` is replaced by the ID that the connection knows. */
  readonly frameworkInfo: () => FrameworkInfo;
  /** The ID from an earlier subscription; `null` registers a new framework. */
  readonly frameworkId: string | null;
  /** Whether an earlier run may have registered the framework without learning its ID. Default false. */
  readonly mayBeRegistered?: boolean;
  /**
   * Called before a subscription without an ID if the framework may be registered. Resolves with the ID, or with
   * `null` if it is not registered. Without this function, every attempt may register another framework.
   */
  readonly findRegistration?: (signal: AbortSignal) => Promise<string | null>;
  /** Roles for which the master sends no offers at first. Default none. */
  readonly suppressedRoles?: () => readonly string[];
  /** Headers with credentials, read before every request. Default none. */
  readonly masterHeaders?: MasterHeaders;
  readonly onEvent: (event: ConnectionEvent) => void;
}

/** Reported in the order in which they arrive, synchronously. */
export type ConnectionEvent =
  | { readonly kind: 'subscribed'; readonly frameworkId: string; readonly master: MasterInfo | null }
  | { readonly kind: 'event'; readonly event: Exclude<SchedulerEvent, { type: 'SUBSCRIBED' | 'HEARTBEAT' }> }
  /** An attempt failed or the stream ended, and all offers are void. The next attempt follows after `retryMs`. */
  | { readonly kind: 'disconnected'; readonly error: MesosError; readonly retryMs: number };

interface SubscriptionEnd {
  readonly error: MesosError;
  /** Milliseconds from SUBSCRIBED to the end; `null` if no master accepted the subscription. */
  readonly heldMs: number | null;
}

/**
 * Keeps a scheduler subscribed to the leading Mesos master. It finds the master through the source and through
 * redirects, notices when the master is silent, and subscribes again with the same framework ID. Calls are sent
 * immediately and in parallel: to keep an order, wait for one call before sending the next.
 */
export class SchedulerConnection {
  readonly #options: SchedulerConnectionOptions;
  readonly #link: MasterLink;
  #frameworkId: string | null;
  /** A master may have registered the framework, but its answer with the ID did not arrive. */
  #mayBeRegistered: boolean;
  #subscription: Subscription | null = null;
  /** Base URL of the master that accepted the last subscription. */
  #lastLeader: string | null = null;
  #wasAccepted = false;
  /**
   * When credentials were first refused since the last subscription, in monotonic milliseconds; `null`: they were
   * not.
   */
  #refusedSinceMs: number | null = null;
  #isTornDown = false;

  constructor(options: SchedulerConnectionOptions) {
    this.#options = options;
    const { transport, clock, masterHeaders, frameworkId, mayBeRegistered = false } = options;
    this.#link = { transport, clock, headers: masterHeaders };
    this.#frameworkId = frameworkId;
    this.#mayBeRegistered = mayBeRegistered;
  }

  /** Resolves when `signal` aborts. Rejects with a {@link MesosError} when another attempt is useless. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, log, random, masters, onEvent } = this.#options;
    for (let failures = 1; ; failures += 1) {
      // The stream may end before the answer to TEARDOWN arrives.
      const end = this.#isTornDown ? { error: tornDown(), heldMs: null } : await this.#subscribe(signal);
      if (signal.aborted) return;
      if ((end.heldMs ?? 0) >= STEADY_MS) failures = 1;
      if (this.#isUseless(end)) throw end.error;
      const retryMs = retryMsAfter(failures, random);
      log.warn('disconnected', { code: end.error.code, reason: end.error.message, retryMs });
      onEvent({ kind: 'disconnected', error: end.error, retryMs });
      await sleepUntilNewLeader(clock, retryMs, masters, signal);
    }
  }

  /**
   * Sends one call on the current subscription. Rejects with a {@link MesosError}: `not-subscribed` if there is no
   * subscription. After other errors the master may have received the call nevertheless.
   */
  async call(call: Call): Promise<void> {
    const subscription = this.#subscription;
    if (subscription === null) {
      throw new MesosError('not-subscribed', `${call.type} was not sent: there is no subscription`);
    }
    await subscription.send(call);
    if (call.type !== 'TEARDOWN') return;
    this.#isTornDown = true;
    subscription.drop(tornDown());
  }

  /** Tries the masters until one accepts the subscription. Resolves when this subscription has ended, or all failed. */
  async #subscribe(signal: AbortSignal): Promise<SubscriptionEnd> {
    const { clock, masters, findRegistration } = this.#options;
    const failed: MesosError[] = [];
    try {
      if (this.#mayBeRegistered) this.#frameworkId ??= (await findRegistration?.(signal)) ?? null;
      for await (const base of candidateMasters(clock, this.#lastLeader, masters, signal)) {
        const end = await this.#subscribeAt(base, signal);
        if (end.heldMs !== null || isFinal(end.error) || signal.aborted) return end;
        this.#lastLeader = null;
        failed.push(end.error);
      }
    } catch (error) {
      if (!(error instanceof MesosError)) throw error;
      failed.push(error);
    }
    return { error: combinedError(failed), heldMs: null };
  }

  async #subscribeAt(base: string, signal: AbortSignal): Promise<SubscriptionEnd> {
    const { clock, log, masters } = this.#options;
    const session = createSession(signal);
    let subscribedMs: number | null = null;
    try {
      const { answer, streamId } = await openEventStream(this.#link, base, this.#subscribeCall(), session);
      const master = answer.base;
      for await (const event of readEvents(answer, clock, session)) {
        if (event.type === 'SUBSCRIBED') {
          subscribedMs = clock.monotonicMs();
          const frameworkId = event.subscribed.framework_id.value;
          this.#lastLeader = master;
          this.#frameworkId = frameworkId;
          this.#subscription = new Subscription(this.#link, {
            master,
            streamId,
            frameworkId,
            session,
            lifetime: signal,
          });
          void dropWhenDeposed(clock, masters, master, session);
        }
        this.#report(event, master);
        if (event.type === 'OFFERS') this.#subscription?.declineUnreadable(event.unreadable ?? [], log);
      }
      throw new MesosError('connection-lost', `${master} ended the stream`);
    } catch (error) {
      if (!(error instanceof MesosError)) throw error;
      // Only a master that was not reached has certainly not registered the framework.
      if (error.code !== 'no-master') this.#mayBeRegistered = true;
      return { error, heldMs: subscribedMs === null ? null : clock.monotonicMs() - subscribedMs };
    } finally {
      this.#subscription = null;
      session.end();
    }
  }

  #subscribeCall(): object {
    const { frameworkInfo, suppressedRoles } = this.#options;
    const suppressed = suppressedRoles?.() ?? [];
    const { id: _, ...info } = frameworkInfo();
    const id = this.#frameworkId === null ? null : { value: this.#frameworkId };
    return {
      type: 'SUBSCRIBE',
      ...(id === null ? {} : { framework_id: id }),
      subscribe: {
        framework_info: id === null ? info : { ...info, id },
        ...(suppressed.length === 0 ? {} : { suppressed_roles: suppressed }),
      },
    };
  }

  /** @throws MesosError for an ERROR event */
  #report(event: SchedulerEvent, master: string): void {
    const { log, onEvent } = this.#options;
    if (event.type === 'HEARTBEAT') return;
    if (event.type === 'SUBSCRIBED') {
      const { framework_id, master_info = null, heartbeat_interval_seconds } = event.subscribed;
      const frameworkId = framework_id.value;
      const silenceMs = silenceMsFor(heartbeat_interval_seconds);
      log.info('subscribed', { master, frameworkId, silenceMs });
      onEvent({ kind: 'subscribed', frameworkId, master: master_info });
      return;
    }
    if (event.type === 'UNKNOWN') {
      const { name, problem = 'its type is unknown' } = event;
      log.warn('unknown event', { name, problem });
    }
    onEvent({ kind: 'event', event });
    if (event.type === 'ERROR') throw errorOfEvent(event.error.message, this.#subscription !== null);
  }

  /** Whether another attempt is useless. Refused credentials that worked before are retried for a while. */
  #isUseless({ error, heldMs }: SubscriptionEnd): boolean {
    if (heldMs !== null) {
      this.#wasAccepted = true;
      this.#refusedSinceMs = null;
    }
    if (!isFinal(error)) return false;
    const isRefused = error.code === 'refused-unauthenticated' || error.code === 'refused-login';
    if (!isRefused || !this.#wasAccepted) return true;
    const nowMs = this.#options.clock.monotonicMs();
    this.#refusedSinceMs ??= nowMs;
    return nowMs - this.#refusedSinceMs >= REFUSED_MS_MAX;
  }
}

/**
 * Milliseconds to wait after this number of failures in a row. The maximum doubles with each failure up to {@link
 * RETRY_MAX_MS}; the wait is a random time between half the maximum and the maximum, so that several schedulers do
 * not return at the same moment.
 */
function retryMsAfter(failures: number, random: Random): number {
  const ceilingMs = backoffMs(failures, RETRY_FIRST_MS, RETRY_MAX_MS);
  return Math.round(ceilingMs * (0.5 + random.next() / 2));
}

const tornDown = (): MesosError =>
  new MesosError('framework-removed', 'this scheduler has torn down the framework');
