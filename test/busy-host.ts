import { spawn } from 'node:child_process';
import { availableParallelism } from 'node:os';

/**
 * Keeps every core busy with two loops of ordinary priority, until the returned function is called. They also end if
 * this process is killed.
 */
function startLoops(): () => void {
  const loops = Array.from({ length: 2 * availableParallelism() }, () =>
    spawn('sh', ['-c', 'while kill -0 "$PPID"; do :; done'], { stdio: 'ignore' }),
  );
  return () => {
    for (const loop of loops) loop.kill();
  };
}

export async function whileBusy<T>(work: () => Promise<T>): Promise<T> {
  const stop = startLoops();
  try {
    return await work();
  } finally {
    stop();
  }
}

/** Vitest's global setup: with OVERLOAD=true, the host is busy during the whole run. */
export function setup(): (() => void) | undefined {
  return process.env['OVERLOAD'] === 'true' ? startLoops() : undefined;
}
