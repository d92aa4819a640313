import { once } from 'node:events';
import { backoffMs } from '../base/backoff.ts';
import type { Clock } from '../base/ports.ts';
import { decide, type Situation } from './decide.ts';
import type { Assignment, Job } from './jobs/job.ts';
import type { Lock, SecondJob } from './observation.ts';

type Makers<Name extends string, J> = Readonly<Record<Name, () => J>>;
type SecondName = Exclude<SecondJob, 'none'>;

interface LoopOptions<Second extends Job> {
  readonly lock: Lock;
  readonly observe: () => Situation;
  readonly first: Makers<'archive', Job>;
  readonly second: Makers<SecondName, Second>;
  readonly spool: Makers<'fill', Job>;
  readonly clock: Clock;
}

/** Starts and stops the jobs, so that they are what `decide` says. */
export class WriterLoop<Second extends Job> {
  readonly #observe: () => Situation;
  readonly #first: Slot<'archive', Job>;
  readonly #second: Slot<SecondName, Second>;
  readonly #spool: Slot<'fill', Job>;
  readonly #ended = new AbortController();
  #lock: Lock;

  constructor({ lock, observe, first, second, spool, clock }: LoopOptions<Second>) {
    const onTurnEnded = (isFenced: boolean): void => (isFenced ? this.#end() : this.step());

    this.#lock = lock;
    this.#observe = observe;
    this.#first = new Slot(first, onTurnEnded, clock);
    this.#second = new Slot(second, onTurnEnded, clock);
    this.#spool = new Slot(spool, onTurnEnded, clock);
  }

  get lock(): Lock {
    return this.#lock;
  }

  get first(): Assignment<'archive', Job> {
    return this.#first;
  }

  get second(): Assignment<SecondName, Second> {
    return this.#second;
  }

  get spool(): Assignment<'fill', Job> {
    return this.#spool;
  }

  /** Runs until `signal` aborts, or another writer has fenced this one. Each result says when its last job has ended. */
  run(signal: AbortSignal): Readonly<Record<'first' | 'second' | 'spool', Promise<void>>> {
    if (signal.aborted) this.#end();
    signal.addEventListener('abort', () => this.#end(), { once: true });

    const ended = this.#ended.signal;
    return { first: this.#first.run(ended), second: this.#second.run(ended), spool: this.#spool.run(ended) };
  }

  step(): void {
    const { first, second, spool } = decide(this.#observe());

    this.#first.assign(first);
    this.#second.assign(second);
    this.#spool.assign(spool === 'fill' ? spool : 'none');
  }

  /** Whatever reads from the members serves one epoch. A copier goes on with the next. */
  endEpoch(): void {
    if (this.#second.name === 'feed') this.#second.assign('none');
    this.#spool.assign('none');
  }

  /** Call it once the spool is claimed. Resolves when no other job writes there. */
  async vacateSpool(): Promise<void> {
    this.step();
    await this.#spool.turnEnded;
  }

  #end(): void {
    this.#lock = 'lost';
    this.step();
    this.#ended.abort();
  }
}

/** Runs one job at a time. A job has ended before its successor begins. */
class Slot<Name extends string, J extends Job> implements Assignment<Name, J> {
  name: Name | 'none' = 'none';
  job: J | null = null;
  phase: Assignment<Name, J>['phase'] = 'idle';
  /** Never rejects. */
  turnEnded: Promise<unknown> = Promise.resolve();
  readonly #makers: Makers<Name, J>;
  readonly #onTurnEnded: (isFenced: boolean) => void;
  readonly #clock: Clock;
  #turn = new AbortController();

  constructor(makers: Makers<Name, J>, onTurnEnded: (isFenced: boolean) => void, clock: Clock) {
    this.#makers = makers;
    this.#onTurnEnded = onTurnEnded;
    this.#clock = clock;
  }

  assign(name: Name | 'none'): void {
    if (name === this.name) return;

    this.name = name;
    this.job = name === 'none' ? null : this.#makers[name]();
    this.restart();
  }

  restart(): void {
    this.#turn.abort();
  }

  /** Never rejects. */
  async run(ended: AbortSignal): Promise<void> {
    while (!ended.aborted) {
      this.#turn = new AbortController();
      const signal = AbortSignal.any([ended, this.#turn.signal]);

      if (this.job === null) await once(signal, 'abort');
      else await this.#repeat(this.job, signal);
      this.phase = 'idle';
    }
  }

  async #repeat(job: J, signal: AbortSignal): Promise<void> {
    for (let pauses = 0; !signal.aborted; ) {
      this.phase = 'running';
      const turn = this.#takeTurn(job, signal);
      this.turnEnded = turn;
      const outcome = await turn;
      if (signal.aborted) return;

      this.phase = 'pause';
      this.#onTurnEnded(outcome === 'fenced');
      pauses = outcome === 'failing' ? pauses + 1 : 1;
      await this.#clock.sleep(backoffMs(pauses, job.pause.firstMs, job.pause.msMax), signal);
    }
  }

  async #takeTurn(job: J, signal: AbortSignal): Promise<ReturnType<Job['onFailure']>> {
    const startMs = this.#clock.monotonicMs();

    try {
      await job.run(signal);
    } catch (error) {
      if (!signal.aborted) return job.onFailure(error, this.#clock.monotonicMs() - startMs);
    }
    return 'steady';
  }
}
