import { orAborted, withDeadline } from '../base/deadline.ts';
import type { Clock } from '../base/ports.ts';
import { runningClock } from '../base/running-clock.ts';
import { type EtcdClient, EtcdError, type EtcdStatus } from '../etcd/port.ts';
import type { EtcdMember, MemberStatus, Probe } from '../protocol/member-status.ts';
import { FAILING_MS } from '../protocol/serving.ts';

/** The result of one successful poll of etcd. */
export interface PollResult {
  readonly status: EtcdStatus;
  readonly members: readonly EtcdMember[];
  /** True if a linearizable read succeeded before the status was requested. */
  readonly confirmed: boolean;
}

export interface EtcdMonitorOptions {
  readonly clock: Clock;
  readonly client: EtcdClient;
  /** Whether the client has a certificate or a password. Default: no. */
  readonly hasUser?: () => boolean;
  /**
   * Called after a successful poll, unless the last call is still running. The polls and reads do not wait for it,
   * because it writes to the member's disk, which may be slow.
   */
  readonly onPoll: (look: PollResult) => Promise<void>;
  /** Called when etcd rejects a poll because authentication is enabled. In that case etcd is still serving. */
  readonly onRefused: () => void;
  /** Called after a successful quorum check, with the monotonic time at which the check began. */
  readonly onQuorum: (atMs: number) => void;
  /** Called whenever the result of `probe()` may have changed. */
  readonly onChange: () => void;
}

/** The short poll interval, used while etcd's state is changing. */
export const UNSETTLED_MS = 100;
const SETTLED_MS = 500;
/** The poll interval after etcd has logged a change of leader. Its status shows the new term a few disk writes later. */
const ELECTION_MS = 5;
const ELECTION_FOR_MS = 200;
/** How long the short poll interval stays in effect after etcd's state has changed. */
const UNSETTLED_FOR_MS = 5_000;
/** The timeout for requests that etcd serves without contacting other members. Such requests should be fast. */
const LOCAL_MS_MAX = 2_000;
/** How long a quorum check waits for its linearizable read, which hangs if there is no quorum. */
const CONFIRM_MS_MAX = 1_000;
/** The poll interval for the cluster version, which changes only once per upgrade. */
const VERSION_EVERY_MS = 1_500;
/** The poll interval for the state of authentication. Each request adds a Raft log entry, so only the leader asks. */
const AUTH_EVERY_MS = 2_000;
/** The minimum interval between requests for the alarm list. */
const ALARMS_EVERY_MS = LOCAL_MS_MAX;
/** The number of consecutive failed polls after which etcd is considered unresponsive. */
const FAILURES_MAX = 2;

/** The state of etcd according to the latest polls. */
type PollState =
  /** etcd is not responding, or has not been polled yet. */
  | { readonly kind: 'silent' }
  /** etcd is responding, but rejects unauthenticated status requests. */
  | { readonly kind: 'refused'; readonly failures: number }
  | {
      readonly kind: 'answered';
      /** The number of failed polls since the last successful poll. */
      readonly failures: number;
      /** The monotonic time at which the status request was sent. */
      readonly atMs: number;
      readonly status: EtcdStatus;
      readonly members: readonly EtcdMember[];
    };
const SILENT: PollState = { kind: 'silent' };

/** The result of a successful quorum check. */
interface Confirmed {
  /** The monotonic time at which the request was sent. */
  readonly atMs: number;
  readonly needsUser: boolean;
  /** `null` if etcd requires authentication to list the members. */
  readonly members: readonly EtcdMember[] | null;
}

/** The cached alarm list. `errors` is what etcd's status reported in its `errors` field when the list was fetched. */
interface KnownAlarms {
  readonly errors: string;
  readonly alarms: Probe['alarms'];
}
const NO_ALARMS: KnownAlarms = { errors: '', alarms: [] };

