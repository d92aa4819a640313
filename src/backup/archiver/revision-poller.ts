import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { EtcdStatus, StreamClient } from '../../etcd/port.ts';
import { laterOf } from '../backend/revision-key.ts';
import type { ArchiveSource } from './revision-watcher.ts';
import { WritePeriods } from './write-periods.ts';

export interface RevisionPollerOptions {
  readonly clusterId: string;
  /** Returns the URL of the member being watched, or `null` if no member is being watched. */
  readonly member: () => string | null;
  readonly members: (signal: AbortSignal) => Promise<readonly ArchiveSource[]>;
  readonly connect: (url: string) => StreamClient;
  /** Returns the last revision that was received. */
  readonly seenRevision: () => bigint;
  readonly clock: Clock;
  readonly logger: Logger;
}

const ASK_MS = 1_000;
export const REQUEST_TIMEOUT_MS = 5_000;

/**
 * Keeps asking for the cluster's revision, because a silent watch does not tell an idle cluster from a lost connection.
 * A failure stops nothing: without an answer, the periods of late revisions are only wider.
 */
export class RevisionPoller {
  readonly periods = new WritePeriods();
  readonly #options: RevisionPollerOptions;
  #source: { readonly url: string; readonly client: StreamClient } | null = null;

  constructor(options: RevisionPollerOptions) {
    this.#options = options;
  }

  /** Asks for a member's status, and notes what it shows. Rejects if the request does. */
  async readStatus(client: StreamClient, signal: AbortSignal): Promise<EtcdStatus> {
    const { clusterId, members, seenRevision, clock } = this.#options;
    const atMs = clock.wallMs();
    const seen = seenRevision();

    const status = await client.status(signal);
    const own = BigInt(status.revision);
    // A member that is cut off, or behind, does not know what the others have written.
    if (status.clusterId !== clusterId || status.leaderId === null || own < seen) return status;

    const revision = (await members(signal)).map((other) => other.revision ?? 0n).reduce(laterOf, own);
    this.periods.note({ revision, atMs });
    return status;
  }

  async poll(signal: AbortSignal): Promise<void> {
    const { member, clock } = this.#options;

    // A late answer says little, so the next request follows it at once.
    while (!signal.aborted)
      await Promise.all([this.#ask(member(), REQUEST_TIMEOUT_MS, signal), clock.sleep(ASK_MS, signal)]);
    this.#disconnect();
  }

  async askOnce(limitMs: number, signal: AbortSignal): Promise<void> {
    const [source] = await this.#options.members(signal);
    await this.#ask(source?.url ?? null, limitMs, signal);
    this.#disconnect();
  }

  async #ask(url: string | null, limitMs: number, signal: AbortSignal): Promise<void> {
    if (url === null) return;

    const status = await this.attempt('read a member’s revision', limitMs, signal, async (within) => {
      if (url !== this.#source?.url) this.#disconnect();
      this.#source ??= { url, client: this.#options.connect(url) };
      return await this.readStatus(this.#source.client, within);
    });
    // gRPC would wait longer and longer before it connects again.
    if (status === null) this.#disconnect();
  }

  #disconnect(): void {
    this.#source?.client.close();
    this.#source = null;
  }

  protected async attempt<T>(
    what: string,
    limitMs: number,
    signal: AbortSignal,
    work: (signal: AbortSignal) => Promise<T>,
  ): Promise<T | null> {
    const { clock, logger } = this.#options;
    try {
      return await withDeadline(clock, limitMs, signal, work);
    } catch (error) {
      logger.debug('the time of later writes may be less exact', { what, problem: describeError(error) });
      return null;
    }
  }
}
