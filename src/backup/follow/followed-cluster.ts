import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { HistoryClient } from '../../etcd/history-client.ts';
import { EtcdError, type EtcdStatus } from '../../etcd/port.ts';
import type { FollowedEndpoint } from '../../protocol/api/follower-view.ts';
import { isScanLong } from '../../protocol/long-scans.ts';
import type { ArchiveSource } from '../archiver/revision-watcher.ts';
import { laterOf } from '../backend/revision-key.ts';
import { readEvent } from '../format/events.ts';
import {
  checkHistory,
  findContradiction,
  type HistoryVerdict,
  isCompacted,
  readCurrentStatus,
} from './history-check.ts';
import { type HistoryEnd, keepLastEvents } from './history-end.ts';
import type { RaftPosition } from './raft-position.ts';

export interface FollowedClusterOptions {
  /** The client URLs. Like `etcdctl`, a follower uses no others. */
  readonly endpoints: readonly string[];
  readonly connect: (url: string) => HistoryClient;
  readonly clock: Clock;
  readonly log: Logger;
}

interface Endpoint extends Omit<FollowedEndpoint, 'revision'> {
  /** Each failure closes it, because a restored etcd never answers a request with a token from before. */
  client: HistoryClient | null;
  /** `null` while it is away. */
  status: EtcdStatus | null;
  /** The history that `state` refers to. */
  checkedFor: History | null;
  /** Where it was when it last served the expected history. */
  position: RaftPosition | null;
}

/** The end of the history that is being archived. It moves on with what the members send. */
interface History extends Pick<HistoryEnd, 'clusterId'> {
  revision: bigint;
  readonly events: Uint8Array[];
  position: RaftPosition | null;
}

/** The problem of an endpoint until its first probe has ended. */
export const NOT_ASKED = 'it has not answered yet';

const PROBE_MS = 2_000;
const PROBE_AGAIN_MS = 500;
const ANSWER_MS_MAX = 5_000;
/** One member may have been emptied while the others elect a leader. They get this long to show the old history. */
const OTHERS_MS_MAX = 15_000;
const VERDICT_RANKS = { same: 0, unchecked: 1, other: 2 };

/** Probes the endpoints of an etcd that somebody else runs, and holds each against the archived history (rule F2). */
export class FollowedCluster {
  readonly #options: FollowedClusterOptions;
  readonly #endpoints: readonly Endpoint[];
  #history: History | null = null;
  #divergedAtMs: number | null = null;