/** Polls the local etcd over loopback for the lifetime of one etcd process. */
export class EtcdMonitor {
  readonly #options: EtcdMonitorOptions;
  /** For timeouts. Ages are in real time. */
  readonly #running: Clock;
  readonly #isVersionDue: () => boolean;
  readonly #areAlarmsDue: () => boolean;
  readonly #isAuthDue: () => boolean;
  #isAuthEnabled: boolean | null = null;
  #seen: PollState = SILENT;
  #changedAtMs: number;
  /** The term that etcd last reported before it logged a change of leader. */
  #election: { readonly term: string | null; readonly atMs: number } | null = null;
  #pause = new AbortController();
  #confirmed: Confirmed | null = null;
  /** When a linearizable read last completed, by both clocks. */
  #lastRead: { readonly atMs: number; readonly runningMs: number } | null = null;
  /** The quorum check in progress, if any. */
  #confirmation: { isOutdated: boolean } | null = null;
  #isHandlingPoll = false;
  #clusterVersion: string | null = null;
  #known = NO_ALARMS;

  constructor(options: EtcdMonitorOptions) {
    this.#options = options;
    this.#running = runningClock(options.clock);
    this.#isVersionDue = onceEvery(options.clock, VERSION_EVERY_MS);
    this.#areAlarmsDue = onceEvery(options.clock, ALARMS_EVERY_MS);
    this.#isAuthDue = onceEvery(options.clock, AUTH_EVERY_MS);
    this.#changedAtMs = options.clock.monotonicMs();
  }

