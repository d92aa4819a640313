import { startDeadline } from '../base/deadline.ts';
import type { Logger } from '../base/ports.ts';
import { MesosError } from './errors.ts';
import { type MasterLink, REFUSAL_BYTES_MAX, readText, requestMaster } from './master-request.ts';
import { isRedirect } from './redirect.ts';
import { refusalOf } from './refusal.ts';
import { SCHEDULER_PATH } from './scheduler-stream.ts';
import type { Session } from './session.ts';
import type { Call, UnreadableOffer } from './wire.ts';

/** Timeout for one call, including reading the response. */
export const CALL_DEADLINE_MS = 10_000;
/** The `refuse_seconds` filter used when declining a malformed offer. */
const UNREADABLE_REFUSED_S = 3600;

/**
 * Matches the error that a master returns if it does not recognize the subscription. This error may be the only sign of
 * a master failover, because an HTTP proxy can keep the event stream open. A takeover by another scheduler is reported
 * with an ERROR event instead.
 */
const NOT_SUBSCRIBED = /^Framework (is not subscribed|cannot be found)/;

/** A subscription to a Mesos master. Every call is sent to that master with the subscription's stream ID. */
export class Subscription {
  readonly #link: MasterLink;
  readonly #master: string;
  readonly #streamId: string;
  readonly #frameworkId: string;
  readonly #session: Session;
  readonly #lifetime: AbortSignal;

  /** Calls in flight continue if the event stream closes. They are cancelled at shutdown, by `accepted.lifetime`. */
  constructor(
    link: MasterLink,
    accepted: {
      readonly master: string;
      readonly streamId: string;
      readonly frameworkId: string;
      readonly session: Session;
      readonly lifetime: AbortSignal;
    },
  ) {
    this.#link = link;
    this.#master = accepted.master;
    this.#streamId = accepted.streamId;
    this.#frameworkId = accepted.frameworkId;
    this.#session = accepted.session;
    this.#lifetime = accepted.lifetime;
  }

  drop(error: MesosError): void {
    this.#session.drop(error);
  }

  /** Sends one call. Even if this rejects with a {@link MesosError}, the master may have received the call. */
  async send(call: Call): Promise<void> {
    try {
      await this.#request(call);
    } catch (error) {
      this.#releaseOffers(call, error);
      throw error;
    }
  }

  /** Declines malformed offers, which would otherwise stay outstanding forever. */
  declineUnreadable(offers: readonly UnreadableOffer[], log: Logger): void {
    const [first] = offers;
    if (first === undefined) return;
    log.warn('declining malformed offers', { offers: offers.length, problem: first.problem });
    const offerIds = offers.flatMap(({ id }) => id ?? []);
    if (offerIds.length === 0) return;
    const filters = { refuse_seconds: UNREADABLE_REFUSED_S };
    this.send({ type: 'DECLINE', decline: { offer_ids: offerIds, filters } }).catch(() => {});
  }

  async #request(call: Call): Promise<void> {
    const base = this.#master;
    const deadline = startDeadline(this.#link.clock, CALL_DEADLINE_MS, this.#lifetime);
    try {
      const response = await requestMaster(
        this.#link,
        {
          base,
          path: SCHEDULER_PATH,
          method: 'POST',
          headers: { 'mesos-stream-id': this.#streamId },
          body: { framework_id: { value: this.#frameworkId }, ...call },
          redirectsMax: 0,
        },
        deadline.signal,
      );
      const body = await readText(response, REFUSAL_BYTES_MAX, deadline.signal, true);
      response.close();
      if (response.status === 202 || response.status === 200) return;
      if (isRedirect(response.status)) {
        this.drop(new MesosError('connection-lost', `${base} is no longer the leading master`));
        throw new MesosError('connection-lost', `${call.type}: ${base} is no longer the leading master`);
      }
      if (NOT_SUBSCRIBED.test(body)) {
        this.drop(new MesosError('connection-lost', `${base} no longer recognizes the subscription`));
      }
      throw refusalOf(base, response.status, body);
    } finally {
      deadline.cancel();
    }
  }

  /**
   * Closes the session if an ACCEPT or DECLINE call may have been lost. The master then rescinds the offers. Otherwise,
   * a master without `--offer_timeout` would leave them outstanding forever.
   */
  #releaseOffers(call: Call, error: unknown): void {
    if (call.type !== 'ACCEPT' && call.type !== 'DECLINE') return;
    if (!(error instanceof MesosError) || error.code === 'bad-call' || error.code === 'aborted') return;
    const message = `${this.#master} may not have received the scheduler’s ${call.type} call: ${error.message}`;
    this.drop(new MesosError('connection-lost', message, { cause: error }));
  }
}
