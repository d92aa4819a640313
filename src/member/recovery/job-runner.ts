import { backoffMs } from '../../base/backoff.ts';
import { withDeadline } from '../../base/deadline.ts';
import { CodedError, describeError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { Order } from '../../protocol/orders.ts';
import type { Job, JobResult, JobStatus, TrialJob } from '../../protocol/recovery/jobs.ts';
import type { VolumeState } from '../volume-state.ts';
import type { JobWatch } from './recovery-disk.ts';

/** The implementation of the recovery jobs. It is loaded on first use, because most supervisors never run a job. */
export interface JobWork {
  run(job: Job, context: JobContext): Promise<JobResult>;
  /** Streams the data file. Each chunk is valid only until the next one is requested. */
  readDataFile(): AsyncIterable<Uint8Array>;
}

export type RunTrial = (job: TrialJob, dataDirectory: string, watch: JobWatch) => Promise<never>;

export interface JobContext extends JobWatch {
  readonly runTrial: RunTrial;
  readonly volume: VolumeState;
  readonly access: Order['access'];
}

/** A job did not succeed. The error code becomes the job's state. Other error types count as `failed`. */
export class JobError extends CodedError<'failed' | 'unusable'> {}

/** A job did not succeed, because the member's own disk has altered a file or returned an error. */
export class DiskFaultError extends JobError {}

export interface JobRunnerOptions {
  readonly clock: Clock;
  readonly log: Logger;
  readonly volume: VolumeState;
  readonly loadJobs: () => Promise<JobWork>;
  readonly runTrial: RunTrial;
  readonly isEtcdDown: () => boolean;
  readonly onChange: () => void;
}

const RETRY_FIRST_MS = 2_000;
const RETRY_MS_MAX = 30_000;
/** How long an aborted job may take to end. A job takes this long only if the disk hangs. */
const ABORT_MS_MAX = 30_000;
/** The minimum interval between status updates for a job's progress. Jobs report progress for every chunk. */
const PROGRESS_MS = 250;
/**
 * A job counts as stuck if it reports no progress for this long. The limit is high because a job reports no progress
 * while it copies or syncs a large database.
 */
const SILENT_MINUTES_MAX = 10;

interface CurrentJob {
  readonly job: Job;
  /** Aborts when the job is replaced or forgotten. */
  readonly stop: AbortController;
  status: JobStatus;
  failures: number;
  retryAtMs: number;
}

/** Runs one recovery job at a time in the background. */
export class JobRunner {
  readonly #options: JobRunnerOptions;
  #current: CurrentJob | null = null;
  /** When the latest job was started or last reported progress. */
  #progressAtMs = 0;
  /** Resolves once no job is using the volume. */
  #idle: Promise<void> = Promise.resolve();

  constructor(options: JobRunnerOptions) {
    this.#options = options;
  }

  /** A stuck job is reported as running, with `problem` set, because I/O on a hanging disk cannot be aborted. */
  status(): JobStatus | null {
    const status = this.#current?.status ?? null;
    const silentMs = this.#options.clock.monotonicMs() - this.#progressAtMs;
    if (status?.state !== 'running' || silentMs < SILENT_MINUTES_MAX * 60_000) return status;
    const problem = `the job has made no progress for ${SILENT_MINUTES_MAX} minutes; check the agent’s disk`;
    return { ...status, progress: null, problem };
  }

  /** The data file that the latest job built. The `withdrawn` signal fires before the file is changed or deleted. */
  builtFile(): {
    readonly sha256: string;
    readonly sizeBytes: number;
    readonly withdrawn: AbortSignal;
  } | null {
    const current = this.#current;
    if (current?.status.result?.kind !== 'build') return null;
    return { ...current.status.result.file, withdrawn: current.stop.signal };
  }

  /** Starts a new job, or repeats a failed one if its retry delay has passed. */
  run({ args: { id, job }, access }: Order & { readonly kind: 'run-job' }): void {
    let current = this.#current;
    if (current?.status.id !== id) {
      current?.stop.abort();
      const status = { id, state: 'running', progress: null, problem: null, result: null } as const;
      current = { job, stop: new AbortController(), status, failures: 0, retryAtMs: 0 };
    } else if (current.status.state === 'failed' && this.#options.clock.monotonicMs() >= current.retryAtMs) {
      current.status = { ...current.status, state: 'running' };
    } else return;
    this.#current = current;
    this.#progressAtMs = this.#options.clock.monotonicMs();
    this.#idle = this.#idle.then(async () => await this.#attempt(current, access));
  }

  /** Aborts and forgets the latest job. Resolves once it has stopped using the volume. */
  async forget(): Promise<void> {
    const current = this.#current;
    if (current === null) return;
    current.stop.abort();
    try {
      await withDeadline(this.#options.clock, ABORT_MS_MAX, new AbortController().signal, () => this.#idle);
    } catch (cause) {
      const error = new JobError('failed', `the ${current.job.kind} job did not stop`, { cause });
      const status = { ...current.status, state: 'failed', problem: describeError(error) } as const;
      this.#current = { ...current, stop: new AbortController(), status };
      throw error;
    }
    this.#current = null;
  }

  /** Never rejects. */
  async #attempt(current: CurrentJob, access: Order['access']): Promise<void> {
    const { clock, log, volume, onChange } = this.#options;
    const about = { job: current.job.kind, id: current.status.id };
    const startedAtMs = clock.monotonicMs();
    let ending: Pick<JobStatus, 'state' | 'problem' | 'result' | 'isDiskFault'>;
    try {
      ending = { state: 'done', problem: null, result: await this.#work(current, access) };
    } catch (error) {
      const state = error instanceof JobError ? error.code : 'failed';
      ending = { state, problem: describeError(error), result: null };
      if (error instanceof DiskFaultError) ending.isDiskFault = true;
      current.failures += 1;
      current.retryAtMs = clock.monotonicMs() + backoffMs(current.failures, RETRY_FIRST_MS, RETRY_MS_MAX);
    }
    await volume.readRecoveryFiles();
    if (current.stop.signal.aborted) {
      log.info('job aborted', about);
      return;
    }
    const { state, problem } = ending;
    const durationMs = Math.round(clock.monotonicMs() - startedAtMs);
    log[state === 'done' ? 'info' : 'warn']('job ended', { ...about, state, problem, durationMs });
    current.status = { id: current.status.id, ...ending, progress: null };
    onChange();
  }

  async #work(current: CurrentJob, access: Order['access']): Promise<JobResult> {
    const { clock, volume, loadJobs, runTrial, isEtcdDown, onChange } = this.#options;
    const { signal } = current.stop;
    const work = await loadJobs();
    signal.throwIfAborted();
    if (!isEtcdDown())
      throw new JobError('failed', `cannot run a ${current.job.kind} job while etcd is running`);
    let publishAtMs = 0;
    const onProgress: JobWatch['onProgress'] = (progress) => {
      current.status = { ...current.status, progress };
      this.#progressAtMs = clock.monotonicMs();
      if (this.#progressAtMs < publishAtMs) return;
      publishAtMs = this.#progressAtMs + PROGRESS_MS;
      onChange();
    };
    return await work.run(current.job, { volume, runTrial, access, signal, onProgress });
  }
}