  /** Polls until `signal` aborts. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    signal.addEventListener('abort', () => this.#pause.abort(), { once: true });
    while (!signal.aborted) {
      await this.#poll(signal);
      const isElecting = this.#isElecting();
      if (!isElecting) void this.#confirm(signal);
      void this.#readVersion(signal);
      void this.#readAlarms(signal);
      void this.#readAuthentication(signal);
      this.#pause = new AbortController();
      const pauseMs = isElecting ? ELECTION_MS : this.#isSettled() ? SETTLED_MS : UNSETTLED_MS;
      if (!signal.aborted) await this.#options.clock.sleep(pauseMs, this.#pause.signal);
    }
    this.#note(SILENT);
  }

  /**
   * Call this after changing etcd's state, so that etcd is polled more often. Also discards the result of the last
   * quorum check, unless `keepsQuorum` is set.
   */
  noteChange({ keepsQuorum = false } = {}): void {
    this.#changedAtMs = this.#options.clock.monotonicMs();
    this.#pause.abort();
    if (keepsQuorum) return;
    this.#confirmed = null;
    if (this.#confirmation !== null) this.#confirmation.isOutdated = true;
  }

  /** Call this when etcd logs a change of leader. Proxies hold their clients' requests until the status shows it. */
  noteElection(): void {
    this.#election = { term: termOf(this.#seen), atMs: this.#options.clock.monotonicMs() };
    this.#pause.abort();
  }

  /** Returns `null` if etcd is not responding or requires authentication. */
  probe(): Probe | null {
    if (this.#seen.kind !== 'answered') return null;
    const { atMs, status, members } = this.#seen;
    const oldestMs = Math.min(atMs, this.#confirmed?.atMs ?? atMs);
    const nowMs = this.#options.clock.monotonicMs();
    return {
      ageMs: Math.max(0, nowMs - oldestMs),
      ...(this.#lastRead && {
        readAgeMs: Math.max(0, nowMs - this.#lastRead.atMs),
        readTriedMs: Math.max(0, this.#running.monotonicMs() - this.#lastRead.runningMs),
      }),
      ...status,
      errors: [...status.errors],
      confirmedMembers: this.#confirmed?.members ?? null,
      localMembers: members,
      clusterVersion: this.#clusterVersion,
      alarms: this.#known.alarms,
    };
  }

  needsUser(): MemberStatus['needsUser'] {
    const needsUser = this.#seen.kind === 'refused' || this.#confirmed?.needsUser === true;
    return needsUser ? { quorum: this.#confirmed !== null } : null;
  }

  /** Returns `null` if it is not known. Without a user, etcd's refusals tell. With one, etcd has to be asked. */
  isAuthEnabled(): boolean | null {
    if (this.needsUser() !== null) return true;
    if (this.#options.hasUser?.() === true) return this.#isAuthEnabled;
    return this.#confirmed === null ? null : false;
  }

  /** Records a poll result. Polling speeds up if the leader, the member list or etcd's availability has changed. */
  #note(next: PollState): void {
    if (shapeOf(next) !== shapeOf(this.#seen)) this.#changedAtMs = this.#options.clock.monotonicMs();
    this.#seen = next;
    if (next.kind !== 'refused' && !hasLeader(next)) this.#confirmed = null;
  }

  #isElecting(): boolean {
    const election = this.#election;
    if (election === null || termOf(this.#seen) !== election.term) return false;
    return this.#options.clock.monotonicMs() - election.atMs < ELECTION_FOR_MS;
  }

  #isSettled(): boolean {
    const isFirm = this.#seen.kind === 'refused' || hasLeader(this.#seen);
    return isFirm && this.#options.clock.monotonicMs() - this.#changedAtMs >= UNSETTLED_FOR_MS;
  }

  async #poll(signal: AbortSignal): Promise<void> {
    const { clock, client, onRefused, onChange } = this.#options;
    const atMs = clock.monotonicMs();
    const confirmed = this.#confirmed !== null;
    try {
      const answer = await withDeadline(this.#running, LOCAL_MS_MAX, signal, async (within) => {
        const status = await client.status(within);
        return { status, members: status.isLearner ? [] : await client.members(within) };
      });
      this.#note({ kind: 'answered', failures: 0, atMs, ...answer });
      this.#handlePoll({ ...answer, confirmed });
    } catch (error) {
      if (signal.aborted) return;
      if (isRefusal(error)) {
        this.#note({ kind: 'refused', failures: 0 });
        onRefused();
      } else if (!this.#noteFailure()) return;
    }
    onChange();
  }

  #handlePoll(result: PollResult): void {
    if (this.#isHandlingPoll) return;
    this.#isHandlingPoll = true;
    const done = (): void => {
      this.#isHandlingPoll = false;
      this.#options.onChange();
    };
    this.#options.onPoll(result).then(done, done);
  }

  /** Records a failed poll. Returns `true` if this failure caused etcd to be marked as unresponsive. */
  #noteFailure(): boolean {
    if (this.#seen.kind === 'silent') return false;
    const failures = this.#seen.failures + 1;
    this.#note(failures < FAILURES_MAX ? { ...this.#seen, failures } : SILENT);
    return failures >= FAILURES_MAX;
  }

  /** Checks for a quorum in the background, so that a hanging read never delays the status polls. */
  async #confirm(signal: AbortSignal): Promise<void> {
    const { clock, client, onChange } = this.#options;
    const seen = this.#seen;
    if (this.#confirmation !== null || seen.kind === 'silent') return;
    if (seen.kind === 'answered' && seen.status.isLearner) return;
    const confirmation = { isOutdated: false };
    this.#confirmation = confirmation;
    const atMs = clock.monotonicMs();
    try {
      const confirmed = await withDeadline(this.#running, CONFIRM_MS_MAX, signal, async (within) => {
        const { needsUser } = await orAborted(within, this.#read(signal));
        if (!signal.aborted) this.#options.onQuorum(atMs);
        return { atMs, needsUser, members: await unlessRefused(client.members(within)) };
      });
      // A new member's IDs are trusted only after a successful quorum check, so poll right after the first success.
      if (this.#confirmed === null && hasLeader(this.#seen)) this.#pause.abort();
      if (!confirmation.isOutdated) this.#confirmed = confirmed;
    } catch {
      this.#confirmed = null;
    } finally {
      this.#confirmation = null;
    }
    if (!signal.aborted) onChange();
  }

  /** The read outlives its quorum check. A late response is too old to act on, but tells a slow disk from a hung one. */
  async #read(signal: AbortSignal): ReturnType<EtcdClient['confirmQuorum']> {
    const { clock, client } = this.#options;
    const result = await withDeadline(this.#running, FAILING_MS, signal, (within) =>
      client.confirmQuorum(within),
    );
    this.#lastRead = { atMs: clock.monotonicMs(), runningMs: this.#running.monotonicMs() };
    return result;
  }

  async #readVersion(signal: AbortSignal): Promise<void> {
    if (this.#seen.kind !== 'answered' || !this.#isVersionDue()) return;
    const { client, onChange } = this.#options;
    const before = this.#clusterVersion;
    try {
      this.#clusterVersion = await withDeadline(this.#running, LOCAL_MS_MAX, signal, client.clusterVersion);
    } catch {
      this.#clusterVersion = null;
    }
    if (!signal.aborted && this.#clusterVersion !== before) onChange();
  }

  async #readAuthentication(signal: AbortSignal): Promise<void> {
    const { client, hasUser, onChange } = this.#options;
    const seen = this.#seen;
    const isLeader = seen.kind === 'answered' && seen.status.leaderId === seen.status.memberId;
    if (!isLeader) this.#isAuthEnabled = null;
    if (!isLeader || hasUser?.() !== true || !this.#isAuthDue()) return;
    const before = this.#isAuthEnabled;
    const read = withDeadline(
      this.#running,
      LOCAL_MS_MAX,
      signal,
      async (within) => await client.authState?.(within),
    );
    this.#isAuthEnabled = (await read.catch(() => null))?.isEnabled ?? null;
    if (!signal.aborted && this.#isAuthEnabled !== before) onChange();
  }

  /**
   * Fetches the alarm list. Each fetch adds a Raft log entry, so the list is fetched only when the `errors` field of
   * etcd's status changes. `errors` also names the alarms, but its text varies too much between etcd versions to be
   * parsed.
   */
  async #readAlarms(signal: AbortSignal): Promise<void> {
    const errors = this.#seen.kind === 'answered' ? this.#seen.status.errors.join('\n') : '';
    if (errors === '') this.#known = NO_ALARMS;
    if (errors === this.#known.errors || this.#confirmed === null || !this.#areAlarmsDue()) return;
    const { client, onChange } = this.#options;
    try {
      const alarms = await withDeadline(this.#running, LOCAL_MS_MAX, signal, client.alarms);
      this.#known = { errors, alarms: [...alarms] };
    } catch {
      // Keep reporting the cached alarms until a request succeeds.
      return;
    }
    if (!signal.aborted) onChange();
  }
}

function shapeOf(seen: PollState): string {
  if (seen.kind !== 'answered') return seen.kind;
  const { status, members } = seen;
  return JSON.stringify([status.leaderId, status.isLearner, members]);
}

const termOf = (seen: PollState): string | null => (seen.kind === 'answered' ? seen.status.raftTerm : null);

function hasLeader(seen: PollState): boolean {
  return seen.kind === 'answered' && !seen.status.isLearner && seen.status.leaderId !== null;
}

function isRefusal(error: unknown): boolean {
  return error instanceof EtcdError && error.code === 'needs-user';
}

async function unlessRefused<T>(answer: Promise<T>): Promise<T | null> {
  try {
    return await answer;
  } catch (error) {
    if (isRefusal(error)) return null;
    throw error;
  }
}

/** Creates a function that returns `true` at most once per `durationMs`. */
function onceEvery(clock: Clock, durationMs: number): () => boolean {
  let lastMs = Number.NEGATIVE_INFINITY;
  return () => {
    const nowMs = clock.monotonicMs();
    if (nowMs - lastMs < durationMs) return false;
    lastMs = nowMs;
    return true;
  };
}
