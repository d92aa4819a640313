import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { lacksZooKeeper } from '../../needs.ts';
import { until } from '../../wait.ts';
import { startZooKeeper } from '../../zookeeper-server.ts';
import { connectTo } from '../zookeeper/real.ts';
import { pausedElection } from './paused-election.ts';

const SESSION_TIMEOUT_MS = 4_000;

/** Returns the times at which the leader acted. */
function actsIn(output: string): number[] {
  return [...output.matchAll(/^act (\d+)$/gm)].map(([, when]) => Number(when));
}

it.skipIf(lacksZooKeeper())('a paused leader never acts after a new leader is elected', async () => {
  const server = await startZooKeeper();
  const script = join(import.meta.dirname, 'leader-process.ts');
  const child = spawn(process.execPath, [script, String(server.port), String(SESSION_TIMEOUT_MS)], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const zooKeeper = connectTo([server.port], { sessionTimeoutMs: SESSION_TIMEOUT_MS });
  let output = '';
  child.stdout.on('data', (chunk: Buffer) => {
    output += chunk.toString();
  });
  try {
    await until('the child process is elected', 20_000, () => output.includes('led\n'));
    const election = pausedElection(zooKeeper, 'http://127.0.0.1:2');
    const elected = election.lead(new AbortController().signal);
    await until('the other candidate waits', 20_000, () => election.leaderUrl() === 'http://127.0.0.1:1');
    await until('the leader acts', 20_000, () => actsIn(output).length > 10);
    child.kill('SIGSTOP');
    await elected;
    const electedMs = Number(process.hrtime.bigint() / 1_000_000n);
    child.kill('SIGCONT');
    await until('the process knows that its term is over', 20_000, () => output.endsWith('over\n'));
    expect(Math.max(...actsIn(output))).toBeLessThan(electedMs);
  } finally {
    child.kill('SIGKILL');
    await zooKeeper.close();
    await server.dispose();
  }
});
