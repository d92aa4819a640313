import { RestoreError } from '../../backup/restore/restore-error.ts';

/** Runs `work`. On SIGINT or SIGTERM, aborts `work`, waits for it to clean up, and rejects with `interrupted`. */
export async function interruptible<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const stop = new AbortController();
  const interrupted = new RestoreError(
    'interrupted',
    'the command was interrupted, and its temporary files were removed',
  );
  for (const name of ['SIGINT', 'SIGTERM'] as const) process.once(name, () => stop.abort(interrupted));
  try {
    return await work(stop.signal);
  } catch (error) {
    throw stop.signal.aborted ? interrupted : error;
  }
}
