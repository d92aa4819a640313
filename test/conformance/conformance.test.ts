import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { isInPrivateMachine } from '../../scripts/kubernetes/machine.ts';
import { KUBERNETES_DIR, programOf } from '../kubernetes/control-plane.ts';
import { coreDnsImage, type PodTrial, runInPrivateMachine, startPodTrial } from '../kubernetes/pod-trial.ts';
import { skipWithout } from '../needs.ts';
import { releaseFrom } from '../operations/releases.ts';
import { runUntilStopped } from '../wait.ts';
import { TOOLS, testImages } from './images.ts';
import { judgeRun } from './results.ts';

/* scripts/test-conformance builds the programs, and sets these variables. */

const { FOCUS = '', ROLLING_UPDATES = '', KUBERNETES_SOURCE = '' } = process.env;
const REPORTS = join(import.meta.dirname, '../../.cache/conformance');

test('Kubernetes passes its conformance tests', async (context) => {
  skipWithout(context, ...TOOLS);
  if (!isInPrivateMachine) return await runInPrivateMachine(context);
  const images = [coreDnsImage(), ...testImages(KUBERNETES_SOURCE, releaseFrom(context, 5).path)];
  const trial = await startPodTrial(context, 3, images);
  // Once a test has tried to pull an image, the kubelet would no longer trust the copy that was loaded from a file.
  const node = {
    cpus: 2,
    mem: 8192,
    'kubelet-args': '--feature-gates=KubeletEnsureSecretPulledImages=false',
  };
  const [plane] = await Promise.all([
    // The tests take a webhook's first answer as proof that every node's kube-proxy knows its Service.
    trial.startControlPlane('control-1', { 'apiserver-args': '--enable-aggregator-routing' }),
    ...['node-1', 'node-2'].map((host) => trial.startNode(host, node)),
  ]);
  await trial.kubectl('apply', '-f', programOf('coredns.yml'));
  await trial.kubectl('--namespace=kube-system', 'rollout', 'status', 'deployment/coredns');
  const kubeconfig = join(trial.etcd.directory, 'kubeconfig');
  const server = `https://127.0.0.1:${plane?.ports[0]}`;
  await trial.kubectl('config', 'set', 'clusters.kubernetes.server', server);
  writeFileSync(kubeconfig, await trial.kubectl('config', 'view', '--flatten'));

  let updates = 0;
  const stopUpdates = runUntilStopped(async (signal) => {
    for (; ROLLING_UPDATES && !signal.aborted; updates += 1) await updateEtcd(trial, 5_000 + updates);
  });
  rmSync(REPORTS, { recursive: true, force: true });
  mkdirSync(REPORTS, { recursive: true });
  const selection = ['--label-filter=Conformance', ...(FOCUS ? [`--focus=${FOCUS}`] : [])];
  const options = ['--procs=6', '--timeout=4h', '--no-color', '--silence-skips', '--json-report=report.json'];
  const suite = [`--kubeconfig=${kubeconfig}`, `--kubectl-path=${join(KUBERNETES_DIR, 'kubectl')}`];
  const args = [
    ...selection,
    ...options,
    `--output-dir=${REPORTS}`,
    join(KUBERNETES_DIR, 'e2e.test'),
    '--',
    ...suite,
  ];
  const env = { ...process.env, HOME: trial.etcd.directory };
  await once(
    spawn(join(KUBERNETES_DIR, 'ginkgo'), args, { env, stdio: 'inherit', signal: context.signal }),
    'exit',
  );
  const { summary, problems } = judgeRun(REPORTS);
  await stopUpdates();
  console.log(`${summary} during ${updates} rolling updates of etcd. The results are in ${REPORTS}`);
  expect(problems).toEqual([]);
});

/** Restarts the scheduler with another option for etcd, and waits until it has restarted every member with it. */
async function updateEtcd({ etcd, startScheduler }: PodTrial, snapshotCount: number): Promise<void> {
  await etcd.scheduler().stop();
  startScheduler(`--snapshot-count=${snapshotCount}`);
  for (const count of [1, 2, 3]) {
    await etcd.settled(
      `${count} updated members`,
      ({ seats }) =>
        seats.filter(({ pinned }) => pinned.etcd.snapshotCount === snapshotCount).length >= count,
    );
  }
}
