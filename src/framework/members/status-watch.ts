import { withDeadline } from '../../base/deadline.ts';
import type { Clock } from '../../base/ports.ts';
import { runningClock } from '../../base/running-clock.ts';
import { includesAddress } from '../../protocol/launch.ts';
import type { MemberStatus } from '../../protocol/member-status.ts';
import { type Members, MembersError } from '../../protocol/members-port.ts';
import { readReportOf, ServingJudge } from '../../protocol/serving.ts';
import { servesClients } from '../../reconcile/members/name-tasks.ts';
import type { MemberView } from '../../reconcile/observation.ts';

/** Long-polls every supervisor for its status. */
export interface StatusWatch {
  /** Replaces the set of supervisors to poll. */
  follow(targets: readonly WatchTarget[]): void;
  /** Skips the current retry delay for a task's supervisor. Called when Mesos sends an update for the task. */
  askNow(task: string): void;
  /** Returns the latest known state of each member, keyed by seat ID. */
  views(): ReadonlyMap<string, MemberView>;
  /** After a pause of the scheduler, resolves once each supervisor has answered again, or has had the time to. */
  catchUp(signal: AbortSignal): Promise<void>;
  sequenceOf(seatId: string): number | null;
  stop(): void;
}
export interface WatchTarget {
  readonly seat: string;
  readonly task: string;
  readonly url: string;
  readonly pin?: string | undefined;
}

/** The maximum number of supervisors to poll. It exceeds the number of seats and old disks in any cluster record. */
const WATCHES_MAX = 288;
/** The long-poll duration. After this time a supervisor responds even if its status is unchanged. */
const WAIT_MS = 1_000;
/** Extra time allowed for the response to arrive, on top of the long-poll duration. */
const RESPONSE_MS = 2_000;
/** A shorter pause of the scheduler leaves the statuses fresh enough to decide on. */
const PAUSE_MS_MIN = 500;
const RETRY_FIRST_MS = 100;
/** The retry delay while a new supervisor is starting. */
const RETRY_STARTING_MS = 35;
/** How long a new supervisor counts as starting after Mesos reports on its task. */
const STARTING_MS = 1_500;
/** How long failed polls are retried without backoff, in case the supervisor is still starting. */
const EAGER_MS = 10_000;
/** The maximum retry delay for a supervisor that has never responded. Other supervisors use `RETRY_MAX_MS`. */
const RETRY_AWAITED_MS = 1_000;
const RETRY_MAX_MS = 5_000;

interface Watch {
  target: WatchTarget;
  readonly ended: AbortController;
  retry: AbortController;
  status: MemberStatus | null;
  /** When the supervisor last responded, according to the monotonic clock. */
  answeredAtMs: number;
  requestMs: number;
  /** For how long in all the scheduler had been paused by then. */
  pausedMs: number;
  /** This and the following times are those of the running clock. */
  failingSinceMs: number | null;
  /** When Mesos last sent an update for the task. */
  updatedAtMs: number;
  /** For how long the member has been reporting that it does not serve clients, and when it last did. */
  notServing: { readonly forMs: number; readonly atMs: number } | null;
  /** The first and the latest of the unbroken answers in which etcd has run without a leader. */
  leaderless: { readonly fromMs: number; readonly toMs: number } | null;
  readonly judge: ServingJudge;
}

