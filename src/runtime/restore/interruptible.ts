import { RestoreError } from '../../backup/restore/restore-error.ts';

const SIGNALS = ['SIGINT', 'SIGTERM'] as const;

/** Runs `work`. On SIGINT or SIGTERM, aborts `work`, waits for it to clean up, and rejects with `interrupted`. */
export async function interruptible<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const stop = new AbortController();
  const interrupted = new RestoreError(
    'interrupted',
    'the command was interrupted, and its temporary files were removed',
  );
  const interrupt = (): void => stop.abort(interrupted);
  for (const name of SIGNALS) process.once(name, interrupt);
  try {
    return await work(stop.signal);
  } catch (error) {
    throw stop.signal.aborted ? interrupted : error;
  } finally {
    for (const name of SIGNALS) process.off(name, interrupt);
  }
}
