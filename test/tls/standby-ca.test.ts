import { execFile } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { certificatesIn } from '../../src/protocol/tls/certificate-check.ts';
import { runCli } from '../cli/run-cli.ts';
import { lacksZooKeeper, skipUnless, skipWithout } from '../needs.ts';
import type { PausableScheduler } from '../production/pausable-scheduler.ts';
import { SETTLE_MS, startSeveral } from '../production/several-schedulers.ts';
import { outputOf } from '../production/trial.ts';
import { until } from '../wait.ts';
import { makePki, type PkiFiles, textOf } from './company-pki.ts';
import { expectAccepted } from './etcdctl.ts';

const keyFilesOf = ({ orderKeyFile }: PausableScheduler): readonly string[] =>
  globSync(join(dirname(orderKeyFile), 'ca-*'));

test('a standby has the CA’s key, serves with it, and gives it back to ZooKeeper', async (context) => {
  skipWithout(context, 'etcd', 'etcdctl', 'curl', 'setpriv');
  skipUnless(context, !lacksZooKeeper(), 'ZooKeeper');
  const world = await startSeveral();
  context.onTestFinished(async ({ task }) => await world.close(task.result?.state === 'fail'));

  const first = await world.awaitLeader([world.start('a')]);
  const standby = world.start('b');
  const { record } = await world.settled('three members');
  await until('the standby to copy the key', SETTLE_MS, () => keyFilesOf(standby).length === 1);
  const out = dirname(world.tokenFile);
  const command = async (...words: readonly string[]): Promise<string> =>
    outputOf(
      await runCli(
        [...words, '--scheduler', standby.url()],
        { ETCD_MESOS_TOKEN_FILE: world.tokenFile },
        null,
        SETTLE_MS,
      ),
    );
  const issue = async (name: string) => {
    await command('tls', 'issue', name, '--out', out);
    return {
      flags: ['--cacert', `${out}/ca.pem`, '--cert', `${out}/${name}.crt`, '--key', `${out}/${name}.key`],
    };
  };

  await expectAccepted(await issue('alice'), record.seats);
  const liveness = `${standby.url().replace('http:', 'https:')}/v1/liveness`;
  expect(
    (await promisify(execFile)('curl', ['-sS', '--cacert', `${out}/ca.pem`, liveness])).stdout,
  ).toContain('standby');
  expect(await command('status')).toContain('ca-key-exposed');

  const node = `${world.nodes.base}/ca-${record.tls?.signer?.id}`;
  const session = await world.client.session();
  await session.remove(node, null);
  await first.stop();
  await world.awaitLeader([standby]);
  await expectAccepted(await issue('bob'), record.seats);
  const stored = await until('the key to return', SETTLE_MS, async () => await session.get(node));
  expect(Buffer.from(stored.data).toString()).toBe(readFileSync(keyFilesOf(standby)[0] ?? '', 'utf8'));

  await command('uninstall', '--destroy-data', '--wait');
  await until(
    'the key to be deleted',
    SETTLE_MS,
    async () => (await session.stat(node)) === null && keyFilesOf(standby).length === 0,
  );
});

test('a standby with the old file gets a renewal, and keeps it when it leads', async (context) => {
  skipWithout(context, 'etcd', 'openssl', 'setpriv');
  skipUnless(context, !lacksZooKeeper(), 'ZooKeeper');
  const world = await startSeveral();
  context.onTestFinished(async ({ task }) => await world.close(task.result?.state === 'fail'));
  const directory = dirname(world.tokenFile);
  const old = makePki(directory, 'old', { untilMs: Date.now() + 86_400_000 });
  const renewed = makePki(directory, 'renewed', { renews: old });
  const has = (scheduler: PausableScheduler, { certificate }: PkiFiles): boolean =>
    textOf(...keyFilesOf(scheduler)).includes(certificatesIn(textOf(certificate)).join(''));
  const startWith = async (name: string, { args }: PkiFiles): Promise<PausableScheduler> => {
    const scheduler = world.start(name, { args });
    await until(`${name} to have the key`, SETTLE_MS, () => has(scheduler, old));
    return scheduler;
  };
  const first = await startWith('a', old);
  const second = await startWith('b', renewed);
  const stale = await startWith('c', old);

  await first.stop();
  await until('the renewal to reach the standby', SETTLE_MS, () => has(stale, renewed));
  await second.stop();
  await world.awaitLeader([stale]);
  await world.settled('three members');
  expect(has(stale, renewed)).toBe(true);
});
