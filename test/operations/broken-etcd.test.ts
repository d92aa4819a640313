import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { etcdProcesses } from '../e2e/etcd-on-mesos.ts';
import type { SchedulerProcess } from '../e2e/scheduler-process.ts';
import { skipWithout } from '../needs.ts';
import { PHASE_MS_MAX, startTrial, type Trial } from '../production/trial.ts';
import type { EtcdBinary } from '../real-etcd/binaries.ts';
import { until } from '../wait.ts';
import { refusedReleaseOf, releaseOf } from './releases.ts';

/*
 * In some etcd releases, members cannot restart after a promoted member was replaced (etcd-io/etcd#20340). This test
 * simulates a cluster that was deployed with such a release before the defect was known.
 */

let openTrial: Trial | undefined;
let directory = '';

beforeEach((context) => {
  skipWithout(context, 'setpriv');
  directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-broken-etcd-'));
});
afterEach(async ({ task }) => {
  await openTrial?.end(task.result?.state === 'fail');
  openTrial = undefined;
  rmSync(directory, { recursive: true, force: true });
});

/** Wraps etcd so that it reports `version` until `unmask` is called, which hides the defective release. */
function masked(binary: EtcdBinary, version: string): { readonly path: string; unmask(): void } {
  const path = join(directory, 'etcd');
  const write = (reportedVersion: string): void => {
    const script = `#!/bin/sh\n[ "$1" = --version ] && exec echo 'etcd Version: ${reportedVersion}'\nexec ${binary.path} "$@"\n`;
    writeFileSync(path, script);
    chmodSync(path, 0o755);
  };
  write(version);
  return { path, unmask: () => write(binary.version.text) };
}

test('a cluster whose etcd cannot start any more is updated to a fixed release without losing data', async (context) => {
  const [broken, fixed] = [refusedReleaseOf(context, 6), releaseOf(context, 6)];
  const trial = await startTrial('broken-etcd', 4);
  openTrial = trial;
  const program = masked(broken, fixed.version.text);
  const first = trial.start('--etcd-binary', program.path);
  await trial.settled('the members');
  await first.stop();
  program.unmask();

  let scheduler: SchedulerProcess = trial.start('--etcd-binary', program.path);
  const command = async (...args: readonly string[]): Promise<string> => {
    const { code, stdout, stderr } = await scheduler.cli(...args);
    expect([code, stderr], stdout).toEqual([0, '']);
    return stdout;
  };
  const writer = await trial.startWriter();
  await until('the warning in the status', PHASE_MS_MAX, async () =>
    (await scheduler.view()).warnings.some(({ code, message }) => {
      return code === 'etcd-defect' && message.includes('#20340') && message.includes('use 3.6.4');
    }),
  );
  // Replacing etcd-1 twice removes a promoted member. After that, no member can restart.
  for (const time of ['first', 'second']) {
    await command('pod', 'replace', 'etcd-1');
    await trial.settled(`etcd-1 is replaced for the ${time} time`);
  }
  await writer.awaitWrite();
  await writer.stop();

  for (const { pid } of etcdProcesses(trial.record().cluster)) process.kill(pid, 'SIGKILL');
  await until('most members to fail at every start', PHASE_MS_MAX, async () => {
    const { members, health } = await scheduler.view();
    return health.healthyVoters === 0 && members.filter(({ restarts }) => restarts > 2).length > 1;
  });

  await scheduler.stop();
  scheduler = trial.start('--etcd-binary', fixed.path);
  await until('the update to be accepted', PHASE_MS_MAX, async () =>
    (await command('update', 'start', '--force')).includes('the update has been started'),
  );
  const cluster = await trial.settled(
    'every member is healthy with the fixed release',
    ({ rollout }) => rollout === null,
  );
  expect((await scheduler.view()).members.map(({ etcdVersion }) => etcdVersion)).toEqual(
    Array.from({ length: 3 }, () => fixed.version.text),
  );
  await trial.expectAllWrites(cluster, writer.ledger);
});
