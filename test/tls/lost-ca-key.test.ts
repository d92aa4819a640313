import { execSync } from 'node:child_process';
import { globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { etcdProcesses } from '../e2e/etcd-on-mesos.ts';
import { stateOf } from '../e2e/scheduler-process.ts';
import { skipWithout } from '../needs.ts';
import { expectSameMembers, PHASE_MS_MAX } from '../production/trial.ts';
import { keysOf } from '../recovery/clients.ts';
import { type RecoveryTrial, startClosedCluster } from '../recovery/trial.ts';
import { until } from '../wait.ts';
import { expectAccepted, expectRefused } from './etcdctl.ts';

/* The CA's key is lost. The tests do what the messages say. */

beforeEach((context) => skipWithout(context, 'etcdctl', 'curl'));

const keyFilesOf = (trial: RecoveryTrial): readonly string[] =>
  globSync(join(stateOf(trial.directory), 'ca-*'));

async function warningOf(trial: RecoveryTrial): Promise<string | undefined> {
  return (await trial.scheduler().view()).warnings.find(({ code }) => code === 'ca-cannot-sign')?.message;
}

test('a damaged key is not replaced, and a copy of it helps without a restart', async (context) => {
  const trial = await startClosedCluster(context);
  const [file = ''] = keyFilesOf(trial);
  const copy = readFileSync(file, 'utf8');
  await trial.scheduler().kill();
  writeFileSync(file, copy.slice(0, 100));
  trial.start();
  const warning = await until('a warning', PHASE_MS_MAX, async () => await warningOf(trial));
  expect(warning).toContain(`${file} is damaged`);
  expect(warning).toContain(`Put a copy of ${basename(file)} into --state-dir`);
  expect((await trial.cli('tls', 'issue', 'alice', '--out', trial.directory)).stderr).toContain('is lost');
  expect(keyFilesOf(trial)).toEqual([file]);

  writeFileSync(file, copy);
  await until('the warning to end', PHASE_MS_MAX, async () => (await warningOf(trial)) === undefined);
  await expectAccepted(await trial.issue('alice'), trial.record().seats);
});

// This is why a member's key is on its volume: nothing could sign a key that a new task has made (rule H1).
test('after a power cut, the members serve their clients although the key is lost', async (context) => {
  const trial = await startClosedCluster(context);
  const client = await trial.issue('alice');
  const { seats } = trial.record();
  const agents = [...trial.mesos.agents.keys()];
  await trial.scheduler().kill();
  await Promise.all(agents.map((agent) => trial.mesos.killHost(agent)));
  for (const file of keyFilesOf(trial)) rmSync(file);

  await Promise.all(agents.map((agent) => trial.mesos.restartAgent(agent)));
  trial.start();

  await until('a warning', PHASE_MS_MAX, async () => await warningOf(trial));
  await expectAccepted(client, seats);
  expect(keyFilesOf(trial)).toEqual([]);
});

test.for(['with its record', 'without its record'])(
  'if no member’s seal opens after a power cut, a scheduler %s certifies new keys, and the cluster stays closed',
  async (how, context) => {
    const trial = await startClosedCluster(context);
    const [client, revoked] = [await trial.issue('alice'), await trial.issue('revoked')];
    await trial.command('tls', 'revoke', 'revoked');
    const before = (await trial.inStage('closed')).record;
    await expectRefused(revoked, client, before.seats);
    const agents = [...trial.mesos.agents.keys()];
    await trial.scheduler().kill();
    await Promise.all(agents.map((agent) => trial.mesos.killHost(agent)));
    for (const seat of before.seats) rmSync(join(trial.volumeOf(seat), 'tls/seal'));
    if (how === 'without its record') rmSync(join(stateOf(trial.directory), 'record'));

    await Promise.all(agents.map((agent) => trial.mesos.restartAgent(agent)));
    trial.start();

    await expectAccepted(client, before.seats);
    await expectRefused(revoked, client, before.seats);
    expect((await trial.inStage('closed')).record.epoch.number).toBe(before.epoch.number);
  },
);

test.for(['alone', 'with the record', 'with the record and the order key'])(
  'the key is lost %s',
  async (how, context) => {
    const trial = await startClosedCluster(context);
    await (await trial.startClients()).stop();
    const before = await trial.settled('three members');
    const [member] = await trial.members();
    const [old, revoked] = [await trial.issue('old'), await trial.issue('revoked')];
    await expectAccepted(old, [member]);
    await trial.command('tls', 'revoke', 'revoked');
    const keys = await keysOf(member);
    await trial.scheduler().kill();

    for (const file of keyFilesOf(trial)) rmSync(file);
    if (how !== 'alone') rmSync(join(stateOf(trial.directory), 'record'));
    if (how.endsWith('order key')) {
      trial.deleteState();
      const { stderr } = await trial.start().ended;
      execSync(/`(curl .*)`/.exec(stderr)?.[1] ?? 'false');
      await until(
        'every etcd to exit',
        PHASE_MS_MAX,
        () => etcdProcesses(before.record.cluster).length === 0,
      );
    }
    trial.start();
    const warning = await until('a warning', PHASE_MS_MAX, async () => await warningOf(trial));
    expect(warning).toContain('run etcd-mesos tls rotate-ca');
    const { seats } = (await trial.inStage('closed')).record;
    expect(keyFilesOf(trial)).toEqual([]);
    await expectRefused(revoked, old, seats);

    await trial.command('tls', 'rotate-ca', '--force', '--wait');
    const fresh = await trial.issue('fresh');
    await expectRefused({ flags: [...old.flags, '--cacert', fresh.paths.ca] }, fresh, seats);
    expect(await warningOf(trial)).toBeUndefined();
    expectSameMembers(before, await trial.inStage('closed'));
    expect(await keysOf(member)).toEqual(keys);
  },
);
