import { chmodSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, type TestContext } from 'vitest';
import { KUBERNETES_DIR, skipWithoutKubernetes } from '../kubernetes/control-plane.ts';
import { newUser, TOOLCHAINS } from '../manual/new-user.ts';
import { type Operator, operatorOf } from '../manual/operator.ts';
import { findProgram, skipWithout } from '../needs.ts';
import { releaseFrom } from '../operations/releases.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';
import { bootSystemd, dropIn, UNITS } from '../start/hosts.ts';
import { freePorts } from '../wait.ts';
import {
  type Flags,
  PLACEHOLDER_ADDRESS,
  readManifestFlags,
  toArguments,
  writeKubeadmConfig,
} from './kubeadm.ts';

/** One block installs the package. */
const BLOCK_MS_MAX = 600_000;
const MANIFESTS = '/etc/kubernetes/manifests';

/** Stands in for the kubelet: runs a program while its manifest exists. systemd then stops it, and runs this again. */
const STATIC_POD = `manifest=${MANIFESTS}/$1.yaml
until [ -e "$manifest" ]; do sleep 1; done
"$@" &
while [ -e "$manifest" ] && kill -0 $!; do sleep 1; done`;

/** Boots a host with a real systemd and a fresh clone, on which kubeadm has written /etc/kubernetes. */
export async function bootControlPlaneHost(
  context: TestContext,
): Promise<{ operator: Operator; startControlPlane: () => Promise<void> }> {
  skipWithoutKubernetes(context);
  skipWithout(context, 'git', 'npm', 'kubeadm', 'systemd-analyze');
  const etcd = releaseFrom(context, 5);
  const directory = temporaryDirectory(context);
  chmodSync(directory, 0o755);

  const { enter, pathOf } = await bootSystemd(context, directory);
  const user = await newUser(directory, TOOLCHAINS.at(-1) ?? expect.unreachable());
  const env = {
    ...user.env,
    PATH: `${KUBERNETES_DIR}:${user.env['PATH']}`,
    XDG_STATE_HOME: directory,
    KUBECACHEDIR: join(directory, 'kube-cache'),
    KUBECONFIG: '/etc/kubernetes/super-admin.conf',
  };

  // All hosts share this machine's network, so no default port is used.
  const [client, peer, metrics, api, follower] = await freePorts(5);
  const clientUrl = `https://127.0.0.1:${client}`;
  const peerUrl = `https://127.0.0.1:${peer}`;
  const places = new Map([
    ['https://127.0.0.1:2379', clientUrl],
    ['https://10.0.0.1:2380', peerUrl],
    ['backup follow', `backup follow --port ${follower}`],
    ['"archive":', `"port": ${follower}, "archive":`],
  ]);
  const operator = operatorOf({ ...user, enter, env }, places, BLOCK_MS_MAX);

  const config = await writeKubeadmConfig(directory, etcd, { controlPlaneEndpoint: `127.0.0.1:${api}` });
  for (const phase of ['certs all', 'kubeconfig all', 'etcd local', 'control-plane all']) {
    await operator.run(`'${findProgram('kubeadm')}' init phase ${phase} --config ${config}`);
  }
  await operator.run(`sed -i s/${PLACEHOLDER_ADDRESS}:6443/127.0.0.1:${api}/ /etc/kubernetes/*.conf`);
  // This user's npm installs into a private prefix.
  await operator.run(dropIn('etcd-mesos-follower', `Environment=PATH=${env.PATH}`));

  const pods: Readonly<Record<string, Flags>> = {
    etcd: {
      'listen-client-urls': clientUrl,
      'advertise-client-urls': clientUrl,
      'listen-peer-urls': peerUrl,
      'initial-advertise-peer-urls': peerUrl,
      'initial-cluster': `cp1=${peerUrl}`,
      'listen-metrics-urls': `http://127.0.0.1:${metrics}`,
    },
    'kube-apiserver': {
      'etcd-servers': clientUrl,
      'secure-port': String(api),
      'bind-address': '127.0.0.1',
      'advertise-address': '127.0.0.1',
      'endpoint-reconciler-type': 'none',
    },
    'kube-controller-manager': { 'secure-port': '0', 'flex-volume-plugin-dir': join(directory, 'plugins') },
  };

  const startControlPlane = async (): Promise<void> => {
    const script = join(directory, 'static-pod.sh');
    writeFileSync(script, STATIC_POD);

    for (const [name, own] of Object.entries(pods)) {
      const flags = { ...readManifestFlags(pathOf(`${MANIFESTS}/${name}.yaml`)), ...own };
      const words = toArguments(flags).map((word) => `'${word}'`);
      const unit = [
        '[Service]',
        `Environment=PATH=${env.PATH}`,
        `ExecStart=/bin/sh ${script} ${name} ${words.join(' ')}`,
        'Restart=always',
        'RestartSec=3',
        'TimeoutStopSec=5',
      ];

      writeFileSync(pathOf(`${UNITS}/${name}.service`), unit.join('\n'));
      await operator.run(`systemctl start ${name}`);
    }
  };
  return { operator, startControlPlane };
}
