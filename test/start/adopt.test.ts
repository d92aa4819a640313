import { spawn } from 'node:child_process';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, type TestContext, test } from 'vitest';
import { OPEN_BY_DEFAULT, releasedProgram } from '../compatibility/released-program.ts';
import { lacksZooKeeper, skipUnless } from '../needs.ts';
import { freePorts, until } from '../wait.ts';
import { startZooKeeper } from '../zookeeper-server.ts';
import { onDcos, onMarathon } from './app-platforms.ts';
import {
  failed,
  installBuild,
  onSystemd,
  openSite,
  type Site,
  SOCKET,
  succeeded,
  WAIT_MS_MAX,
} from './site.ts';
import { startWriter } from './writer.ts';

/* Clusters that release 0.9 has created without a directory. */

const SMALL = '--mem 768 --cpus 0.5 --disk 1024 --artifact checkout --listen 127.0.0.1';
const etcdctlAt = (url: string): string => `etcdctl --endpoints ${url} --command-timeout 20s`;

/** Runs a proxy as a control plane of Kubernetes does, and returns its URL once it serves. */
async function startProxy(context: TestContext, site: Site, words: readonly string[]): Promise<string> {
  const [port] = await freePorts(3);
  const url = `http://127.0.0.1:${port}`;
  const flags = [`--listen-client-urls=${url}`, `--data-dir=${mkdtempSync(join(site.home, 'proxy-'))}`];
  const proxy = spawn(process.execPath, [...words, ...flags], { cwd: site.home, env: {}, stdio: 'ignore' });
  context.onTestFinished(() => void proxy.kill());

  await until('a read through the proxy', WAIT_MS_MAX, () => site.run(`${etcdctlAt(url)} get none`));
  return url;
}

const nextCommandIn = (output: string): string =>
  /^Next: (.*)/m.exec(output)?.[1] ?? expect.unreachable(output);

async function expectClosed(site: Site): Promise<void> {
  const { members } = await until('a closed cluster', WAIT_MS_MAX, async () => {
    const view = await site.view();
    return view.tls?.servesPlain === false && !view.tls.isChanging && view.health.state === 'healthy' && view;
  });

  for (const { host, ports } of members)
    failed(
      await site.attempt(`etcdctl --endpoints http://${host}:${ports?.client} --command-timeout 2s get none`),
    );
}

/** Starts the scheduler in a unit of the operator's own, and returns the words that adopt it. */
async function installBare(site: Site, release: string, flags: string): Promise<string> {
  await site.run(
    `systemd-run --unit bare --setenv PATH="$PATH" --setenv ETCD_MESOS_CLUSTER_SIZE=1 node ${release} scheduler --master ${site.master()} ${SMALL} ${flags}`,
  );
  return 'etcd-mesos init --config etcd --no-check --adopt $(systemctl show --property MainPID --value bare)';
}

