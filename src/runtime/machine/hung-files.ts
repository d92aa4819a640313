const GRACE_MS = 3_000;

/**
 * Call this when the program's work has ended. Node.js cannot exit while a file operation hangs, as it does on a dead
 * mount. Only a signal ends the process then.
 */
export function endDespiteHungFiles(): void {
  setTimeout(() => {
    if (!process.getActiveResourcesInfo().some((name) => name.startsWith('FSReq'))) return;
    process.removeAllListeners('SIGTERM');
    process.kill(process.pid, 'SIGTERM');
  }, GRACE_MS).unref();
}
