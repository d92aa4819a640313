import { withDeadline } from '../../base/deadline.ts';
import { describeError, hasCode } from '../../base/errors.ts';
import { option, sentences } from '../../base/message.ts';
import type { Clock } from '../../base/ports.ts';
import type { HistoryClient } from '../../etcd/history-client.ts';
import { EtcdError } from '../../etcd/port.ts';
import { checkHistory } from '../follow/history-check.ts';
import { type HistoryEnd, readEndOfAncestry } from '../follow/history-end.ts';
import type { Archive, Epoch } from '../log/archive.ts';
import { isDataError } from '../recovery/unusable-source.ts';
import { findAncestry, withoutAncestors } from '../restore/ancestry.ts';
import type { RevisionWatcherOptions } from './revision-watcher.ts';

const ANSWER_MS_MAX = 10_000;

export interface EndCheckAccess extends Pick<RevisionWatcherOptions, 'connect'> {
  readonly connectToHistory?: (url: string) => HistoryClient;
}

interface Opened {
  readonly archive: Archive;
  readonly epoch: Epoch;
}

interface Unchecked {
  readonly opened: Opened;
  readonly end: HistoryEnd;
}

/**
 * Rule F11 for a scheduler. A site that is reverted to a snapshot keeps its epoch and uses its revisions again, and its archive may lie
 * elsewhere. So no write and no snapshot is read for the archive until a member is seen to continue the archive's end.
 */
export class EndCheck {
  readonly #access: EndCheckAccess;
  readonly #clock: Clock;
  readonly #currentEpoch: () => number | undefined;
  #unchecked: Unchecked | null = null;

  constructor(access: EndCheckAccess, clock: Clock, currentEpoch: () => number | undefined) {
    this.#access = access;
    this.#clock = clock;
    this.#currentEpoch = currentEpoch;
  }

  /** Call it before each archiver. Damage must not stop the backups, so it leaves nothing to compare. */
  async expect(opened: Opened, signal: AbortSignal): Promise<void> {
    const { archive, epoch } = opened;
    if (this.#access.connectToHistory === undefined) return;

    try {
      // A recovery changes what the epoch inherits.
      const ancestry = withoutAncestors(await findAncestry(archive, epoch.document.epoch, signal));
      const end = { ...(await readEndOfAncestry(archive, ancestry, signal)), position: null };
      this.#unchecked = end.revision === 0n ? null : { opened, end };
    } catch (error) {
      if (!isDataError(error)) throw error;
      this.#unchecked = null;
    }
  }

  readonly connect: EndCheckAccess['connect'] = (url, purpose) => {
    const client = this.#access.connect(url, purpose);
    if (this.#unchecked === null) return client;

    const verify = (signal: AbortSignal): Promise<void> => this.#verify(url, signal);
    return {
      ...client,
      async *watchAll(start, signal, isWhole) {
        await verify(signal);
        yield* client.watchAll(start, signal, isWhole);
      },
      async *snapshot(signal) {
        await verify(signal);
        yield* client.snapshot(signal);
      },
    };
  };

  /** Rejects with an {@link EtcdError} if the member has another history, or does not say. */
  async #verify(url: string, signal: AbortSignal): Promise<void> {
    const unchecked = this.#unchecked;
    if (unchecked === null || unchecked.opened.epoch.document.epoch !== this.#currentEpoch()) return;

    const evidence = await this.#findOther(url, unchecked.end, signal);
    if (evidence === null) {
      if (this.#unchecked === unchecked) this.#unchecked = null;
      return;
    }

    const { store, id } = unchecked.opened.archive;
    const advice = sentences`Keep it, and set ${option('--archive')} to an empty location, with ${option('--archive-given-up', id)}`;
    throw new EtcdError('other', `the cluster does not continue ${store.place}: ${evidence}. ${advice}`);
  }

  async #findOther(url: string, end: HistoryEnd, signal: AbortSignal): Promise<string | null> {
    const client = this.#access.connectToHistory?.(url);
    if (client === undefined) return null;

    try {
      const verdict = await withDeadline(this.#clock, ANSWER_MS_MAX, signal, (within) =>
        checkHistory(client, end, within),
      );
      return verdict.kind === 'other' ? verdict.reason : null;
    } catch (cause) {
      // Under this alarm etcd refuses reads, and its last writes must still be archived.
      if (hasCode(cause, 'corrupt-cluster')) return null;
      throw cause instanceof EtcdError
        ? cause
        : new EtcdError('unavailable', describeError(cause), { cause });
    } finally {
      client.close();
    }
  }
}
