import { chmodSync, copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'vitest';
import { KUBERNETES_DIR, skipWithoutKubernetes } from '../kubernetes/control-plane.ts';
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
import { BLOCK_MS_MAX, startPageBucket } from './page.ts';

const MANIFESTS = '/etc/kubernetes/manifests';

/** Stands in for the kubelet: runs a program while its manifest exists. systemd then stops it, and runs this again. */
const STATIC_POD = `manifest=${MANIFESTS}/$1.yaml
until [ -e "$manifest" ]; do sleep 1; done
"$@" &
while [ -e "$manifest" ] && kill -0 $!; do sleep 1; done`;

/** Gives the host an /opt and a /usr of its own. In an overlay's upper layer, the device 0:0 hides a file. */
const WITHOUT_NODE = `mkdir -p /var/opt /var/usr/upper/bin /var/usr/work
mount --bind /var/opt /opt
for name in node nodejs npm npx; do mknod /var/usr/upper/bin/$name c 0 0; done
mount -t overlay -o lowerdir=/usr,upperdir=/var/usr/upper,workdir=/var/usr/work usr /usr
mount -t tmpfs -o mode=755 bin /usr/local/bin`;

/** Boots a host with a real systemd and no Node.js, on which kubeadm has written /etc/kubernetes. */
export async function bootControlPlaneHost(
  context: TestContext,
): Promise<{ operator: Operator; etcdctl: string; s3Port: number; startControlPlane: () => Promise<void> }> {
  skipWithoutKubernetes(context);
  skipWithout(context, 'kubeadm', 'etcdctl', 'systemd-analyze');
  const etcd = releaseFrom(context, 5);
  const directory = temporaryDirectory(context);
  chmodSync(directory, 0o755);

  const home = join(directory, 'home');
  const tools = join(directory, 'tools');
  for (const folder of [home, tools]) mkdirSync(folder);
  // The host cannot see this machine's /opt and /usr/local/bin. Only the control plane has the tools in its PATH.
  copyFileSync(etcd.path, join(tools, 'etcd'));
  for (const name of ['etcdctl', 'kubeadm']) copyFileSync(findProgram(name) ?? '', join(tools, name));

  const bucket = await startPageBucket(context);
  const { enter, pathOf } = await bootSystemd(context, directory);
  const env = {
    HOME: home,
    PATH: `/usr/local/bin:/usr/bin:/bin:${KUBERNETES_DIR}`,
    AWS_EC2_METADATA_DISABLED: 'true',
    XDG_STATE_HOME: directory,
    KUBECACHEDIR: join(directory, 'kube-cache'),
    KUBECONFIG: '/etc/kubernetes/super-admin.conf',
  };

  // All hosts share this machine's network, so no default port is used.
  const [client, peer, metrics, api, follower] = await freePorts(5);
  const clientUrl = `https://127.0.0.1:${client}`;
  const peerUrl = `https://127.0.0.1:${peer}`;
  const places = new Map([
    ...bucket.places,
    ['https://127.0.0.1:2379', clientUrl],
    ['https://10.0.0.1:2380', peerUrl],
    ['backup follow', `backup follow --port ${follower}`],
    // With a second backup location, the unit writes to a directory too.
    ['"archive":', `"port": ${follower}, "archive-copy": "/mnt/archive", "archive":`],
  ]);
  const operator = operatorOf({ cwd: home, enter, env }, places, BLOCK_MS_MAX);
  await operator.run(WITHOUT_NODE);

  const config = await writeKubeadmConfig(directory, etcd, { controlPlaneEndpoint: `127.0.0.1:${api}` });
  for (const phase of ['certs all', 'kubeconfig all', 'etcd local', 'control-plane all']) {
    await operator.run(`${tools}/kubeadm init phase ${phase} --config ${config}`);
  }
  await operator.run(`sed -i s/${PLACEHOLDER_ADDRESS}:6443/127.0.0.1:${api}/ /etc/kubernetes/*.conf`);
  await operator.run(dropIn('etcd-mesos-follower', 'Environment=AWS_EC2_METADATA_DISABLED=true'));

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
        `Environment=PATH=${tools}:${env.PATH}`,
        `ExecStart=/bin/sh ${script} ${name} ${words.join(' ')}`,
        'Restart=always',
        'RestartSec=3',
        'TimeoutStopSec=5',
      ];

      writeFileSync(pathOf(`${UNITS}/${name}.service`), unit.join('\n'));
      await operator.run(`systemctl start ${name}`);
    }
  };
  return { operator, etcdctl: join(tools, 'etcdctl'), s3Port: bucket.s3.port, startControlPlane };
}