test('a bare cluster is upgraded, closed and given an archive key, and loses no write', async (context) => {
  const release = await releasedProgram(context, OPEN_BY_DEFAULT);
  const site = await openSite(context, onSystemd, { size: 3 });
  const { platform, attempt, run, start, edit, view } = site;
  const flags = `--port ${platform.port} --cluster-size 3 --role mine --state-dir /var/lib/bare --archive /mnt/archive`;
  const adopt = await installBare(site, release, flags);
  let url = await startProxy(context, site, [release, 'proxy', `--master=${site.master()}`]);
  const writer = startWriter(context, site, () => etcdctlAt(url));
  await writer.expectProgress();
  const first = await until('a backup', WAIT_MS_MAX, () =>
    run(
      `node ${release} backup now --scheduler http://127.0.0.1:${platform.port} && ${etcdctlAt(url)} member list`,
    ),
  );

  await site.init('new');
  expect(failed(await start('', 'new'))).toContain('init --adopt');
  expect(failed(await attempt(`${adopt} --role other`))).toContain('--role cannot be changed');
  await run(adopt);
  expect(failed(await start())).toContain('The adopted scheduler still runs');

  await run('systemctl stop bare');
  const started = succeeded(await start());
  expect(started).toContain('are not encrypted');
  expect(started).not.toContain('could read the order key');
  await writer.expectProgress();
  expect(succeeded(await start())).toContain('No restart of etcd-mesos-etcd');

  url = SOCKET;
  await run(nextCommandIn(started));
  await expectClosed(site);
  await writer.expectProgress();
  const { members, plans } = await view();
  expect(members.filter(({ memberId }) => !first.includes(`${memberId}, started`))).toEqual([]);
  expect(plans.find(({ name }) => name === 'update')?.command).toBe('update start');

  // The steps of docs/backup.md#encrypt-an-archive
  const copy =
    'etcd-mesos backup copy /mnt/archive /mnt/far-away --config etcd --to-key-file etcd/archive.key';
  await run(`(umask 077 && openssl rand -hex 32 >etcd/archive.key); systemctl stop etcd-mesos-etcd; ${copy}`);
  edit({ archive: '/mnt/far-away', 'archive-key-file': 'archive.key' });
  expect(succeeded(await start())).not.toContain('are not encrypted');
  await writer.expectProgress();

  await writer.stop();
  await run('etcd-mesos backup now --config etcd');
  const restore = `etcd-mesos restore --archive /mnt/far-away --snapshot-file restored.db`;
  expect(failed(await attempt(restore))).toContain('encrypted');
  await run(`${restore} --key-file etcd/archive.key; grep -q key-0 restored.db`);
});

test('a bare cluster in ZooKeeper gets a login and backups, and a move gives it a new order key', async (context) => {
  skipUnless(context, !lacksZooKeeper(), 'ZooKeeper');
  const release = await releasedProgram(context, OPEN_BY_DEFAULT);
  const zooKeeper = await startZooKeeper();
  context.onTestFinished(async () => await zooKeeper.dispose());
  const site = await openSite(context, onSystemd);
  const { platform, attempt, run, start, view } = site;
  const state = `--zk-framework-persist zk://${zooKeeper.address}/state`;
  const adopt = await installBare(site, release, `--port ${platform.port} ${state}`);
  let url = await startProxy(context, site, [release, 'proxy', `--master=${site.master()}`]);
  const writer = startWriter(context, site, () => etcdctlAt(url));
  await writer.expectProgress();

  expect(failed(await attempt(adopt))).toContain('init needs --archive');
  await run(`${adopt} --archive /mnt/archive; systemctl stop bare`);
  const started = succeeded(await start());
  expect(started).toContain('could read the order key');
  expect((await attempt(`etcd-mesos check --master ${site.master()} ${state}`)).output).toContain(
    'denies access',
  );

  // Only the operator may let the single member restart.
  await run(`${nextCommandIn(started)} --wait`);
  await writer.expectProgress();
  url = SOCKET;
  await run(nextCommandIn(succeeded(await start())));
  await expectClosed(site);
  expect((await view()).archive?.lastVerification).not.toBeNull();

  // The steps of docs/security.md#replace-a-readable-order-key
  const [port] = await freePorts(1);
  await run('etcd-mesos tls issue mover --config etcd');
  const old = `--move-from ${(await view()).endpoints.client.join()} --move-from-ca-file ca.pem --move-from-certificate-file mover.crt --move-from-key-file mover.key`;
  await site.init('next', `--framework-name next ${old}`);
  site.edit({ port, archive: '/mnt/far-away' }, 'next/options.json');
  succeeded(await start('', 'next'));
  url = 'unix:///var/lib/etcd-proxy-next/etcd.sock';
  await writer.expectProgress();
  await run('etcd-mesos move-in rehearse --config next; etcd-mesos move-in cut-over --yes --config next');
  await run('etcd-mesos uninstall --destroy-data --config etcd');
  await writer.expectProgress();
  expect(succeeded(await start('', 'next'))).not.toContain('could read the order key');
  failed(await attempt('cmp etcd/order-key.pem next/order-key.pem'));
});