  constructor(options: FollowedClusterOptions) {
    this.#options = options;
    this.#endpoints = options.endpoints.map((url) => ({
      url,
      client: null,
      state: 'away',
      problem: NOT_ASKED,
      status: null,
      checkedFor: null,
      position: null,
    }));
  }

  /** Probes until `signal` aborts. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.probe(signal);
      await this.#options.clock.sleep(this.members.length > 0 ? PROBE_MS : PROBE_AGAIN_MS, signal);
    }
    for (const { client } of this.#endpoints) client?.close();
  }

  /** Asks every endpoint once. Never rejects. */
  async probe(signal: AbortSignal): Promise<void> {
    await Promise.allSettled(this.#endpoints.map((endpoint) => this.#check(endpoint, false, signal)));
  }

  /** From now on, only a member that continues this history counts as serving. With `null`, every member does. */
  expect(end: HistoryEnd | null): void {
    this.#history = end && { ...end, events: [...end.events] };
    this.#divergedAtMs = null;
    for (const endpoint of this.#endpoints) endpoint.position = null;
  }

  /** Like {@link expect}, and resolves with the best verdict of any endpoint, or with `null` if none answers. */
  async compare(end: HistoryEnd, signal: AbortSignal): Promise<HistoryVerdict | null> {
    this.expect(end);

    for (;;) {
      const checks = this.#endpoints.map((endpoint) => this.#check(endpoint, true, signal));
      const results = await Promise.allSettled(checks);
      signal.throwIfAborted();

      const verdicts = results.flatMap((result) => (result.status === 'fulfilled' ? result.value : []));
      const [best] = verdicts.toSorted((one, other) => VERDICT_RANKS[one.kind] - VERDICT_RANKS[other.kind]);
      if (best === undefined) return null;
      if (best.kind !== 'other' || this.divergence !== null) return best;

      await this.#options.clock.sleep(PROBE_AGAIN_MS, signal);
    }
  }

  /** Moves the end of the history past events that a checked member has sent. */
  advance(events: Iterable<Uint8Array>): void {
    const history = this.#history;
    const last: Uint8Array[] = [];
    keepLastEvents(last, events);

    const newest = last.at(-1);
    const revision = newest === undefined ? 0n : readEvent(newest).modRevision;
    if (history === null || revision <= history.revision) return;

    history.revision = revision;
    keepLastEvents(history.events, last);
  }

  /** Rejects with an {@link EtcdError} unless the member is seen to continue the history. */
  async verify(url: string, signal: AbortSignal): Promise<HistoryVerdict> {
    const verdict = await this.#check(this.#findEndpoint(url), true, signal);
    if (verdict.kind === 'other') {
      throw new EtcdError('other', `${url} has another history: ${verdict.reason}`);
    }
    return verdict;
  }

  /** Whether the member's later writes may follow this revision in a log without a gap. Rejects like {@link verify}. */
  async continuesAfter(url: string, revision: bigint, signal: AbortSignal): Promise<boolean> {
    const isEnd = revision === this.#history?.revision;
    const { kind } = await this.verify(url, signal);
    if (isEnd && kind === 'unchecked') return false;

    // The end may be that of a full backup, or of the other location's log, from beyond an unchecked gap.
    const endpoint = this.#findEndpoint(url);
    return !(await this.#ask(endpoint, signal, (client, within) => isCompacted(client, revision, within)));
  }

  /**
   * Adds the last events of a new full backup to the history, because no watch may have sent them. Rejects with an
   * {@link EtcdError} if a member that is being archived has others.
   */
  async admit(events: readonly Uint8Array[], signal: AbortSignal): Promise<void> {
    const history = this.#history;
    if (history === null) throw new EtcdError('aborted', 'nothing is being archived');
    this.advance(events);

    const reason = await this.findOther({ ...history, events }, signal);
    if (reason !== null)
      throw new EtcdError('other', `etcd’s history has changed during the backup: ${reason}`);
  }

  /** Says why a member that is being archived does not continue this end, or resolves with `null`. */
  async findOther(end: HistoryEnd, signal: AbortSignal): Promise<string | null> {
    const checks = this.#select('serving').map((endpoint) =>
      this.#ask(endpoint, signal, (client, within) => checkHistory(client, end, within)),
    );

    // A member that does not answer is compared when it returns.
    for (const check of await Promise.allSettled(checks)) {
      if (check.status === 'fulfilled' && check.value.kind === 'other') return check.value.reason;
    }
    return null;
  }

  get end(): HistoryEnd | null {
    return this.#history;
  }

  /** Those that serve, the leader last. */
  get members(): readonly ArchiveSource[] {
    const leads = ({ status }: Endpoint): number => Number(status?.leaderId === status?.memberId);
    return this.#select('serving')
      .toSorted((one, other) => leads(one) - leads(other))
      .map(({ url, status }) => ({ url, revision: BigInt(status?.revision ?? 0) }));
  }

  get revision(): bigint {
    return this.members.map(({ revision = 0n }) => revision).reduce(laterOf, 0n);
  }

  /** That of any member that serves. */
  get status(): EtcdStatus | null {
    return this.#select('serving')[0]?.status ?? null;
  }

  get isTooLargeToHash(): boolean {
    return this.#endpoints.some(({ status }) => isScanLong(status));
  }

  /** Why no endpoint continues the history, or `null` while one may. */
  get divergence(): string | null {
    const diverged = this.#select('diverged');
    const nowMs = this.#options.clock.monotonicMs();
    const hasWaited = nowMs - (this.#divergedAtMs ?? nowMs) >= OTHERS_MS_MAX;

    return hasWaited || diverged.length === this.#endpoints.length ? (diverged[0]?.problem ?? null) : null;
  }

  /** The history of a new epoch: that of the endpoint with the highest revision. `null` if none answers. */
  get present(): HistoryEnd | null {
    const [status] = this.#endpoints
      .flatMap((endpoint) => endpoint.status ?? [])
      .toSorted((one, other) => Number(BigInt(other.revision) - BigInt(one.revision)));
    if (status === undefined) return null;

    return { clusterId: status.clusterId, revision: 0n, events: [], position: toPosition(status) };
  }

  view(): FollowedEndpoint[] {
    return this.#endpoints.map(({ url, state, problem, status }) => ({
      url,
      state,
      problem,
      revision: status?.revision ?? null,
    }));
  }

  #findEndpoint(url: string): Endpoint {
    const endpoint = this.#endpoints.find((one) => one.url === url);
    if (endpoint === undefined || this.#history === null) {
      throw new EtcdError('aborted', `${url} is not being archived`);
    }
    return endpoint;
  }

  #select(wanted: Endpoint['state']): readonly Endpoint[] {
    return this.#endpoints.filter(
      ({ state, checkedFor }) => state === wanted && checkedFor === this.#history,
    );
  }

  /** @param comparesKeys if not, a member that served at its last probe is judged by its status alone */
  async #check(endpoint: Endpoint, comparesKeys: boolean, signal: AbortSignal): Promise<HistoryVerdict> {
    const history = this.#history;
    const end = history && { ...history, events: [...history.events] };
    const isTrusted = !comparesKeys && this.#select('serving').includes(endpoint);

    const verdict = await this.#ask(endpoint, signal, (client, within) =>
      judge(client, end, isTrusted, within),
    );
    // A status alone must not overrule a comparison that has failed in the meantime.
    const isOutdated = history !== this.#history || (isTrusted && endpoint.state !== 'serving');
    if (!isOutdated) this.#noteVerdict(endpoint, verdict);
    return verdict;
  }

  async #ask<T>(
    endpoint: Endpoint,
    signal: AbortSignal,
    read: (client: HistoryClient, within: AbortSignal) => Promise<T>,
  ): Promise<T> {
    endpoint.client ??= this.#options.connect(endpoint.url);
    const { client } = endpoint;

    try {
      return await withDeadline(this.#options.clock, ANSWER_MS_MAX, signal, (within) => read(client, within));
    } catch (cause) {
      if (!signal.aborted && client === endpoint.client) {
        client.close();
        endpoint.client = null;
        this.#note(endpoint, { state: 'away', problem: describeError(cause), status: null });
      }
      throw new EtcdError('unavailable', describeError(cause), { cause });
    }
  }

  #noteVerdict(endpoint: Endpoint, verdict: HistoryVerdict): void {
    const { status } = verdict;
    if (verdict.kind === 'other') {
      this.#note(endpoint, { state: 'diverged', problem: verdict.reason, status });
      this.#withdrawPosition(endpoint, status);
      return;
    }

    this.#note(endpoint, { state: 'serving', problem: null, status });
    endpoint.position = toPosition(status);
    const history = this.#history;
    if (history !== null && BigInt(status.raftAppliedIndex) > BigInt(history.position?.index ?? -1)) {
      history.position = endpoint.position;
    }
  }

  /**
   * A member that is replaced between two probes passes the second by its status alone. The position that it has given
   * then must not count against the other members.
   */
  #withdrawPosition(diverged: Endpoint, status: EtcdStatus): void {
    const history = this.#history;
    if (history?.position !== diverged.position || findContradiction(status, history) !== null) return;

    const [furthest] = this.#endpoints
      .flatMap((endpoint) => (endpoint === diverged ? [] : (endpoint.position ?? [])))
      .toSorted((one, other) => Number(BigInt(other.index) - BigInt(one.index)));
    history.position = furthest ?? history.position;
  }

  #note(endpoint: Endpoint, found: Pick<Endpoint, 'state' | 'problem' | 'status'>): void {
    const { clock, log } = this.#options;
    const { state, problem } = found;
    if (state !== endpoint.state) {
      if (problem === null) log.info('an endpoint serves', { url: endpoint.url });
      else log.warn('an endpoint cannot be archived', { url: endpoint.url, state, problem });
    }
    Object.assign(endpoint, found, { checkedFor: this.#history });

    const hasDiverged = this.#select('serving').length === 0 && this.#select('diverged').length > 0;
    this.#divergedAtMs = hasDiverged ? (this.#divergedAtMs ?? clock.monotonicMs()) : null;
  }
}

async function judge(
  client: HistoryClient,
  end: HistoryEnd | null,
  isTrusted: boolean,
  signal: AbortSignal,
): Promise<HistoryVerdict> {
  if (end !== null && !isTrusted) return await checkHistory(client, end, signal);

  const status = await readCurrentStatus(client, signal);
  if (end === null || findContradiction(status, end) === null) return { kind: 'same', status };
  return await checkHistory(client, end, signal);
}

function toPosition({ raftTerm, raftAppliedIndex, revision }: EtcdStatus): RaftPosition {
  return { term: raftTerm, index: raftAppliedIndex, revision };
}
