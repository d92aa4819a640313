import { mkdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, type TestContext, test } from 'vitest';
import { BUSYBOX, makeImages, SERVE } from '../../scripts/kubernetes/image.ts';
import { isInPrivateMachine } from '../../scripts/kubernetes/machine.ts';
import { startMarathon, type Task } from '../../scripts/kubernetes/marathon.ts';
import { downloadsFrom, type KubernetesApp, renderKubernetes } from '../../scripts/package/kubernetes-app.ts';
import { PROGRAM } from '../built-program.ts';
import { smallAgents } from '../e2e/small-agents.ts';
import { releaseFrom } from '../operations/releases.ts';
import { answers, keepApps } from '../package/marathon.ts';
import { serveMarathon } from '../package/marathon-api.ts';
import { startRecoveryTrial } from '../recovery/trial.ts';
import { writeScript } from '../runtime/artifact/fake-parts.ts';
import { until } from '../wait.ts';
import { KUBERNETES_DIR, makeSecretsFor, programOf } from './control-plane.ts';
import { imageIn, installKubectl, onHost, PLANE_APP, runInPrivateMachine, STEP_MS_MAX } from './pod-trial.ts';

const NODE_APP = `${PLANE_APP}-first-node`;
/** The agent `unfit` has a containerd that is too old. */
const HOSTS = ['control', 'unfit', 'node-1', 'node-2'];
const PATH = [dirname(PROGRAM), dirname(process.execPath), '/usr/local/bin:/usr/bin:/bin'].join(':');

test('an install runs a pod as soon as an agent can, and an uninstall leaves no app', async (context) => {
  if (!isInPrivateMachine) return await runInPrivateMachine(context);
  const offered = ['control', 'unfit'];
  const { app, apps, kubectl } = await install(context, offered);

  await kubectl('create', '--validate=false', '-f', programOf('nginx-pod.yml'));
  await until('the reason for Pending', STEP_MS_MAX, async () =>
    /The agent unfit lacks .*containerd/.test((await kubectl('get', 'pods')).stderr),
  );

  offered.push('node-1');
  await until('the pod to run', STEP_MS_MAX, async () => {
    const { stdout, stderr } = await kubectl('get', 'pods', '--output=wide');
    return /^nginx +1\/1 +Running.* node-1 /m.test(stdout) && stderr === '';
  });

  const [node] = apps.running(NODE_APP);
  await apps.remove(PLANE_APP);
  await until('the node’s app to go', STEP_MS_MAX, () => apps.answer(`/v2/apps/${NODE_APP}`) === null);
  await node?.ended;
  expect(apps.answer('/v2/apps')).toEqual({ apps: [] });
  expect(await onHost('node-1', 'iptables-save')).not.toContain('KUBE-');

  // A node that has no place cannot remove itself.
  offered.splice(1);
  apps.put(app);
  await until('the node’s app to return', STEP_MS_MAX, () => apps.answer(`/v2/apps/${NODE_APP}`));
  await apps.remove(PLANE_APP);
  expect(apps.answer('/v2/apps')).toEqual({ apps: [] });
});

test('the node survives its host, and removes itself if the control plane was dead at the uninstall', async (context) => {
  if (!isInPrivateMachine) return await runInPrivateMachine(context);
  const offered = ['control', 'node-1', 'node-2'];
  const { apps, kubectl, mesos } = await install(context, offered);
  const awaitNode = (host: string): Promise<unknown> =>
    until(`the node ${host}`, STEP_MS_MAX, () => kubectl('wait', '--for=condition=Ready', `node/${host}`));
  const killHost = async (host: string): Promise<void> => {
    offered.splice(offered.indexOf(host), 1);
    await mesos.killHost(HOSTS.indexOf(host));
  };

  await awaitNode('node-1');
  await killHost('node-1');
  await awaitNode('node-2');

  await killHost('control');
  await apps.remove(PLANE_APP);
  await until('the node’s app to go', STEP_MS_MAX, () => apps.answer(`/v2/apps/${NODE_APP}`) === null);
  expect(apps.answer('/v2/apps')).toEqual({ apps: [] });
});

/**
 * Like Cosmos, this waits for no task.
 * @param offered the hosts that Marathon uses, in this order
 */
async function install(context: TestContext, offered: readonly string[]) {
  // The disks are too small for etcd.
  const agents = HOSTS.map((hostname) => ({ hostname, cpus: 2, memMb: 8192, diskMb: 100 }));
  const etcd = await startRecoveryTrial(context, {
    agents: [...agents, ...smallAgents(['member'])],
    agentPingTimeoutMs: 5_000,
    agentPingTimeoutsMax: 4,
  });
  const { directory, mesos } = etcd;
  etcd.start('--etcd-binary', releaseFrom(context, 5).path, '--cluster-size=1', '--archive', etcd.archive);

  const secrets = makeSecretsFor(etcd, 'secrets');
  const [image, unfit] = [join(directory, 'images'), join(directory, 'unfit')];
  makeImages(image, [{ ...BUSYBOX, names: [imageIn('nginx-pod.yml')], config: { Cmd: SERVE } }]);
  mkdirSync(unfit);
  await writeScript(join(unfit, 'containerd'), 'echo containerd 1.4.12');

  const apps = keepApps<KubernetesApp, Task>(context, {
    hasSecrets: true,
    hosts: () => offered,
    launch: (next, host, id) => {
      const env = { ...next.env, PATH: host === 'unfit' ? `${unfit}:${PATH}` : PATH };
      return marathon.launch({ ...next, env }, host, { id, isolated: next.id !== PLANE_APP });
    },
    passes: async (url, { host }) => {
      const isIsolated = host !== 'control';
      return isIsolated
        ? (await onHost(host, 'curl', '-sm5', '--noproxy', '*', url)) === 'ok'
        : await answers(url);
    },
  });
  const apiPort = await serveMarathon(context, apps);
  const { masterUrl } = mesos;
  const marathon = startMarathon({ masterUrl, programs: programOf, secrets, image, env: {}, apiPort });
  context.onTestFinished(marathon.close);
  const kubectl = await installKubectl(context, apps, directory, secrets);
  await etcd.settled('etcd');

  const inStore = { 'secrets-directory': '' };
  const options = {
    kubernetes: { ...inStore, name: PLANE_APP, 'etcd-tls': true, 'hostname-pattern': 'control' },
    node: { ...inStore, 'hostname-pattern': 'unfit|node-\\d', 'mesos-master': marathon.masterAddress },
    mesos: { master: mesos.masterAddress },
  };
  const app = renderKubernetes(options, downloadsFrom(KUBERNETES_DIR));
  apps.put(app);
  return { app, apps, kubectl, mesos };
}