const zooKeeperOf = ({ platform }: Site): string => /zk:\S+/.exec(platform.initFlags)?.[0] ?? '';

/** @returns the flags with which `init` finds the service */
async function installPackage(site: Site, release: string): Promise<string> {
  const files = join(dirname(release), '../scripts/package/universe-files.ts');
  const print = `import('${files}').then((it) => console.log(it.repositoryFile(it.EXAMPLE_DOWNLOADS)))`;
  const options = {
    node: { mem: 768, cpus: 0.5, disk: 1024 },
    mesos: { master: site.master() },
    scheduler: { zk: zooKeeperOf(site) },
  };
  writeFileSync(join(site.home, 'bare.json'), JSON.stringify(options));

  await site.run(`mv repo.json next.json; node -e "${print}" >repo.json
    dcos package install etcd --yes --options=bare.json; mv next.json repo.json`);
  return '--run-with dcos --adopt';
}

async function installApp(site: Site): Promise<string> {
  const { startFlags } = site.platform;
  const app = {
    id: '/etcd-mesos-etcd',
    user: 'nobody',
    instances: 1,
    args: ['scheduler', '--mem=768', '--cpus', '0.5', '--disk=1024'],
    env: {
      MESOS_MASTER: site.master(),
      ETCD_MESOS_ZK_FRAMEWORK_PERSIST: zooKeeperOf(site),
      ETCD_MESOS_STATE_DIR: 'state',
      ETCD_MESOS_USER: 'nobody',
    },
    container: { type: 'MESOS', docker: { image: 'etcd-mesos:0' }, volumes: [] },
    constraints: [],
    upgradeStrategy: { minimumHealthCapacity: 0, maximumOverCapacity: 0 },
    portDefinitions: [{ port: 0, name: 'api' }],
    healthChecks: [{ protocol: 'MESOS_HTTP', path: '/v1/liveness', portIndex: 0, gracePeriodSeconds: 900 }],
  };
  writeFileSync(join(site.home, 'bare.json'), JSON.stringify(app));

  const url = `${startFlags.replace('--marathon ', '')}v2/apps${app.id}?force=true&partialUpdate=false`;
  await site.run(`curl -sf -X PUT --data-binary @bare.json '${url}'`);
  return `--run-with marathon --adopt ${app.id} ${startFlags}`;
}

test.for([
  { name: 'DC/OS', open: onDcos, install: installPackage },
  { name: 'Marathon', open: onMarathon, install: installApp },
])(
  'a bare service under $name is upgraded and closed, and loses no write',
  async ({ open, install }, context) => {
    const release = await releasedProgram(context, OPEN_BY_DEFAULT);
    const site = await openSite(context, open, { size: 3 });
    const { home, run, start, copyAsPrinted, view } = site;
    installBuild(home, release);
    const flags = await install(site, release);
    let url = await startProxy(context, site, [release, 'proxy', `--master=${site.master()}`]);
    const writer = startWriter(context, site, () => etcdctlAt(url));
    await writer.expectProgress();

    installBuild(home);
    const adopted = await run(`etcd-mesos init --config etcd --no-check --archive ${home}/archive ${flags}`);
    succeeded(await copyAsPrinted(adopted));
    const started = await run(`AGENTS='a b' etcd-mesos start --config etcd ${site.platform.startFlags}`);
    expect(started).toContain('could read the order key');
    expect(started).not.toContain('and this program is');
    await writer.expectProgress();

    url = await startProxy(context, site, [join(home, 'dist/etcd-mesos.js'), 'proxy', '--config=etcd/proxy']);
    await run(nextCommandIn(started));
    await expectClosed(site);
    await writer.expectProgress();
    expect(succeeded(await start())).toContain('No restart');
    expect((await view()).archive?.lastVerification).toBeTruthy();
  },
);