export function createStatusWatch(options: {
  readonly clock: Clock;
  readonly members: Members;
  /** Called when a supervisor responds or stops responding. */
  readonly onChange: () => void;
}): StatusWatch {
  const { members, onChange } = options;
  const [clock, realClock] = [runningClock(options.clock), options.clock];
  const watches = new Map<string, Watch>();

  const poll = async (watch: Watch): Promise<void> => {
    const after = watch.status?.sequence;
    const wait = after === undefined ? null : { after, waitMs: WAIT_MS };
    const askedAtMs = realClock.monotonicMs();
    const answerMs = RESPONSE_MS + (wait?.waitMs ?? 0);
    const status = await withDeadline(clock, answerMs, watch.ended.signal, (signal) =>
      members.status(watch.target.url, wait, signal, watch.target.pin),
    );
    // A different task's supervisor may be listening on the same address.
    if (status.task !== watch.target.task) {
      throw new MembersError(
        'malformed',
        `the supervisor at ${watch.target.url} belongs to a different task (${status.task})`,
      );
    }
    watch.failingSinceMs = null;
    const [atMs, realAtMs] = [clock.monotonicMs(), realClock.monotonicMs()];
    // This answer has waited through a pause of the scheduler, and may be of any age.
    if (realAtMs - askedAtMs > answerMs) return;
    noteAnswer(watch, status, atMs, realAtMs);
    watch.requestMs = realAtMs - askedAtMs;
    judgeReads(watch, status, [...watches.values()]);
  };

  const keepPolling = async (watch: Watch): Promise<void> => {
    let retryMs = RETRY_FIRST_MS;
    while (!isEnded(watch)) {
      const askedAtMs = clock.monotonicMs();
      const sequence = watch.status?.sequence;
      try {
        await poll(watch);
        retryMs = RETRY_FIRST_MS;
        onChange();
        // Avoid a busy loop if the supervisor responds to every request immediately.
        const pauseMs = watch.status?.sequence === sequence ? UNCHANGED_PAUSE_MS : CHANGED_PAUSE_MS;
        if (clock.monotonicMs() - askedAtMs < pauseMs) await clock.sleep(pauseMs, watch.ended.signal);
      } catch {
        if (isEnded(watch)) return;
        const first = watch.failingSinceMs === null;
        watch.failingSinceMs ??= askedAtMs;
        if (first) onChange();
        watch.retry = new AbortController();
        await clock.sleep(retryMs, AbortSignal.any([watch.ended.signal, watch.retry.signal]));
        retryMs = nextRetryMs(watch, retryMs, clock.monotonicMs());
      }
    }
  };

  const end = (seat: string): void => {
    watches
      .get(seat)
      ?.ended.abort(new MembersError('aborted', 'the scheduler has stopped watching this supervisor'));
    watches.delete(seat);
  };

  return {
    follow(targets) {
      const wanted = new Map(targets.slice(0, WATCHES_MAX).map((target) => [target.seat, target]));
      for (const [seat, watch] of watches) {
        const next = wanted.get(seat);
        // A new scheme or pin must not erase what is known about the member.
        if (next?.task === watch.target.task && includesAddress([next.url], watch.target.url))
          watch.target = next;
        else end(seat);
      }
      for (const target of wanted.values()) {
        if (watches.has(target.seat)) continue;
        const watch = newWatch(target);
        watches.set(target.seat, watch);
        void keepPolling(watch);
      }
    },
    askNow(task) {
      for (const watch of watches.values()) {
        if (watch.target.task !== task) continue;
        watch.updatedAtMs = clock.monotonicMs();
        watch.retry.abort();
      }
    },
    views() {
      const [nowMs, realNowMs] = [clock.monotonicMs(), realClock.monotonicMs()];
      return new Map([...watches].map(([seat, watch]) => [seat, viewOf(watch, nowMs, realNowMs)]));
    },
    catchUp: async (signal) => await catchUp(watches, realClock, signal),
    sequenceOf: (seatId) => watches.get(seatId)?.status?.sequence ?? null,
    stop() {
      for (const seat of [...watches.keys()]) end(seat);
    },
  };
}

/** The minimum intervals between requests to one supervisor, depending on whether its status has changed. */
const UNCHANGED_PAUSE_MS = 20;
const CHANGED_PAUSE_MS = 2;

function nextRetryMs(watch: Watch, retryMs: number, nowMs: number): number {
  if (watch.status === null && nowMs - watch.updatedAtMs < STARTING_MS) return RETRY_STARTING_MS;
  const eager = nowMs - (watch.failingSinceMs ?? nowMs) < EAGER_MS;
  if (eager || watch.retry.signal.aborted) return RETRY_FIRST_MS;
  return Math.min(retryMs * 1.5, watch.status === null ? RETRY_AWAITED_MS : RETRY_MAX_MS);
}

