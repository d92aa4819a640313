import { join } from 'node:path';
import { expect, type TestContext, test } from 'vitest';
import { runCli } from '../cli/run-cli.ts';
import { LAST_RELEASE, releasedProgram } from '../compatibility/released-program.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { type ProxyProcess, startProxy } from '../proxy/proxy-process.ts';
import { scenarioEtcd } from '../real-etcd/binaries.ts';
import { etcdctlOf } from '../tls/proxy-users.ts';
import { until } from '../wait.ts';
import { awaitReadyToMove, type OldCluster, startOldCluster } from './old-etcd.ts';
import { type RecoveryTrial, startRecoveryTrial } from './trial.ts';

/* Moves that the real release 0.6 has begun or finished, and the origin that they leave behind (rule M9). */

const CUT_OVER = ['move-in', 'cut-over', '--yes', '--max-pause=2m'];
const through = ({ url }: ProxyProcess, line: string): Promise<string> =>
  etcdctlOf(scenarioEtcd(), `--endpoints=${url}`)(line);

function startOld(context: TestContext, { directory }: RecoveryTrial, name: string): Promise<OldCluster> {
  return startOldCluster(context, scenarioEtcd(), { directory: join(directory, name), size: 1 });
}

async function awaitWarning(trial: RecoveryTrial, wanted: string): Promise<void> {
  await until(`a healthy cluster with ${wanted}`, PHASE_MS_MAX, async () => {
    const { warnings, health } = await trial.scheduler().view();
    return health.state === 'healthy' && warnings.some(({ code }) => code === wanted);
  });
}

async function beginWithRelease(context: TestContext) {
  const released = await releasedProgram(context, LAST_RELEASE);
  const trial = await startRecoveryTrial(context, { isOpen: true });
  const old = await startOld(context, trial, 'old');
  const archive = `--archive=${trial.archive}`;
  trial.startBuilt(released, '--artifact=serve', archive, ...old.flags);
  const proxy = await startProxy(context, [`--scheduler=${trial.apiUrl}`, ...old.flags], {}, [], released);
  await awaitReadyToMove(trial);
  await through(proxy, 'put key/before 1');
  const upgrade = async (...flags: readonly string[]): Promise<void> => {
    await trial.scheduler().stop();
    trial.start(archive, ...flags);
  };
  return { trial, old, proxy, upgrade };
}

test.for(['begun', 'finished'])(
  'a move that the last release has %s goes on after the upgrade, and after a lost site',
  async (state, context) => {
    const { trial, old, proxy, upgrade } = await beginWithRelease(context);
    await trial.command(...(state === 'finished' ? CUT_OVER : ['move-in', 'rehearse']));
    const released = trial.record().seats.map(({ id }) => id);
    await upgrade(...old.flags);
    if (state === 'begun') {
      await until('the empty members to be replaced', PHASE_MS_MAX, () =>
        trial.record().seats.every(({ id }) => !released.includes(id)),
      );
      await awaitReadyToMove(trial);
      await trial.command(...CUT_OVER);
    }
    await awaitWarning(trial, 'old-cluster-runs');
    await through(proxy, 'put key/old-proxy 2');
    const written = await through(await trial.startProxy(...old.flags), 'put key/upgraded 3 -w json');
    await trial.awaitArchived(BigInt(JSON.parse(written).header.revision));
    await trial.scheduler().kill();
    const direct = await runCli(['status', '--direct', `--master=${trial.mesos.masterUrl}`, ...old.flags]);
    expect(direct.stdout).toMatch(/old cluster .*was\s+made\s+read-only/s);
    await trial.mesos.close();

    const site = await startRecoveryTrial(context, { isOpen: true });
    site.start(`--archive=${trial.archive}`, '--bootstrap=restore', '--take-over-epoch=1', ...old.flags);
    await site.recovered(2);
    await awaitWarning(site, 'old-cluster-runs');
    await old.etcdctl('alarm disarm');
    await awaitWarning(site, 'old-cluster-unfenced');
    expect(await through(await site.startProxy(...old.flags), 'get key/ --prefix --print-value-only')).toBe(
      '1\n2\n3\n',
    );
    expect((await site.cli('status')).code).toBe(0);
  },
);
