import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { EtcdStatus, StreamClient } from '../../etcd/port.ts';
import { laterOf } from '../backend/revision-key.ts';
import { earliestOf } from '../format/write-time.ts';
import type { Archive, Epoch } from '../log/archive.ts';
import { timeOf } from '../log/log-runs.ts';
import type { LogPosition } from '../log/log-segments.ts';
import { putWatchMark, readWatchMark } from '../log/watch-mark.ts';
import type { ArchiveSource } from './revision-watcher.ts';
import { LATE_MS, WritePeriods } from './write-periods.ts';

export interface TimekeeperOptions {
  readonly archive: Archive;
  readonly epoch: Epoch;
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
/** After a crash, up to this much of the time before it counts as not watched. In a bucket, each write is billed. */
const STORE_MS = 20_000;
const REQUEST_TIMEOUT_MS = 5_000;
/** A shutdown waits this long for the member, and as long for the store. */
const LAST_REQUEST_TIMEOUT_MS = 500;

/**
 * Keeps asking for the cluster's revision, because a silent watch does not tell an idle cluster from a lost connection.
 * While nothing is written, it stores the latest answer for the next archiver. A failure stops nothing: without an answer,
 * the periods of late revisions are only wider.
 */
export class Timekeeper {
  readonly periods = new WritePeriods();
  readonly #options: TimekeeperOptions;
  #source: { readonly url: string; readonly client: StreamClient } | null = null;
  #storedMs: number | null = null;

  constructor(options: TimekeeperOptions) {
    this.#options = options;
  }

  /** Finds out until when the log's end is known to have been the cluster's revision. */
  async resume(end: LogPosition, signal: AbortSignal): Promise<void> {
    const { archive, epoch } = this.#options;
    const revision = end.lastRevision;

    const read = (within: AbortSignal) => readWatchMark(archive, epoch, within);
    const stored = await this.#attempt('read the watch mark', REQUEST_TIMEOUT_MS, signal, read);
    const mark = stored !== null && stored.revision <= revision ? stored : null;
    if (mark?.revision === revision) return this.periods.note(mark);

    const find = (within: AbortSignal) => timeOf(archive, epoch, { revision, end, signal: within });
    const logged = await this.#attempt('read the time of the log’s end', REQUEST_TIMEOUT_MS, signal, find);
    const atMs = logged === null ? (mark?.atMs ?? epoch.document.createdAtMs) : earliestOf(logged);
    this.periods.note({ revision, atMs });
  }

  /** Asks for a member's status, and notes what it shows. Rejects if the request does. */
  async readStatus(client: StreamClient, signal: AbortSignal): Promise<EtcdStatus> {
    const { epoch, members, seenRevision, clock } = this.#options;
    const atMs = clock.wallMs();
    const seen = seenRevision();

    const status = await client.status(signal);
    const own = BigInt(status.revision);
    // A member that is cut off, or behind, does not know what the others have written.
    if (status.clusterId !== epoch.document.clusterId || status.leaderId === null || own < seen)
      return status;

    const revision = (await members(signal)).map((other) => other.revision ?? 0n).reduce(laterOf, own);
    this.periods.note({ revision, atMs });
    return status;
  }

  async run(signal: AbortSignal): Promise<void> {
    await Promise.all([this.#keepAsking(signal), this.#keepStoring(signal)]);
    this.#disconnect();
  }

  /** Stores the moment at which an archiver stops. Call it after {@link run}. */
  async finish(signal: AbortSignal): Promise<void> {
    const [source] = await this.#options.members(signal);
    await this.#ask(source?.url ?? null, LAST_REQUEST_TIMEOUT_MS, signal);
    this.#disconnect();

    await this.#store(0, LAST_REQUEST_TIMEOUT_MS, signal);
  }

  async #keepAsking(signal: AbortSignal): Promise<void> {
    const { member, clock } = this.#options;

    // A late answer says little, so the next request follows it at once.
    while (!signal.aborted)
      await Promise.all([this.#ask(member(), REQUEST_TIMEOUT_MS, signal), clock.sleep(ASK_MS, signal)]);
  }

  async #keepStoring(signal: AbortSignal): Promise<void> {
    for (;;) {
      await this.#options.clock.sleep(STORE_MS, signal);
      if (signal.aborted) return;

      await this.#store(LATE_MS, STORE_MS, signal);
    }
  }

  async #ask(url: string | null, limitMs: number, signal: AbortSignal): Promise<void> {
    if (url === null) return;

    const status = await this.#attempt('read a member’s revision', limitMs, signal, async (within) => {
      if (url !== this.#source?.url) this.#disconnect();
      this.#source ??= { url, client: this.#options.connect(url) };
      return await this.readStatus(this.#source.client, within);
    });
    // gRPC would wait longer and longer before it connects again.
    if (status === null) this.#disconnect();
  }

  async #store(toleranceMs: number, limitMs: number, signal: AbortSignal): Promise<void> {
    const { archive, epoch, seenRevision } = this.#options;
    const mark = this.periods.markBeyondLog(seenRevision(), toleranceMs);
    if (mark === null || mark.atMs === this.#storedMs) return;

    await this.#attempt('store the watch mark', limitMs, signal, async (within) => {
      await putWatchMark(archive, epoch, mark, within);
      this.#storedMs = mark.atMs;
    });
  }

  #disconnect(): void {
    this.#source?.client.close();
    this.#source = null;
  }

  async #attempt<T>(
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
