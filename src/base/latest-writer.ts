import type { Clock } from './ports.ts';

/** Keeps the stored copy of a text up to date. If changes arrive during a write, only the latest is written next. */
export interface LatestWriter {
  /** Writes the text in the background, unless it is already stored. */
  set(text: string): void;
  /** Returns the error of the last write, or `null` if that write succeeded. */
  failure(): { readonly error: unknown } | null;
  /** Stops writing. Resolves when no write is in progress. */
  stop(): Promise<void>;
}

export interface LatestWriterOptions {
  /** The text that is stored now, or `null` if it is unknown. */
  readonly stored: string | null;
  /** @param stopped a signal that aborts when the writer is stopped */
  readonly write: (text: string, stopped: AbortSignal) => Promise<void>;
  /** @param isFirst whether this is the first of consecutive failures */
  readonly onError: (error: unknown, isFirst: boolean) => void;
  readonly clock: Clock;
}

export const WRITE_RETRY_MS = 5_000;

export function createLatestWriter(options: LatestWriterOptions): LatestWriter {
  const { write, onError, clock } = options;
  const stopped = new AbortController();
  let { stored } = options;
  let latest = stored;
  let failure: { readonly error: unknown } | null = null;
  let isWriting = false;
  let idle = Promise.resolve();

  const catchUp = async (): Promise<void> => {
    isWriting = true;
    while (latest !== null && latest !== stored && !stopped.signal.aborted) {
      const text = latest;
      try {
        await write(text, stopped.signal);
        [stored, failure] = [text, null];
      } catch (error) {
        if (stopped.signal.aborted) break;
        onError(error, failure === null);
        // A write that has failed may still have taken effect.
        [stored, failure] = [null, { error }];
        await clock.sleep(WRITE_RETRY_MS, stopped.signal);
      }
    }
    isWriting = false;
  };

  return {
    set(text) {
      latest = text;
      if (!isWriting) idle = catchUp();
    },
    failure: () => failure,
    async stop() {
      stopped.abort(new Error('the writer was stopped'));
      await idle;
    },
  };
}
