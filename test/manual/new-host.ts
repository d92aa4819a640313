import { chmodSync, copyFileSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished, type TestContext } from 'vitest';
import type { LocalCluster } from '../../src/local/cluster/local-cluster.ts';
import { type PublishedView, publishedViewSchema } from '../../src/protocol/api/view.ts';
import { agentNames } from '../e2e/small-agents.ts';
import { startMesos } from '../mesos-under-test.ts';
import { skipUnless, skipWithout } from '../needs.ts';
import { type EtcdBinary, installedEtcds } from '../real-etcd/binaries.ts';
import { bootSystemd } from '../start/hosts.ts';
import { shell, type User } from './new-user.ts';

/* A host with systemd, on which the manual's commands run as printed. */

export const ETCDCTL = 'etcdctl --endpoints unix:///var/lib/etcd-proxy-etcd/etcd.sock';
export const AS_ALICE =
  'etcdctl --endpoints "$(etcd-mesos endpoints etcd-servers --config ~/etcd)" --cacert ca.pem --cert alice.crt --key alice.key';

/** The etcd that `build-etcd` would build. Building it takes minutes, which test-installed spends. */
export function builtEtcd(): EtcdBinary | undefined {
  const [, wanted] =
    /server\/v3 v(\S+)/.exec(readFileSync(join(import.meta.dirname, '../../docker/etcd/go.mod'), 'utf8')) ??
    [];
  return installedEtcds().find(({ version }) => version.text === wanted);
}

/** @param userIn makes the user who types the commands */
export async function newHost(context: TestContext, userIn: (directory: string) => User | Promise<User>) {
  skipWithout(context, 'git', 'npm', 'etcd', 'etcdctl', 'systemd-analyze');
  skipUnless(context, process.getuid?.() === 0, 'root');
  const etcd = builtEtcd()?.path ?? '';
  skipUnless(context, etcd !== '', 'the image’s etcd version in ETCD_BINARIES');
  const directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-first-'));
  chmodSync(directory, 0o755);
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const { enter, pathOf, replace: wipe } = await bootSystemd(context, directory);
  const plain = await userIn(directory);
  const bin = join(directory, 'prefix/bin');
  await shell(`mkdir -p ${bin}`, plain);
  for (const program of ['etcd', 'etcdctl']) copyFileSync(join(etcd, '..', program), join(bin, program));
  const user = { ...plain, enter, env: { ...plain.env, PATH: `${plain.env['PATH']}:/usr/sbin` } };
  const places = new Map([
    ['/usr/local/bin', bin],
    ['~/etcd', join(directory, 'home/etcd')],
  ]);
  const local = (text: string): string =>
    [...places].reduce((result, [example, place]) => result.replaceAll(example, () => place), text);
  const startSite = async (address: string, folder: string): Promise<LocalCluster> => {
    const agents = agentNames(4).map((hostname) => ({ hostname, cpus: 4, memMb: 8192, diskMb: 20_480 }));
    const mesos = await startMesos({ directory: join(directory, folder), agents }, { PATH: '/usr/bin:/bin' });
    onTestFinished(mesos.close);
    places.set(`http://${address}:5050`, mesos.masterUrl);
    return mesos;
  };
  const run = (commands: string): Promise<string> => shell(local(commands), user);
  const view = async (): Promise<PublishedView> =>
    publishedViewSchema.parse(JSON.parse(await run('etcd-mesos status --json --config ~/etcd || true')));
  return { directory, pathOf, user, places, local, run, view, startSite, wipe };
}
