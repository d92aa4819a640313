import { assert } from '../base/assert.ts';
import { describeError } from '../base/errors.ts';
import { type Clock, ProcessError, type Processes, type RunningProcess } from '../base/ports.ts';
import {
  createExitReasonTracker,
  reportsPortCheck,
  reportsRejectedConnection,
  reportsRemoval,
  reportsServingPeers,
} from '../etcd/log-line.ts';
import { decideRestart, type ExitDecision } from './restart-policy.ts';

export interface EtcdCommand {
  readonly command: string;
  readonly args: readonly string[];
  readonly cwd: string;
  readonly env: Readonly<Record<string, string>>;
  readonly inherited?: number | undefined;
}
/** Called for each start and restart. Once etcd has served requests, the command must not bootstrap a new cluster. */
export type StartPlan = (hasServed: boolean) => EtcdCommand;

export interface LastExit {
  readonly code: number | null;
  readonly signal: string | null;
  /** The etcd log line that explains the exit, or the reason why etcd could not be started. */
  readonly line: string;
}

export interface EtcdProcessOptions {
  readonly clock: Clock;
  readonly processes: Processes;
  /** Called for every etcd log line, except those that health checks cause. */
  readonly onLine: (line: string) => void;
  /** Called when etcd has started. The `ended` signal aborts when the process exits. */
  readonly onStarted: (pid: number, ended: AbortSignal) => void;
  /** Called when etcd exits or fails to start. */
  readonly onEnded: (exit: LastExit, decision: ExitDecision) => Promise<void>;
  /** Decides whether to restart etcd. If the result is `later`, this function is called again after a delay. */
  readonly mayRestart: () => Promise<'yes' | 'later' | 'no'>;
  readonly onChange: () => void;
}

type State =
  | { readonly kind: 'down' }
  | { readonly kind: 'running'; readonly run: Run; readonly process: RunningProcess }
  /** etcd has exited and will be restarted after a delay. */
  | { readonly kind: 'backing-off' };

/** The state shared by one call to `start` and all the automatic etcd restarts that follow it. */
interface Session {
  readonly plan: StartPlan;
  stopping: boolean;
  hasServed: boolean;
  /** Abort this controller to skip the current restart delay. */
  pause: AbortController;
  ended: Promise<void>;
}

interface Run {
  readonly startedAtMs: number;
  servingSinceMs: number | null;
  /** Aborts when etcd exits, or when etcd logs that it accepts peer connections. */
  readonly starting: AbortController;
  loggedRemoval: boolean;
}

/** How long to wait for etcd to exit after SIGKILL. A process that is stuck in the kernel may never exit. */
const KILL_MS_MAX = 10_000;
/** The delay before `mayRestart` is called again after it returned `later`. */
const RECHECK_MS = 5_000;
/**
 * How long to wait for etcd to log that it accepts peer connections. After this time, the supervisor assumes that etcd
 * accepts them.
 */
const PEERS_MS_MAX = 1_500;
/**
 * How long to wait for etcd to open its ports. The database size does not matter, because etcd opens its ports before
 * it reads any data.
 */
const LISTEN_MS_MAX = 100;

/** Starts etcd, restarts it whenever it exits, and stops it on request. */
export class EtcdProcess {
  readonly #options: EtcdProcessOptions;
  #state: State = { kind: 'down' };
  #session: Session | null = null;
  #restarts = 0;
  #lastExit: LastExit | null = null;

  constructor(options: EtcdProcessOptions) {
    this.#options = options;
  }

