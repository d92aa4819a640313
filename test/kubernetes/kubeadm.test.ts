import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { skipWithout } from '../needs.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';

const PAGE = join(import.meta.dirname, '../../docs/kubernetes.md');

test('with the manual’s ClusterConfiguration, kubeadm gives kube-apiserver the socket, and starts no etcd', (context) => {
  skipWithout(context, 'kubeadm');
  const directory = temporaryDirectory(context);
  const manifests = join(directory, 'manifests');
  const kubeadm = (...args: readonly string[]): string => {
    const env = { PATH: process.env['PATH'], KUBEADM_INIT_DRYRUN_DIR: manifests };
    const { status, stdout, stderr } = spawnSync('kubeadm', args, { env, encoding: 'utf8' });
    expect(status, stderr).toBe(0);
    return stdout;
  };

  const [, documented] =
    /^### kubeadm\n[\s\S]*?^```yaml\n([\s\S]*?)^```/m.exec(readFileSync(PAGE, 'utf8')) ?? [];
  const config = join(directory, 'kubeadm.yaml');
  // Without a version and an address, kubeadm looks for both in the network.
  const lines = [
    'apiVersion: kubeadm.k8s.io/v1beta4',
    'kind: InitConfiguration',
    'localAPIEndpoint: {advertiseAddress: 192.0.2.10}',
    `nodeRegistration: {name: plane, criSocket: "unix://${directory}/none.sock"}`,
    '---',
    'apiVersion: kubeadm.k8s.io/v1beta4',
    'kind: ClusterConfiguration',
    `kubernetesVersion: ${kubeadm('version', '-o', 'short')
      .trim()
      .replace(/[-+].*/, '')}`,
    documented,
  ];
  writeFileSync(config, lines.join('\n'));

  kubeadm('config', 'validate', '--config', config);
  kubeadm('init', 'phase', 'control-plane', 'apiserver', '--config', config, '--dry-run');
  kubeadm('init', 'phase', 'etcd', 'local', '--config', config, '--dry-run');

  const manifest = readFileSync(join(manifests, 'kube-apiserver.yaml'), 'utf8');
  expect(manifest.match(/--etcd-.*/g)).toEqual(['--etcd-servers=unix:///var/lib/etcd-proxy-etcd/etcd.sock']);
  expect(manifest).toContain('mountPath: /var/lib/etcd-proxy-etcd\n');
  expect(readdirSync(manifests)).not.toContain('etcd.yaml');
});
