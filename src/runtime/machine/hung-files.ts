import { closePipes } from './text-file.ts';

const GRACE_MS = 3_000;

function hasPendingFiles(): boolean {
  return process.getActiveResourcesInfo().some((name) => name.startsWith('FSReq') || name === 'CloseReq');
}

/**
 * Call this when the program's work has ended. Node.js cannot exit while a file operation hangs, as it does on a dead
 * mount, because it waits for that thread. A signal would lose the exit code, so a new program takes over the process.
 */
export function endDespiteHungFiles(): void {
  closePipes();

  process.once('exit', (code) => {
    if (hasPendingFiles())
      process.execve?.(process.execPath, ['node', '--eval', `process.exit(${code})`], {});
  });

  setTimeout(() => {
    // A slow reader of the output must still get all of it.
    if (hasPendingFiles()) process.stdout.write('', () => process.exit());
  }, GRACE_MS).unref();
}
