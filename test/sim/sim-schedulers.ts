import { assert } from '../../src/base/assert.ts';
import { describeError } from '../../src/base/errors.ts';
import { StateStoreError } from '../../src/base/ports.ts';
import { SchedulerError } from '../../src/framework/scheduler-error.ts';
import type { SchedulerSnapshot } from '../../src/framework/view/snapshot.ts';
import { MesosError } from '../../src/mesos/errors.ts';
import type { MemberStatus } from '../../src/protocol/member-status.ts';
import type { CrashPlan } from './crash-point.ts';
import { type SimScheduler, type SimSchedulerOptions, startSimScheduler } from './sim-scheduler.ts';

/** The simulated schedulers, one per host. A scheduler is restarted after it exits. */
export interface SimSchedulers {
  /** Starts a scheduler on every host that has none. */
  start(): void;
  /** Returns the scheduler that considers itself active, or `null` if there is none. */
  acting(): SimScheduler | null;
  on(host: string): SimScheduler | undefined;
  snapshot(): SchedulerSnapshot | null;
  /** The active scheduler's host, or any scheduler's host if none is active. */
  readonly host: string;
  readonly hosts: readonly string[];
  /** Whether at least one scheduler is running. */
  readonly run: boolean;
  /** Kills the active scheduler or all schedulers. Each is restarted after `downMs`. */
  kill(why: string, downMs: number, whom?: 'acting' | 'all'): void;
  planCrash(plan: DownPlan | null): void;
  /** Pauses the active scheduler until the returned function is called. */
  pause(): () => void;
  /** Ends the session of the active scheduler. */
  expire(): void;
  /** The kinds of calls that the schedulers made. */
  readonly calls: ReadonlySet<string>;
  readonly crashes: readonly string[];
  /** The total number of passes across all schedulers. */
  passes(): number;
  readonly uninstalled: boolean;
  /** Stops all schedulers. */
  end(): void;
}
/** A crash plan, plus how long the scheduler stays down or paused. */
export type DownPlan = CrashPlan & { readonly downMs: number };

export interface SimSchedulersOptions
  extends Pick<SimSchedulerOptions, 'state' | 'clock' | 'skewMs' | 'story'> {
  readonly hosts: readonly string[];
  /** Returns the configuration and dependencies for the scheduler on this host. */
  readonly given: (
    host: string,
  ) => Pick<
    SimSchedulerOptions,
    'config' | 'random' | 'ids' | 'orderKey' | 'link' | 'members' | 'authorities' | 'archive' | 'recovery'
  >;
  /** Called when a scheduler exits or fails unexpectedly. */
  readonly onFailure: (text: string) => void;
  /** Called when a scheduler is killed or paused. Other schedulers cannot see any state that it has not stored. */
  readonly onGone: () => void;
  readonly onStart: () => void;
  /** Called when the active scheduler receives a status from a supervisor. Not called for other schedulers. */
  readonly onStatus: (status: MemberStatus) => void;
}

/** The delay before restarting a scheduler that exited on its own. */
const RESTART_MS = 5_000;