  get state(): State['kind'] {
    return this.#state.kind;
  }
  get pid(): number {
    return this.#state.kind === 'running' ? this.#state.process.pid : 0;
  }
  /** The number of automatic restarts since the supervisor started. */
  get restarts(): number {
    return this.#restarts;
  }
  get lastExit(): LastExit | null {
    return this.#lastExit;
  }
  /** True once etcd has logged that it accepts peer connections, or has been running for {@link PEERS_MS_MAX}. */
  get servesPeers(): boolean {
    if (this.#state.kind !== 'running') return false;
    const { starting, startedAtMs } = this.#state.run;
    return starting.signal.aborted || this.#options.clock.monotonicMs() - startedAtMs >= PEERS_MS_MAX;
  }

  /** Resolves when etcd logs that it serves its peers, or exits. Waits at most {@link LISTEN_MS_MAX}. */
  async whenListening(): Promise<void> {
    if (this.#state.kind !== 'running') return;
    await this.#options.clock.sleep(LISTEN_MS_MAX, this.#state.run.starting.signal);
  }

  /** Starts etcd. If the first attempt fails, the call rejects with a `ProcessError`, but retries continue. */
  async start(plan: StartPlan): Promise<void> {
    assert(this.#session === null, 'etcd has already been started');
    const started = Promise.withResolvers<void>();
    const session: Session = {
      plan,
      stopping: false,
      hasServed: false,
      pause: new AbortController(),
      ended: Promise.resolve(),
    };
    this.#session = session;
    session.ended = this.#keepRunning(session, started).finally(() => {
      this.#session = null;
      this.#set({ kind: 'down' });
    });
    session.ended.catch(started.reject);
    await started.promise;
  }

  /** Skips the current restart delay, if any. */
  retryNow(): void {
    this.#session?.pause.abort();
  }

  /** Sends SIGKILL, and resolves when etcd has exited. It is then restarted as after any other crash. */
  async crash(): Promise<void> {
    if (this.#state.kind !== 'running') return;
    const { process } = this.#state;
    process.signal('SIGKILL');
    await isFulfilledWithin(this.#options.clock, KILL_MS_MAX, process.exit);
  }

  /** Sends SIGTERM, then SIGKILL after `graceMs`. Resolves when etcd has exited. */
  async stop(graceMs: number): Promise<void> {
    const session = this.#session;
    if (session === null) return;
    session.stopping = true;
    session.pause.abort();
    if (this.#state.kind === 'running') this.#state.process.signal('SIGTERM');
    if (await isFulfilledWithin(this.#options.clock, graceMs, session.ended)) return;
    if (this.#state.kind === 'running') this.#state.process.signal('SIGKILL');
    if (await isFulfilledWithin(this.#options.clock, KILL_MS_MAX, session.ended)) return;
    throw new Error(`etcd (pid ${this.pid}) did not exit after SIGKILL`);
  }

  /** Records that etcd has responded to a request. Called by the supervisor, which is responsible for polling etcd. */
  noteServing(): void {
    if (this.#session !== null) this.#session.hasServed = true;
    if (this.#state.kind === 'running') {
      this.#state.run.servingSinceMs ??= this.#options.clock.monotonicMs();
    }
  }

  #set(state: State): void {
    this.#state = state;
    this.#options.onChange();
  }

  async #keepRunning(session: Session, started: PromiseWithResolvers<void>): Promise<void> {
    const { clock, onEnded, onChange } = this.#options;
    for (let failures = 0; ; ) {
      const run: Run = {
        startedAtMs: clock.monotonicMs(),
        servingSinceMs: null,
        starting: new AbortController(),
        loggedRemoval: false,
      };
      const exit = await this.#runOnce(session, run, started);
      const servedMs = run.servingSinceMs === null ? 0 : clock.monotonicMs() - run.servingSinceMs;
      const { loggedRemoval } = run;
      const decision = decideRestart({ exit, loggedRemoval, stopping: session.stopping, servedMs, failures });
      this.#lastExit = exit;
      this.#state = { kind: decision.kind === 'restart' ? 'backing-off' : 'down' };
      await onEnded(exit, decision);
      onChange();
      if (decision.kind !== 'restart') return;
      failures = decision.failures;
      await this.#pauseFor(session, decision.afterMs);
      if (!(await this.#mayRestart(session))) return;
      this.#restarts += 1;
    }
  }

  /** Runs etcd once and waits for it to exit. Settles `started` as soon as the start has succeeded or failed. */
  async #runOnce(session: Session, run: Run, started: PromiseWithResolvers<void>): Promise<LastExit> {
    const words = createExitReasonTracker();
    try {
      const process = await this.#options.processes.start({
        ...session.plan(session.hasServed),
        onLine: (line) => {
          if (!reportsRejectedConnection(line)) {
            words.add(line);
            this.#noteLine(run, line);
          }
          if (!reportsPortCheck(line)) this.#options.onLine(line);
        },
      });
      this.#set({ kind: 'running', run, process });
      const ended = new AbortController();
      this.#options.onStarted(process.pid, ended.signal);
      started.resolve();
      // `stop` may have been called while the process was still being spawned. In that case, send SIGTERM now.
      if (session.stopping) process.signal('SIGTERM');
      const { code, signal } = await process.exit;
      ended.abort();
      run.starting.abort();
      return { code, signal, line: words.text() };
    } catch (error) {
      if (!(error instanceof ProcessError)) throw error;
      started.reject(error);
      return { code: null, signal: null, line: describeError(error) };
    }
  }

  #noteLine(run: Run, line: string): void {
    run.loggedRemoval ||= reportsRemoval(line);
    if (!run.starting.signal.aborted && reportsServingPeers(line)) {
      run.starting.abort();
      this.#options.onChange();
    }
  }

  async #pauseFor(session: Session, durationMs: number): Promise<void> {
    session.pause = new AbortController();
    if (!session.stopping) await this.#options.clock.sleep(durationMs, session.pause.signal);
  }

  /** Polls the `mayRestart` callback until it returns `yes` or `no`. */
  async #mayRestart(session: Session): Promise<boolean> {
    while (!session.stopping) {
      const answer = await this.#options.mayRestart();
      if (answer !== 'later') return answer === 'yes' && !session.stopping;
      this.#options.onChange();
      await this.#pauseFor(session, RECHECK_MS);
    }
    return false;
  }
}

async function isFulfilledWithin(
  clock: Clock,
  durationMs: number,
  promise: Promise<unknown>,
): Promise<boolean> {
  const timer = new AbortController();
  try {
    return await Promise.race([
      promise.then(() => true),
      clock.sleep(durationMs, timer.signal).then(() => false),
    ]);
  } finally {
    timer.abort();
  }
}
