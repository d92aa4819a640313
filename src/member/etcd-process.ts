import { assert } from '../base/assert.ts';
import { describeError } from '../base/errors.ts';
import { type Clock, ProcessError, type Processes, type RunningProcess } from '../base/ports.ts';
import { createLastWords, saysRemoved, saysServesPeers } from '../etcd/log-line.ts';
import { type ExitDecision, judgeExit } from './member-decisions.ts';

export interface StartPlan {
  readonly command: string;
  readonly args: readonly string[];
  /** Replaces `args` once etcd has served: a command line that can form no cluster. */
  readonly laterArgs: readonly string[];
  readonly cwd: string;
  readonly env: Readonly<Record<string, string>>;
}
export interface LastExit {
  readonly code: number | null;
  readonly signal: string | null;
  /** What etcd logged about it, or why it could not be started. */
  readonly line: string;
}

export interface EtcdProcessOptions {
  readonly clock: Clock;
  readonly processes: Processes;
  /** Gets every line of etcd's own log. */
  readonly onLine: (line: string) => void;
  /** `ended` aborts when the process has ended. */
  readonly onStarted: (pid: number, ended: AbortSignal) => void;
  /** It ended, or could not be started. */
  readonly onEnded: (exit: LastExit, decision: ExitDecision) => Promise<void>;
  /** Asked before every restart. `later`: not now, and it is asked again after a pause; `no`: etcd must stay down. */
  readonly mayRestart: () => Promise<'yes' | 'later' | 'no'>;
  readonly onChange: () => void;
}

type State =
  | { readonly kind: 'down' }
  | { readonly kind: 'running'; readonly run: Run; readonly process: RunningProcess }
  /** It has ended, and is started again after a pause. */
  | { readonly kind: 'backing-off' };

/** From a start order to the end of the last run that follows from it. */
interface Session {
  readonly plan: StartPlan;
  stopping: boolean;
  hasServed: boolean;
  /** Abort it to end the present pause. */
  pause: AbortController;
  ended: Promise<void>;
}

/** What is known of one run of the process. */
interface Run {
  readonly startedAtMs: number;
  servingSinceMs: number | null;
  saidServesPeers: boolean;
  saidRemoved: boolean;
}

/** How long a process may take to vanish after SIGKILL; one that hangs in the kernel may never. */
const KILL_MS_MAX = 10_000;
/** Until it is asked again whether etcd may be started. */
const ASK_AGAIN_MS = 5_000;
/** An etcd whose log does not say when peers can reach it is assumed to serve them after this long. */
const PEERS_MS_MAX = 1_500;

/** Keeps one etcd running: starts it, starts it again when it ends (L0), and stops it on request. */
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
  /** 0 while none runs. */
  get pid(): number {
    return this.#state.kind === 'running' ? this.#state.process.pid : 0;
  }
  /** By itself, since the supervisor started. */
  get restarts(): number {
    return this.#restarts;
  }
  get lastExit(): LastExit | null {
    return this.#lastExit;
  }
  /** Whether its peers can reach it: it said so, or has had {@link PEERS_MS_MAX} to. */
  get servesPeers(): boolean {
    if (this.#state.kind !== 'running') return false;
    const { saidServesPeers, startedAtMs } = this.#state.run;
    return saidServesPeers || this.#options.clock.monotonicMs() - startedAtMs >= PEERS_MS_MAX;
  }

  /** Resolves when the process runs. Rejects with a `ProcessError` when it could not be started; then it is retried. */
  async start(plan: StartPlan): Promise<void> {
    assert(this.#session === null, 'etcd is kept running already');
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

  /** Ends a pause before the next start. No effect otherwise. */
  retryNow(): void {
    this.#session?.pause.abort();
  }

  /** Sends SIGTERM, and SIGKILL after `graceMs`. Resolves when etcd has ended. */
  async stop(graceMs: number): Promise<void> {
    const session = this.#session;
    if (session === null) return;
    session.stopping = true;
    session.pause.abort();
    if (this.#state.kind === 'running') this.#state.process.signal('SIGTERM');
    if (await isFulfilledWithin(this.#options.clock, graceMs, session.ended)) return;
    if (this.#state.kind === 'running') this.#state.process.signal('SIGKILL');
    if (await isFulfilledWithin(this.#options.clock, KILL_MS_MAX, session.ended)) return;
    throw new Error(`etcd (pid ${this.pid}) did not end after SIGKILL`);
  }

  /** etcd answers: its supervisor is asked, since the process alone does not show it. */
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
        saidServesPeers: false,
        saidRemoved: false,
      };
      const exit = await this.#runOnce(session, run, started);
      const servedMs = run.servingSinceMs === null ? 0 : clock.monotonicMs() - run.servingSinceMs;
      const { saidRemoved } = run;
      const decision = judgeExit({ exit, saidRemoved, stopping: session.stopping, servedMs, failures });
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

  /** From the start of the process to its end. Settles `started` when it runs, or could not be started. */
  async #runOnce(session: Session, run: Run, started: PromiseWithResolvers<void>): Promise<LastExit> {
    const { plan } = session;
    const words = createLastWords();
    try {
      const process = await this.#options.processes.start({
        ...plan,
        args: session.hasServed ? plan.laterArgs : plan.args,
        onLine: (line) => {
          words.add(line);
          this.#noteLine(run, line);
        },
      });
      this.#set({ kind: 'running', run, process });
      const ended = new AbortController();
      this.#options.onStarted(process.pid, ended.signal);
      started.resolve();
      // A stop that was requested while it was being started had nothing to signal.
      if (session.stopping) process.signal('SIGTERM');
      const { code, signal } = await process.exit;
      ended.abort();
      return { code, signal, line: words.text() };
    } catch (error) {
      if (!(error instanceof ProcessError)) throw error;
      started.reject(error);
      return { code: null, signal: null, line: describeError(error) };
    }
  }

  #noteLine(run: Run, line: string): void {
    run.saidRemoved ||= saysRemoved(line);
    if (!run.saidServesPeers && saysServesPeers(line)) {
      run.saidServesPeers = true;
      this.#options.onChange();
    }
    this.#options.onLine(line);
  }

  async #pauseFor(session: Session, durationMs: number): Promise<void> {
    session.pause = new AbortController();
    if (!session.stopping) await this.#options.clock.sleep(durationMs, session.pause.signal);
  }

  /** Waits for as long as the answer is `later`. */
  async #mayRestart(session: Session): Promise<boolean> {
    while (!session.stopping) {
      const answer = await this.#options.mayRestart();
      if (answer !== 'later') return answer === 'yes' && !session.stopping;
      this.#options.onChange();
      await this.#pauseFor(session, ASK_AGAIN_MS);
    }
    return false;
  }
}

async function isFulfilledWithin(clock: Clock, durationMs: number, promise: Promise<void>): Promise<boolean> {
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
