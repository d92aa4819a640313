import { backoffMs } from '../base/backoff.ts';
import type { Clock, HttpTransport, Logger, Random } from '../base/ports.ts';
import type { MasterHeaders } from './credentials.ts';
import { isFinal, MesosError } from './errors.ts';
import {
  candidateMasters,
  combinedError,
  dropOnLeaderChange,
  sleepUntilNewLeader,
} from './leading-master.ts';
import type { MasterLink } from './master-request.ts';
import type { MasterSource } from './master-source.ts';
import { errorOfEvent } from './refusal.ts';
import { openEventStream, readEvents } from './scheduler-stream.ts';
import { createSession } from './session.ts';
import { silenceMsFor } from './silence-watch.ts';
import { Subscription } from './subscription.ts';
import type { Call, FrameworkInfo, MasterInfo, SchedulerEvent } from './wire.ts';

/** Maximum delay before the first retry. It is short because most outages are brief. */
export const RETRY_FIRST_MS = 200;
export const RETRY_MAX_MS = 10_000;
/** How long a subscription must last before the reconnect backoff is reset. */
export const STEADY_MS = 30_000;
/**
 * How long to keep retrying if the master rejects credentials that used to work. A newly elected master may not know
 * the credentials yet, or the identity service may be down. After this time an operator has to intervene.
 */
export const REFUSED_MS_MAX = 600_000;

export interface SchedulerConnectionOptions {
  readonly transport: HttpTransport;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly masters: MasterSource;
  /** Provides the FrameworkInfo for each SUBSCRIBE call. The `id` field is replaced with the current framework ID. */
  readonly frameworkInfo: () => FrameworkInfo;
  /** The ID from an earlier subscription, or `null` to register a new framework. */
  readonly frameworkId: string | null;
  /** Whether a previous scheduler may have registered the framework without receiving its ID. Default: false. */
  readonly mayBeRegistered?: boolean;
  /**
   * Looks up the framework ID, or resolves with `null` if the framework is not registered. An earlier attempt may have
   * registered the framework even though the response was lost. Without this lookup, each retry could register a
   * duplicate framework.
   */
  readonly findRegistration?: (signal: AbortSignal) => Promise<string | null>;
  /** Roles whose offers are initially suppressed. Defaults to none. */
  readonly suppressedRoles?: () => readonly string[];
  /** Provides the authentication headers for each request. Defaults to none. */
  readonly masterHeaders?: MasterHeaders;
  readonly onEvent: (event: ConnectionEvent) => void;
}

/** Events are delivered synchronously, in order of arrival. */
export type ConnectionEvent =
  | {
      readonly kind: 'subscribed';
      readonly frameworkId: string;
      readonly master: MasterInfo | null;
      readonly url?: string;
    }
  | { readonly kind: 'event'; readonly event: Exclude<SchedulerEvent, { type: 'SUBSCRIBED' | 'HEARTBEAT' }> }
  /** The subscription failed or was lost, so all offers are invalid. The connection retries after `retryMs`. */
  | { readonly kind: 'disconnected'; readonly error: MesosError; readonly retryMs: number };

interface SubscriptionEnd {
  readonly error: MesosError;
  /** How long the subscription lasted, or `null` if no master accepted it. */
  readonly heldMs: number | null;
}

/**
 * Keeps a scheduler subscribed to the leading Mesos master. The connection finds the leader, detects missed heartbeats,
 * and resubscribes with the same framework ID. Calls are sent immediately and concurrently. If their order matters,
 * await each call before sending the next.
 */
export class SchedulerConnection {
  readonly #options: SchedulerConnectionOptions;
  readonly #link: MasterLink;
  #frameworkId: string | null;
  /** Whether a master may have registered the framework even though this scheduler never received the ID. */
  #mayBeRegistered: boolean;
  #subscription: Subscription | null = null;
  /** Base URL of the master that accepted the last subscription. */
  #lastLeader: string | null = null;
  #wasAccepted = false;
  /** The monotonic time of the first authentication failure since the last subscription, or `null`. */
  #refusedSinceMs: number | null = null;
  #isTornDown = false;

  constructor(options: SchedulerConnectionOptions) {
    this.#options = options;
    const { transport, clock, masterHeaders, frameworkId, mayBeRegistered = false } = options;
    this.#link = { transport, clock, headers: masterHeaders };
    this.#frameworkId = frameworkId;
    this.#mayBeRegistered = mayBeRegistered;
  }

  /** Resolves when `signal` aborts. Rejects with a {@link MesosError} on a permanent failure. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, log, random, masters, onEvent } = this.#options;
    for (let failures = 1; ; failures += 1) {
      // Never resubscribe after sending TEARDOWN, even if the stream closes before the response arrives.
      const end = this.#isTornDown ? { error: tornDown(), heldMs: null } : await this.#subscribe(signal);
      if (signal.aborted) return;
      if ((end.heldMs ?? 0) >= STEADY_MS) failures = 1;
      if (this.#shouldGiveUp(end)) throw end.error;
      const retryMs = retryMsAfter(failures, random);
      log.warn('disconnected', { code: end.error.code, reason: end.error.message, retryMs });
      onEvent({ kind: 'disconnected', error: end.error, retryMs });
      await sleepUntilNewLeader(clock, retryMs, masters, signal);
    }
  }

  /**
   * Sends one call on the current subscription. If there is no subscription, it rejects with a `not-subscribed`
   * {@link MesosError}. If the call fails with any other error, the master may still have received it.
   */
  async call(call: Call): Promise<void> {
    const subscription = this.#subscription;
    if (subscription === null) {
      throw new MesosError(
        'not-subscribed',
        `${call.type} was not sent because the scheduler is not subscribed to a Mesos master`,
      );
    }
    await subscription.send(call);
    if (call.type !== 'TEARDOWN') return;
    this.#isTornDown = true;
    subscription.drop(tornDown());
  }

  /** Tries each master until one accepts the subscription. Resolves when the stream closes or all attempts fail. */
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
          void dropOnLeaderChange(clock, masters, master, session);
        }
        this.#report(event, master);
        if (event.type === 'OFFERS') this.#subscription?.declineUnreadable(event.unreadable ?? [], log);
      }
      throw new MesosError('connection-lost', `${master} ended the stream`);
    } catch (error) {
      if (!(error instanceof MesosError)) throw error;
      // If the request reached a master, the framework may have been registered despite the error.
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
      onEvent({ kind: 'subscribed', frameworkId, master: master_info, url: master });
      return;
    }
    if (event.type === 'UNKNOWN') {
      const { name, problem = 'the event type is unknown' } = event;
      log.warn('unknown event', { name, problem });
    }
    onEvent({ kind: 'event', event });
    if (event.type === 'ERROR') throw errorOfEvent(event.error.message, this.#subscription !== null);
  }

  /** Whether to stop retrying. Credentials that used to work are retried for up to {@link REFUSED_MS_MAX}. */
  #shouldGiveUp({ error, heldMs }: SubscriptionEnd): boolean {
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
 * Returns the retry delay, which grows exponentially with the number of consecutive failures, up to
 * {@link RETRY_MAX_MS}. The delay is randomly reduced by up to half, so that schedulers do not all reconnect at the
 * same moment.
 */
function retryMsAfter(failures: number, random: Random): number {
  const ceilingMs = backoffMs(failures, RETRY_FIRST_MS, RETRY_MAX_MS);
  return Math.round(ceilingMs * (0.5 + random.next() / 2));
}

const tornDown = (): MesosError =>
  new MesosError('framework-removed', 'this scheduler has torn down the framework');
