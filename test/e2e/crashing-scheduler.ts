import { openSync, writeSync } from 'node:fs';
import { flushCompileCache } from 'node:module';
import { runScheduler } from '../../src/runtime/scheduler/scheduler-role.ts';
import { watchPorts } from './watched-ports.ts';

/*
 * Runs the real scheduler and makes it kill itself before or after selected actions:
 *
 *     node crashing-scheduler.ts <journal> <points> [SCHEDULER OPTIONS]
 *
 * <points> is a JSON array of crash points, such as "before call KILL" or "after save the phase go".
 * One line is appended to <journal> for every point reached: {"point": …, "died": …}.
 */

const [journalPath = '', pointsText = '[]', ...argv] = process.argv.slice(2);
const points = new Set(JSON.parse(pointsText) as readonly string[]);
const journal = openSync(journalPath, 'a');

// Flush the compile cache for the next scheduler now, because SIGKILL prevents the flush on exit.
flushCompileCache();

// The test holds the other end of stdin, so the scheduler exits when the test does.
process.stdin.on('end', () => process.exit(1)).resume();

const watcher = {
  before: (kinds: readonly string[]) => reach('before', kinds),
  after: (kinds: readonly string[]) => reach('after', kinds),
  failed: () => undefined,
};

try {
  await runScheduler({ argv, environment: {}, wrapPorts: (ports) => watchPorts(ports, watcher) });
} finally {
  process.stdin.destroy();
}

/** Writes the action to the journal, and kills this process if the action is a crash point. */
function reach(moment: 'before' | 'after', kinds: readonly string[]): void {
  const reached = kinds.map((kind) => `${moment} ${kind}`);
  const died = reached.some((point) => points.has(point));
  for (const point of reached) writeSync(journal, `${JSON.stringify({ point, died })}\n`);
  if (died) process.kill(process.pid, 'SIGKILL');
}
