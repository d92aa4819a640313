import { expect, test } from 'vitest';
import { clientUrlOf } from '../../../src/protocol/launch.ts';
import { startRecoveryTrial } from '../../recovery/trial.ts';
import { clock } from '../../wait.ts';
import { restartUnderWatchers, startWatchers, WATCHERS } from './watchers.ts';

/** How long a process is stopped and then runs, and how often. */
const PAUSES = [
  [4_000, 3_000, 2],
  [700, 20, 20],
  [30_000, 6_000, 1],
] as const;

test('no member is blamed for a pause of the proxy, the scheduler or a supervisor', async (context) => {
  const trial = await startRecoveryTrial(context);
  trial.start();
  await trial.inStage('closed');
  const { seats } = (
    await trial.settled('the names', (one) => one.seats.every(({ nameTask }) => nameTask !== null))
  ).record;
  const proxy = await trial.startProxy();
  await proxy.awaitServing(seats.map(clientUrlOf));
  const watchers = startWatchers([proxy.url], 6);
  context.onTestFinished(watchers.close);
  await watchers.awaitAll();
  const [leader, follower] = await trial.members();
  const pids = trial.hosts.etcdPids(...seats);
  const observers: readonly ((signal: NodeJS.Signals) => void)[] = [
    (signal) => process.kill(proxy.pid, signal),
    (signal) => trial.scheduler().signal(signal),
    (signal) => trial.hosts.signalSupervisor(signal, follower),
    (signal) => trial.hosts.signalSupervisor(signal, leader),
  ];
  for (const send of observers) {
    for (const [stoppedMs, runningMs, times] of PAUSES) {
      for (let count = 0; count < times; count += 1) {
        send('SIGSTOP');
        await clock.sleep(stoppedMs);
        send('SIGCONT');
        await clock.sleep(runningMs);
      }
    }
    await trial.members();
    await proxy.awaitServing(seats.map(clientUrlOf));
    expect(proxy.lines.filter((line) => line.includes('"moving connections"'))).toEqual([]);
  }
  expect(watchers.ended()).toBe(0);
  expect(trial.hosts.etcdPids(...seats)).toEqual(pids);
  expect(trial.record().seats).toEqual(seats);
});

test(`a restart under ${WATCHERS} watchers with TLS evicts no other member, and every watcher is back`, async (context) => {
  const trial = await startRecoveryTrial(context);
  trial.start();
  const urls = (await trial.inStage('closed')).record.seats.map(clientUrlOf);
  const proxy = await trial.startProxy();
  await proxy.awaitServing(urls);
  const watchers = startWatchers([proxy.url], WATCHERS);
  context.onTestFinished(watchers.close);
  await watchers.awaitAll();
  const [, follower] = await trial.members();
  const moved = (await proxy.status()).members.find(({ slot }) => slot === follower.slot)?.connections;

  await restartUnderWatchers(trial, follower, watchers);
  const evictions = proxy.lines.filter((line) => line.includes('"moving connections"'));
  expect(evictions.filter((line) => !line.includes(`"${follower.slot}"`))).toEqual([]);
  expect(moved).toBeGreaterThan(0);
  expect(watchers.ended()).toBe(moved);
  await watchers.awaitWrite();
});

test('two defragmentations of all members end no watch, and a restart still moves its watchers', async (context) => {
  const trial = await startRecoveryTrial(context);
  trial.start();
  const urls = (await trial.inStage('closed')).record.seats.map(clientUrlOf);
  const proxy = await trial.startProxy();
  await proxy.awaitServing(urls);
  const watchers = startWatchers([proxy.url], 6);
  context.onTestFinished(watchers.close);
  await watchers.awaitAll();
  for (let round = 0; round < 2; round += 1) {
    await trial.members();
    await trial.command('defragment', '--wait');
  }
  expect(proxy.lines.join()).toContain('diverting new requests');
  expect(watchers.ended()).toBe(0);

  const [, follower] = await trial.members();
  const moved = (await proxy.status()).members.find(({ slot }) => slot === follower.slot)?.connections;
  await restartUnderWatchers(trial, follower, watchers);
  expect(watchers.ended()).toBe(moved);
});