function newWatch(target: WatchTarget): Watch {
  return {
    target,
    ended: new AbortController(),
    retry: new AbortController(),
    status: null,
    answeredAtMs: 0,
    requestMs: 0,
    pausedMs: 0,
    failingSinceMs: null,
    updatedAtMs: Number.NEGATIVE_INFINITY,
    notServing: null,
    leaderless: null,
    judge: new ServingJudge(),
  };
}

function noteAnswer(watch: Watch, status: MemberStatus, atMs: number, realAtMs: number): void {
  // Between two answers that are further apart than a poll lasts, the member may have had a leader.
  const unbroken = realAtMs - watch.answeredAtMs <= WAIT_MS + RESPONSE_MS ? watch.leaderless : null;
  watch.leaderless = seeksLeader(status) ? { fromMs: unbroken?.fromMs ?? atMs, toMs: atMs } : null;
  watch.status = status;
  watch.answeredAtMs = realAtMs;
  watch.pausedMs = realAtMs - atMs;
  // A supervisor that was silent has not observed etcd meanwhile.
  const before = watch.notServing ?? { forMs: 0, atMs };
  const forMs = before.forMs + Math.min(atMs - before.atMs, WAIT_MS + RESPONSE_MS);
  watch.notServing = servesClients(status) ? null : { forMs, atMs };
}

/** Until etcd serves its peers, it cannot hear of a leader. */
function seeksLeader({ phase, etcd, probe }: MemberStatus): boolean {
  return phase === 'running' && etcd?.servesPeers === true && probe?.leaderId === null;
}

async function catchUp(
  watches: ReadonlyMap<string, Watch>,
  realClock: Clock,
  signal: AbortSignal,
): Promise<void> {
  const clock = runningClock(realClock);
  const untilMs = clock.monotonicMs() + WAIT_MS + RESPONSE_MS;
  const isBehind = (watch: Watch): boolean => isUnasked(watch, clock.monotonicMs(), realClock.monotonicMs());
  while ([...watches.values()].some(isBehind) && clock.monotonicMs() < untilMs && !signal.aborted)
    await clock.sleep(UNCHANGED_PAUSE_MS, signal);
}

/** Whether the status is old only because the scheduler was paused. */
function isUnasked(watch: Watch, nowMs: number, realNowMs: number): boolean {
  if (watch.status === null || watch.failingSinceMs !== null) return false;
  return (
    realNowMs - nowMs - watch.pausedMs >= PAUSE_MS_MIN &&
    realNowMs - watch.answeredAtMs >= WAIT_MS + PAUSE_MS_MIN
  );
}

function judgeReads(watch: Watch, status: MemberStatus, all: readonly Watch[]): void {
  const others = all.filter(
    (other) => other !== watch && other.status?.identity?.token === status.identity?.token,
  );
  const peers = others.flatMap((other) => other.status ?? []);
  const judges = others.map(({ judge }) => judge);
  watch.judge.note(readReportOf(status, peers), watch.answeredAtMs, judges);
}

function isEnded(watch: Watch): boolean {
  return watch.ended.signal.aborted;
}

function viewOf(watch: Watch, nowMs: number, realNowMs: number): MemberView {
  return {
    status: watch.status,
    ageMs: watch.status === null ? Number.POSITIVE_INFINITY : realNowMs - watch.answeredAtMs,
    requestMs: watch.requestMs,
    failingMs: watch.failingSinceMs === null ? 0 : Math.max(1, nowMs - watch.failingSinceMs),
    notServingMs: watch.notServing?.forMs ?? 0,
    leaderlessMs: watch.leaderless === null ? undefined : watch.leaderless.toMs - watch.leaderless.fromMs,
    serving: watch.judge.verdict,
    passingMs: watch.judge.passingMs,
  };
}
