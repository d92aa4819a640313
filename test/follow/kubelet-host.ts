import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { openSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, type TestContext } from 'vitest';
import { stringify } from 'yaml';
import { IMAGE, type Image, layerOf, makeImages } from '../../scripts/kubernetes/image.ts';
import { PROGRAM } from '../built-program.ts';
import { KUBERNETES_DIR, programOf } from '../kubernetes/control-plane.ts';
import { type Operator, operatorOf } from '../manual/operator.ts';
import { releaseFrom } from '../operations/releases.ts';
import { baseLayer, followerImage } from './follower-image.ts';
import { PLACEHOLDER_ADDRESS, writeKubeadmConfig } from './kubeadm.ts';
import { awaitSuccess } from './page.ts';
import { WAIT_MS_MAX } from './server.ts';

/* A control plane host of kubeadm, with a real kubelet and containerd. It takes up a whole private machine. */

export const MANIFESTS = '/etc/kubernetes/manifests';

const CONTAINERD_CONFIG = `version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
restrict_oom_score_adj = true
sandbox_image = "${IMAGE}"`;

const KUBELET_CONFIG = {
  apiVersion: 'kubelet.config.k8s.io/v1beta1',
  kind: 'KubeletConfiguration',
  staticPodPath: MANIFESTS,
  fileCheckFrequency: '2s',
  volumePluginDir: '/var/lib/kubelet/volume-plugins',
  failSwapOn: false,
  failCgroupV1: false,
  makeIPTablesUtilChains: false,
  // The images cannot be pulled again, and other users may have filled the disk.
  imageGCHighThresholdPercent: 100,
  evictionHard: { 'memory.available': '100Mi' },
  oomScoreAdj: Number(readFileSync('/proc/self/oom_score_adj', 'utf8')),
};

export interface KubeletHost {
  readonly operator: Operator;
  /** Kills the kubelet, and starts another. */
  readonly restartKubelet: () => Promise<void>;
}

/**
 * Starts no pod. kubeadm's own manifests of etcd and kube-apiserver wait in the operator's directory, beside
 * `etcd-mesos.image`. This checkout stands in for the unpacked tarball.
 */
export async function bootKubeletHost(
  context: TestContext,
  places: Map<string, string>,
): Promise<KubeletHost> {
  const directory = tmpdir();
  const etcd = releaseFrom(context, 5);
  const env = {
    PATH: `${dirname(PROGRAM)}:${KUBERNETES_DIR}:${process.env['PATH']}`,
    HOME: directory,
    KUBECONFIG: '/etc/kubernetes/super-admin.conf',
    PRIVATE_MACHINE_CGROUPS: process.env['PRIVATE_MACHINE_CGROUPS'] ?? '',
  };
  const operator = operatorOf({ cwd: directory, env }, places, WAIT_MS_MAX);

  await operator.run(`'${import.meta.dirname}/prepare-kubelet.sh'
    ip address add ${PLACEHOLDER_ADDRESS}/32 dev hub
    ln -sT '${join(import.meta.dirname, '../..')}' /opt/etcd-mesos`);
  const config = await writeKubeadmConfig(directory, etcd, {});
  for (const phase of ['certs all', 'kubeconfig all', 'etcd local', 'control-plane apiserver']) {
    await operator.run(`kubeadm init phase ${phase} --config ${config}`);
  }
  await operator.run(`mv ${MANIFESTS}/*.yaml .`);

  const imageOf = (name: string, program: string): Image => {
    const manifest = readFileSync(join(directory, `${name}.yaml`), 'utf8');
    const image = /image: (\S+)/.exec(manifest)?.[1] ?? expect.unreachable(manifest);
    return {
      names: [image],
      layers: [baseLayer, layerOf({ [`usr/local/bin/${name}`]: program })],
      config: {},
    };
  };
  const controlPlane = [imageOf('etcd', etcd.path), imageOf('kube-apiserver', programOf('kube-apiserver'))];
  makeImages(join(directory, 'control-plane.image'), controlPlane);
  makeImages(join(directory, 'etcd-mesos.image'), [followerImage()]);

  // The private machine's end kills these programs and the pods.
  const start = (name: string, ...args: readonly string[]) => {
    const log = openSync(join(directory, `${name}.log`), 'a');
    return spawn('unshare', ['--cgroup', name, ...args], {
      cwd: directory,
      env,
      stdio: ['ignore', log, log],
    });
  };
  const startKubelet = () =>
    start(
      'kubelet',
      '--config=kubelet.yaml',
      '--kubeconfig=/etc/kubernetes/kubelet.conf',
      '--hostname-override=cp1',
      `--node-ip=${PLACEHOLDER_ADDRESS}`,
    );
  context.onTestFailed(async () => {
    console.log(await operator.run('tail -n 20 containerd.log kubelet.log /var/log/pods/*/*/*.log || true'));
  });

  writeFileSync(join(directory, 'containerd.toml'), CONTAINERD_CONFIG);
  start('containerd', '--config=containerd.toml', '--log-level=warn');
  await awaitSuccess(operator, 'ctr --namespace k8s.io images import control-plane.image');

  writeFileSync(join(directory, 'kubelet.yaml'), stringify(KUBELET_CONFIG));
  let kubelet = startKubelet();

  const restartKubelet = async (): Promise<void> => {
    kubelet.kill('SIGKILL');
    await once(kubelet, 'exit');
    kubelet = startKubelet();
  };
  return { operator, restartKubelet };
}
