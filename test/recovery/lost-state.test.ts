import { execSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { etcdProcesses } from '../e2e/etcd-on-mesos.ts';
import { skipWithout } from '../needs.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { until } from '../wait.ts';
import { keysOf } from './clients.ts';
import { type RecoveryTrial, startRecoveryTrial } from './trial.ts';

/*
 * The scheduler's disk is lost with the cluster record and the order key. The tests do what the messages say.
 * A closed cluster would lose the key of its CA too, which test/tls/lost-ca-key.test.ts covers.
 */

async function refusalOf(trial: RecoveryTrial, ...args: readonly string[]): Promise<string> {
  const { code, stderr } = await trial.start(...args).ended;
  expect(code).toBe(8);
  return stderr;
}

async function followTeardown(message: string, cluster: string): Promise<void> {
  expect(message).toContain('If that key is lost');
  execSync(/`(curl .*)`/.exec(message)?.[1] ?? 'false');
  await until('every etcd to exit', PHASE_MS_MAX, () => etcdProcesses(cluster).length === 0);
}

test('the scheduler’s disk is lost together with two members', async (context) => {
  skipWithout(context, 'curl');
  const trial = await startRecoveryTrial(context, { isOpen: true });
  trial.start();
  await (await trial.startClients()).stop();
  const before = await trial.settled('three members');
  const [survivor, ...others] = await trial.members();
  const keys = await keysOf(survivor);
  await trial.hosts.powerOff(...others);
  await until('Mesos to lose both agents', PHASE_MS_MAX, async () => {
    const { members } = await trial.awaitOutlook('waiting');
    return members.filter(({ fate }) => fate === 'unreachable').length === 2;
  });
  await trial.scheduler().kill();
  trial.deleteState();
  expect(await refusalOf(trial)).toContain('start with --bootstrap=restore, and then run etcd-mesos recover');
  await followTeardown(await refusalOf(trial, '--bootstrap=restore'), before.record.cluster);
  trial.start('--bootstrap=restore', '--prepare-timeout', '1s');
  await trial.awaitOutlook('asking');
  await trial.command('recover', '--yes');
  await trial.hosts.reinstall(...others);
  await trial.recovered(2);
  expect(await keysOf(survivor)).toEqual(keys);
});
