import { clock } from '../../wait.ts';
import { connectTo } from '../zookeeper/real.ts';
import { pausedElection } from './paused-election.ts';

/*
 * A minimal scheduler that wins the election and then acts every few milliseconds until its term ends.
 * Usage: leader-process.ts PORT SESSION_TIMEOUT_MS
 * Prints `led` when elected, `act <time>` for each action, and `over` when the term ends. Times are in milliseconds on
 * the machine's monotonic clock.
 */
const [port = '', sessionTimeoutMs = ''] = process.argv.slice(2);
const zooKeeper = connectTo([Number(port)], { sessionTimeoutMs: Number(sessionTimeoutMs) });
const election = pausedElection(zooKeeper, 'http://127.0.0.1:1');
const print = (line: string): void => void process.stdout.write(`${line}\n`);
const term = await election.lead(new AbortController().signal);
print('led');
while (term.holds()) {
  print(`act ${process.hrtime.bigint() / 1_000_000n}`);
  await clock.sleep(5);
}
print('over');
await zooKeeper.close();
