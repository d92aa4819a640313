import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import {
  chmodSync,
  copyFileSync,
  existsSync,
  globSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished, type TestContext } from 'vitest';
import type { LocalCluster } from '../../src/local/cluster/local-cluster.ts';
import { type PublishedView, publishedViewSchema } from '../../src/protocol/api/view.ts';
import { agentNames } from '../e2e/small-agents.ts';
import { startMesos } from '../mesos-under-test.ts';
import { skipUnless, skipWithout } from '../needs.ts';
import { type EtcdBinary, installedEtcds } from '../real-etcd/binaries.ts';
import { shell, type User } from './new-user.ts';

/* A host on which `start` may create its users and files. Their names are random, and they are removed. */

const SYSTEMCTL = join(import.meta.dirname, 'systemctl');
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
export async function newHost(context: TestContext, userIn: (directory: string) => Promise<User>) {
  skipWithout(context, 'git', 'npm', 'etcd', 'etcdctl', 'systemd-analyze', 'useradd', 'setpriv');
  skipUnless(context, process.getuid?.() === 0, 'root');
  const etcd = builtEtcd()?.path ?? '';
  skipUnless(context, etcd !== '', 'the image’s etcd version in ETCD_BINARIES');
  const directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-first-'));
  chmodSync(directory, 0o755);
  // The names of the services, their users and their files end in this one.
  const name = `t${randomBytes(4).toString('hex')}`;
  const services = [`etcd-mesos-${name}`, `etcd-proxy-${name}`];
  const systemctl = join(directory, 'tools/bin/systemctl');
  const hadStates = existsSync('/var/lib/etcd-mesos');
  const wipe = (): void => {
    for (const service of services) {
      spawnSync(systemctl, ['kill', service]);
      spawnSync('userdel', [service]);
      for (const file of [`/etc/${service}`, `/etc/systemd/system/${service}.service`, `/var/lib/${service}`])
        rmSync(file, { recursive: true, force: true });
    }
    rmSync(`/var/lib/etcd-mesos/${name}`, { recursive: true, force: true });
  };
  onTestFinished(({ task }) => {
    if (task.result?.state === 'fail')
      for (const log of globSync(`${directory}/tools/bin/*.log`))
        console.log(readFileSync(log, 'utf8').slice(-5000));
    wipe();
    if (!hadStates) spawnSync('rmdir', ['/var/lib/etcd-mesos']);
    rmSync(directory, { recursive: true, force: true });
  });
  const plain = await userIn(directory);
  const bin = join(directory, 'prefix/bin');
  await shell(`mkdir -p ${bin} ${directory}/tools/bin ${directory}/mnt`, plain);
  for (const program of ['etcd', 'etcdctl']) copyFileSync(join(etcd, '..', program), join(bin, program));
  symlinkSync(SYSTEMCTL, systemctl);
  const user = {
    ...plain,
    env: { ...plain.env, PATH: `${plain.env['PATH']}:/usr/sbin`, ETCD_MESOS_FRAMEWORK_NAME: name },
  };
  const places = new Map([
    ['/usr/local/bin', bin],
    ['~/etcd', join(directory, 'home/etcd')],
    ['/mnt/', `${directory}/mnt/`],
    ['/var/lib/rehearsal', join(directory, 'rehearsal')],
    ['etcd-proxy-etcd', `etcd-proxy-${name}`],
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
  return { directory, name, services, user, places, local, run, view, startSite, wipe };
}
