import { type ChildProcessByStdio, spawn } from 'node:child_process';
import type { Readable } from 'node:stream';
import { findProgram } from './needs.ts';

/**
 * Starts a server of the product in a session of its own, as the members have. Linux divides the processors between
 * sessions first, so the servers of all tests together would otherwise get the share of a single member. The process
 * is killed when the test's process ends.
 */
export function spawnInOwnSession(
  command: readonly string[],
  env: NodeJS.ProcessEnv,
): ChildProcessByStdio<null, Readable, Readable> {
  return spawn(findProgram('setpriv') ?? 'setpriv', ['--pdeathsig', 'KILL', ...command], {
    env,
    stdio: ['ignore', 'pipe', 'pipe'],
    detached: true,
  });
}
