import { printable } from '../base/printable-text.ts';
import { markAsError } from '../runtime/log/journal.ts';

/**
 * Lets a command finish even if stdout is unwritable. The command then exits with an error unless `isService` is set.
 */
export function surviveLostOutput(isService: boolean): void {
  process.stderr.on('error', () => undefined);
  process.stdout.on('error', (cause: NodeJS.ErrnoException) => {
    // It is not an error if a reader such as `head` closes the pipe early.
    if (isService || cause.code === 'EPIPE') return;
    process.removeAllListeners('beforeExit').once('beforeExit', () => void failForLostOutput(cause));
  });
}

async function failForLostOutput(cause: unknown): Promise<never> {
  const { OutputError } = await import('./failure.ts');
  return await fail(new OutputError(cause));
}

/** Reports the error and exits, even if timers or connections are still open. */
export async function fail(error: unknown): Promise<never> {
  // The import fails if the program was deleted while it ran, for example together with a member's volume.
  const failure = await import('./failure.ts').catch(() => null);
  if (failure !== null) process.exit(await failure.reportFailure(error));
  process.stderr.write(markAsError(`etcd-mesos: ${printable(String(error))}\n`));
  process.exit(1);
}
