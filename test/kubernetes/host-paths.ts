import { existsSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { expect } from 'vitest';
import { lineOf } from '../../src/base/shell-quote.ts';
import { until } from '../wait.ts';
import { type DcosShell, NODE_HOST } from './dcos-shell.ts';
import { podOf, STEP_MS_MAX } from './pod-trial.ts';

interface Mount {
  readonly name: string;
  readonly path: string;
  readonly subPath?: string;
}

/** Checks that pods on an agent with a member and all keys neither see nor change what would give etcd away. */
export async function expectHiddenFromPods(shell: DcosShell): Promise<void> {
  const { dcos, home, archive, type } = shell;
  const agent = dcos.mesos.agents.find(({ hostname }) => hostname === NODE_HOST)?.directory ?? '';
  const volumes = join(agent, 'volumes');
  const inPod = (script: string): Promise<string> =>
    type(lineOf(['dcos', 'kubectl', 'exec', 'curious', '--', 'sh', '-c', script]));

  symlinkSync(archive, join(home, 'link'));
  await createPod(shell, 'curious', [
    { name: 'host', path: '/' },
    { name: 'etc', path: '/etc' },
    { name: 'proc', path: '/proc' },
    { name: 'first', path: '/proc/1/root' },
    { name: 'link', path: join(home, 'link') },
    { name: 'part', path: dirname(home), subPath: 'home' },
  ]);
  await createPod(shell, 'sly', [
    { name: 'above', path: dirname(dirname(agent)), subPath: basename(dirname(agent)) },
  ]);
  await type('dcos kubectl wait --for=condition=Ready pod/curious --timeout=4m');

  mkdirSync('/etc/etcd-mesos-later');
  writeFileSync('/etc/etcd-mesos-later/order-key.pem', '', { mode: 0o400 });
  writeFileSync('/etc/later.conf', '');
  await until('a new file in /etc', STEP_MS_MAX, () => inPod('ls /mnt/etc/later.conf'));
  expect(await inPod('ls /mnt/part')).toContain('options.json');

  const keyFolders = ['etcd', 'kubernetes', 'later'].map((name) => `/etc/etcd-mesos-${name}`);
  const secret = [...keyFolders, volumes, `${agent}/sandboxes/etcd-*`, archive, '/dev/shm/tmp.*'];
  for (const directory of secret) expect(await type(`find ${directory} ! -type d`), directory).not.toBe('');

  const views = ['/mnt/host', '/mnt/first'].flatMap((root) => secret.map((one) => root + one));
  const listing = `find ${views.join(' ')} /mnt/etc/etcd-mesos* /mnt/link ! -type d 2>/dev/null; true`;
  expect(await inPod(listing)).toBe('');
  // A member's plain key is open only in its processes.
  expect(await inPod('cat /mnt/proc/[0-9]*/comm 2>/dev/null; true')).not.toMatch(/^etcd$/m);

  for (const directory of [`/mnt/host${agent}`, '/mnt/link'])
    expect(await inPod(`touch ${directory}/written 2>&1; true`)).toContain('Read-only file system');
  await inPod('mkdir /mnt/etc/etcd-mesos-etcd && touch /mnt/etc/etcd-mesos-etcd/written');
  expect(existsSync('/etc/etcd-mesos-etcd/written')).toBe(false);

  await until('the refusal of a subPath', STEP_MS_MAX, async () =>
    (await type('dcos kubectl get pod sly -o yaml')).includes('failed to prepare subPath'),
  );
  await type('dcos kubectl delete pod curious sly --wait=false');
}

async function createPod({ home, type }: DcosShell, pod: string, mounts: readonly Mount[]): Promise<void> {
  const volumeMounts = mounts.map(({ name, subPath }) => ({ name, subPath, mountPath: `/mnt/${name}` }));
  const volumes = mounts.map(({ name, path }) => ({ name, hostPath: { path } }));
  const plain = podOf(pod, null, { volumeMounts });

  writeFileSync(join(home, 'pod.json'), JSON.stringify({ ...plain, spec: { ...plain.spec, volumes } }));
  await type('dcos kubectl create --validate=false -f pod.json');
}
