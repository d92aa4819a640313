import { openSync, writeSync } from 'node:fs';
import { CodedError, describeError } from '../../src/base/errors.ts';
import type { SchedulerPorts } from '../../src/framework/scheduler.ts';
import { exitCodeOf } from '../../src/runtime/exit-code.ts';
import { runScheduler } from '../../src/runtime/scheduler/scheduler-role.ts';
import { watchPorts } from '../e2e/watched-ports.ts';

/*
 * Runs the real scheduler and makes it pause itself (SIGSTOP) just before selected actions. At that point the scheduler
 * has already stored its decision, and it performs the action when it receives SIGCONT:
 *
 *     node pausing-scheduler.ts <journal> <points> [SCHEDULER OPTIONS]
 *
 * <points> is a JSON array of action kinds, such as "order member-remove" or "archive append 100" (the hundredth append
 * to the log of a directory archive). One `JournalEntry` per line is written to <journal>.
 */

/** A `paused` entry marks where the scheduler stopped itself. Later entries were written after it resumed. */
export interface JournalEntry {
  readonly moment: 'before' | 'after' | 'failed' | 'paused';
  readonly kinds: readonly string[];
  readonly why?: string;
}

const ORDER_MS_MAX = 20_000;
const [journalPath = '', pointsText = '[]', ...argv] = process.argv.slice(2);
const points = new Set(JSON.parse(pointsText) as readonly string[]);
const journal = openSync(journalPath, 'a');

// The test holds the other end of stdin, so the scheduler exits when the test does.
process.stdin.on('end', () => process.exit(1)).resume();

const note = (entry: JournalEntry): void => {
  if (entry.kinds.length > 0) writeSync(journal, `${JSON.stringify(entry)}\n`);
};
const watcher = {
  before: (kinds: readonly string[]) => {
    const reached = kinds.filter((kind) => points.has(kind));
    if (reached.length > 0) {
      for (const kind of reached) points.delete(kind);
      note({ moment: 'paused', kinds });
      process.kill(process.pid, 'SIGSTOP');
    }
    note({ moment: 'before', kinds });
  },
  after: (kinds: readonly string[]) => note({ moment: 'after', kinds }),
  failed: (kinds: readonly string[], why: string) => note({ moment: 'failed', kinds, why }),
};

try {
  // Without the admission, the cluster may have its keys in an open ZooKeeper, as one of an earlier release does.
  const wrapPorts = ({ admission: _, ...ports }: SchedulerPorts) =>
    watchPorts(withCountedAppends(withUninterruptedOrders(ports)), watcher);
  await runScheduler({ argv, environment: {}, wrapPorts });
} catch (error) {
  console.error(describeError(error), error instanceof CodedError ? error.hint : '');
  process.exitCode = exitCodeOf(error);
} finally {
  process.stdin.destroy();
}

/** Simulates the worst case, in which an order issued just before the pause still reaches its supervisor. */
function withUninterruptedOrders(ports: SchedulerPorts): SchedulerPorts {
  const { members } = ports;
  const order: typeof members.order = async (url, signed) =>
    await members.order(url, signed, AbortSignal.timeout(ORDER_MS_MAX));
  return { ...ports, members: { ...members, order } };
}

/** Counts archive appends. Only the appends that are selected as pause points are written to the journal. */
function withCountedAppends(ports: SchedulerPorts): SchedulerPorts {
  const { archive } = ports;
  if (archive === null) return ports;
  const wanted = new Set(points);
  let count = 0;
  const open: typeof archive.open = async (signal) => {
    const store = await archive.open(signal);
    const { growing } = store;
    if (growing === null) return store;
    const create: typeof growing.create = async (key, first, within) => {
      const { append, close } = await growing.create(key, first, within);
      return {
        close,
        append: async (bytes) => {
          count += 1;
          const kinds = [`archive append ${count}`].filter((kind) => wanted.has(kind));
          if (kinds.length > 0) watcher.before(kinds);
          await append(bytes);
          note({ moment: 'after', kinds });
        },
      };
    };
    return { ...store, growing: { create } };
  };
  return { ...ports, archive: { ...archive, open } };
}