export function createSimSchedulers(options: SimSchedulersOptions): SimSchedulers {
  const { clock, story, hosts } = options;
  const running = new Map<string, SimScheduler>();
  const calls = new Set<string>();
  const crashes: string[] = [];
  let count = 0;
  let plan: DownPlan | null = null;
  let passesBefore = 0;
  let isEnded = false;
  let uninstalled = false;

  const snapshotOf = (scheduler: SimScheduler | null): SchedulerSnapshot | null =>
    scheduler?.acting()?.snapshot() ?? null;

  const startOn = (host: string) => {
    assert(!running.has(host), `a scheduler is already running on ${host}`);
    count += 1;
    const name = `scheduler ${count}`;
    story.add('world', `${name} is started`);
    const scheduler: SimScheduler = startSimScheduler({
      ...options,
      ...options.given(host),
      name,
      host,
      plan,
      onCrash: (why) => {
        const downMs = plan?.downMs ?? 1_000;
        planCrash(null);
        killAndRestart(scheduler, why, downMs);
      },
      onHold: (why) => {
        const heldMs = plan?.downMs ?? 1_000;
        planCrash(null);
        story.add('world', `${name} is paused`, why);
        void clock.sleep(heldMs).then(pauseUntilCalled(scheduler));
      },
      onStatus: (status) => {
        if (acting() === scheduler) options.onStatus(status);
      },
      onEnd: (end) => {
        if (end === 'uninstalled') uninstalled = true;
        else options.onFailure(`${name} exited unexpectedly`);
      },
      onFailure: (error) => {
        // Some errors are expected to make the scheduler exit. It is then restarted, as in production.
        const why = expectedExitReason(error);
        if (why !== null) killAndRestart(scheduler, why, RESTART_MS);
        else options.onFailure(`${name} ended: ${describeError(error)}\n${(error as Error).stack}`);
      },
    });
    running.set(host, scheduler);
    options.onStart();
    noteCalls();
  };

  const noteCalls = () => {
    for (const { crash } of running.values()) for (const kind of crash.kinds) calls.add(kind);
  };

  const start = () => {
    for (const host of hosts) if (!running.has(host)) startOn(host);
  };

  const killAndRestart = (scheduler: SimScheduler, why: string, downMs: number) => {
    if (running.get(scheduler.host) !== scheduler) return;
    story.add('world', `${scheduler.name} is killed`, why);
    crashes.push(why);
    noteCalls();
    passesBefore += snapshotOf(scheduler)?.counters.passes ?? 0;
    scheduler.kill();
    options.onGone();
    running.delete(scheduler.host);
    void clock.sleep(downMs).then(() => {
      if (!running.has(scheduler.host) && !isEnded) startOn(scheduler.host);
    });
  };

  const pauseUntilCalled = (scheduler: SimScheduler): (() => void) => {
    scheduler.pause();
    options.onGone();
    return () => {
      if (!scheduler.paused) return;
      if (scheduler.alive) story.add('world', `${scheduler.name} is resumed`);
      scheduler.resume();
    };
  };

  const acting = (): SimScheduler | null => {
    const candidates = [...running.values()].filter(
      (scheduler) => !scheduler.paused && scheduler.acting() !== null,
    );
    if (candidates.length < 2) return candidates[0] ?? null;
    const generation = (scheduler: SimScheduler) => snapshotOf(scheduler)?.record?.generation ?? 0;
    return candidates.toSorted((left, right) => generation(right) - generation(left))[0] ?? null;
  };
  const actingOrAny = (): SimScheduler | null => acting() ?? [...running.values()][0] ?? null;

  const planCrash = (next: DownPlan | null) => {
    plan = next;
    for (const { crash } of running.values()) crash.plan(next);
  };

  return {
    start,
    acting,
    on: (host) => running.get(host),
    snapshot: () => snapshotOf(acting()),
    get host() {
      return actingOrAny()?.host ?? (hosts[0] as string);
    },
    hosts,
    get run() {
      return running.size > 0;
    },
    kill: (why, downMs, whom = 'acting') => {
      const scheduler = actingOrAny();
      const chosen = whom === 'all' ? [...running.values()] : scheduler === null ? [] : [scheduler];
      for (const target of chosen) killAndRestart(target, why, downMs);
    },
    planCrash,
    pause: () => {
      const scheduler = actingOrAny();
      return scheduler === null ? () => {} : pauseUntilCalled(scheduler);
    },
    expire: () => actingOrAny()?.expire(),
    get calls() {
      noteCalls();
      return calls;
    },
    crashes,
    passes: () => {
      const passes = [...running.values()].map((scheduler) => snapshotOf(scheduler)?.counters.passes ?? 0);
      return passes.reduce((sum, count) => sum + count, passesBefore);
    },
    get uninstalled() {
      return uninstalled;
    },
    end: () => {
      isEnded = true;
      for (const scheduler of running.values()) scheduler.stop();
    },
  };
}

/** Returns the reason if this error is a legitimate cause for the scheduler to exit, otherwise `null`. */
function expectedExitReason(error: unknown): string | null {
  if (error instanceof SchedulerError) {
    if (error.code === 'not-a-first-start') return 'because it cannot adopt the cluster that it found';
    if (error.code === 'nothing-to-adopt') return `because ${error.message}`;
    if (error.code === 'already-running') return 'because another scheduler is still connected';
    // This conflict occurs after an older copy of the cluster record has been restored.
    if (error.code === 'record-conflict') return 'because another scheduler has written the record';
  }
  // A SUBSCRIBE call that this scheduler aborted may arrive late and replace its current subscription.
  if (error instanceof MesosError && error.code === 'failed-over')
    return 'because another scheduler seems to be active';
  if (error instanceof StateStoreError && error.code === 'unavailable') {
    return 'because its state cannot be read';
  }
  return null;
}
