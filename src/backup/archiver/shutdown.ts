import type { Clock, Logger } from '../../base/ports.ts';

/** The time allowed for flushing pending revisions during shutdown. */
export const FLUSH_MS_MAX = 3_000;
/** The time allowed for cleanup during shutdown, after the pending revisions have been flushed. */
const END_MS_MAX = 1_000;

/** Coordinates an archiver's shutdown. Waits a limited time for the archiver to flush its pending revisions. */
export class Shutdown {
  /** A signal that aborts when shutdown starts. */
  readonly stopping: AbortSignal;
  readonly #stop = new AbortController();
  readonly #close = new AbortController();
  readonly #end = new AbortController();
  /** Resolves when the shutdown timeout expires, even if the archiver is still running. */
  readonly #abandoned: Promise<void>;

  constructor(signal: AbortSignal, clock: Clock, logger: Logger) {
    this.stopping = AbortSignal.any([signal, this.#stop.signal]);
    this.#abandoned = new Promise((resolve) => {
      const limit = async (): Promise<void> => {
        await clock.sleep(FLUSH_MS_MAX, this.closed);
        this.#close.abort();
        await clock.sleep(END_MS_MAX, this.ended);
        if (!this.ended.aborted) logger.warn('timed out waiting for the archiver to stop');
        resolve();
      };
      if (this.stopping.aborted) void limit();
      else this.stopping.addEventListener('abort', () => void limit(), { once: true });
    });
  }

  /** A signal that aborts when the archiver must stop writing to the archive. */
  get closed(): AbortSignal {
    return this.#close.signal;
  }

  /** A signal that aborts when the archiver has terminated. */
  get ended(): AbortSignal {
    return this.#end.signal;
  }

  stop(): void {
    this.#stop.abort();
  }

  /** Waits until `work` finishes or the shutdown timeout expires, whichever comes first. */
  async limit(work: Promise<void>): Promise<void> {
    try {
      await Promise.race([work, this.#abandoned]);
    } finally {
      this.#stop.abort();
      this.#close.abort();
      this.#end.abort();
    }
  }
}
