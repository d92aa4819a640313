import { expect, test } from 'vitest';
import { type Kind, loseLeaders, startSwapWorld, updateRepeatedly } from './leader-changes.ts';
import { checkSwaps } from './swap-history.ts';

/** For a machine that runs other tests too. Without the proxy, the pause would be 5 s longer than the election. */
const SLACK_MS = 500;

test('a lost leader stops writes for little more than the election', async (context) => {
  const { killed, frozen } = await loseLeaders(context, 'closed', 6);
  for (const losses of [killed, frozen]) {
    const outliers = losses.filter(({ pauseMs, electionMs }) => pauseMs > 1.5 * electionMs + SLACK_MS);
    expect(outliers.length, JSON.stringify({ killed, frozen })).toBeLessThanOrEqual(1);
  }
});

test.for<Kind>(['open', 'passed through'])(
  '%s: through lost leaders no request is applied twice, or after its refusal',
  async (kind, context) => {
    await loseLeaders(context, kind, 1);
  },
);

test('a rolling update fails no request and loses no event', async (context) => {
  await updateRepeatedly(context, 'closed', 1);
});

test.for<Kind>(['closed', 'passed through'])(
  '%s: moving the leader fails no request, even beside a frozen proxy',
  async (kind, context) => {
    const { trial, urls, clients, etcdctl, awaitCalm } = await startSwapWorld(context, kind);
    const other = await trial.startProxy();
    const pausesMs: number[] = [];
    for (let round = 0; round < 3; round += 1) {
      const before = await awaitCalm();
      if (round === 2) {
        await other.awaitServing(urls());
        process.kill(other.pid, 'SIGSTOP');
      }
      const fromMs = Date.now();
      await trial.command('leader', 'move');
      expect((await awaitCalm()).id).not.toBe(before.id);
      pausesMs.push(clients.longestPauseMs(fromMs, Date.now()));
    }
    console.log(`pauses in ms: ${pausesMs.join(', ')}`);
    expect(await checkSwaps(clients, etcdctl)).toEqual([]);
  },
);

test('restarting, defragmenting and replacing the leader fail no request', async (context) => {
  const { trial, clients, etcdctl, awaitCalm } = await startSwapWorld(context, 'closed');
  for (const command of [['pod', 'restart'], ['defragment'], ['pod', 'replace']]) {
    const [{ slot }, fromMs] = [await awaitCalm(), Date.now()];
    await trial.command(...command, slot);
    await awaitCalm();
    console.log(`${command.join(' ')}: ${clients.longestPauseMs(fromMs, Date.now())} ms`);
  }
  expect(await checkSwaps(clients, etcdctl)).toEqual([]);
});
