import { execFileSync } from 'node:child_process';
import { globSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { stateOf } from '../e2e/scheduler-process.ts';
import { skipWithout } from '../needs.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { type RecoveryTrial, startClosedCluster, startRecoveryTrial } from '../recovery/trial.ts';
import { until } from '../wait.ts';
import { expectAccepted, expectRefused } from './etcdctl.ts';

beforeEach((context) => skipWithout(context, 'etcdctl'));

const keyFilesOf = (trial: RecoveryTrial): readonly string[] =>
  globSync('ca-*', { cwd: stateOf(trial.directory) });

async function expectFailure(
  trial: RecoveryTrial,
  message: string,
  ...args: readonly string[]
): Promise<void> {
  const { code, stderr } = await trial.cli('tls', ...args);
  expect(stderr).toContain(message);
  expect(code).not.toBe(0);
}

test('an issued certificate works as printed, until it is revoked', async (context) => {
  const trial = await startClosedCluster(context);
  const [leader, follower, away] = await trial.members();
  const out = join(trial.directory, 'my files');
  const printed = await trial.command('tls', 'issue', 'carol', '--out', out);
  const exports = printed.split('\n').filter((line) => line.includes('export '));
  expect(execFileSync('sh', ['-c', [...exports, 'etcdctl put a b'].join('\n')]).toString()).toBe('OK\n');
  const modeOf = (file: string): number => statSync(join(out, file)).mode & 0o777;
  expect(['.', 'carol.key', 'carol.crt', 'ca.pem'].map(modeOf)).toEqual([0o700, 0o600, 0o644, 0o644]);
  expect(await trial.command('tls', 'ca')).toBe(readFileSync(join(out, 'ca.pem'), 'utf8'));
  await expectFailure(trial, 'carol.key already exists', 'issue', 'carol', '--out', out);
  await expectFailure(trial, '--allow-root', 'issue', 'root', '--out', out);
  await expectFailure(trial, 'reserved', 'issue', 'etcd-mesos-peer', '--out', out);
  await expectFailure(trial, 'no certificate of dave', 'revoke', 'dave');
  expect(trial.record().tls?.issued).toMatchObject([{ name: 'carol' }]);

  const [alice, bob] = [await trial.issue('alice'), await trial.issue('bob')];
  await expectAccepted(alice, [leader, follower, away]);
  await trial.hosts.powerOff(away);
  expect(await trial.command('tls', 'revoke', 'alice')).toContain(`${away.slot} will learn of this`);
  await expectRefused(alice, bob, [leader, follower]);
  await trial.hosts.powerOn(away);
  await expectRefused(alice, bob, [away]);
  expect(await trial.command('tls', 'status')).toMatch(/^alice +client +revoked/m);

  await trial.command('tls', 'issue', 'brief', '--out', out, '--lifetime=3s');
  await until('a warning', PHASE_MS_MAX, async () =>
    (await trial.command('tls', 'status')).includes('certificate-ending: the certificate of brief'),
  );

  await trial.command('uninstall', '--destroy-data', '--wait');
  await until('the CA’s key to be deleted', PHASE_MS_MAX, () => keyFilesOf(trial).length === 0);
});

test('the CA is replaced without locking out a client', async (context) => {
  const trial = await startRecoveryTrial(context);
  trial.start('--archive', trial.archive);
  await trial.inStage('closed');
  let revision = 0n;
  const writer = await trial.startWriter((_, written) => {
    revision = BigInt(written);
  });
  const before = await trial.issue('alice');
  const oldKeys = keyFilesOf(trial);
  await trial.command('tls', 'rotate-ca');
  await until('the last step to wait for the client', PHASE_MS_MAX, async () =>
    (await trial.command('status')).includes('waiting for alice'),
  );
  const { seats } = trial.record();
  await expectAccepted(before, seats);

  const out = join(dirname(before.paths.ca), 'new');
  await trial.command('tls', 'issue', 'alice', '--out', out);
  const trust = ['--cacert', join(out, 'ca.pem')];
  const after = { flags: [...trust, '--cert', join(out, 'alice.crt'), '--key', join(out, 'alice.key')] };
  await trial.settled(
    'the end of the change',
    ({ tls }) => tls?.change === null && tls.authorities.length === 1,
  );
  await expectRefused({ flags: [...before.flags, ...trust] }, after, seats);
  await until('the old key to be deleted', PHASE_MS_MAX, () => keyFilesOf(trial).length === 1);
  expect(keyFilesOf(trial)).not.toEqual(oldKeys);
  await writer.awaitWrite();
  await writer.stop();
  await trial.awaitArchived(revision);
  await trial.expectAllWrites(await trial.inStage('closed'), writer.ledger);
});
