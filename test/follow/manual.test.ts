import { rmSync } from 'node:fs';
import { expect, type TestContext, test } from 'vitest';
import { blocksUnder, type CommandBlock } from '../manual/command-blocks.ts';
import { newUser, shell, TOOLCHAINS } from '../manual/new-user.ts';
import { skipWithout } from '../needs.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';
import { bootControlPlaneHost } from './control-plane-host.ts';
import { awaitSuccess, etcdctlAt, STATUS, under } from './page.ts';

const COLUMNS =
  '-o custom-columns=:kind,:metadata.name,:metadata.uid,:metadata.deletionTimestamp,:data.password';
const SHOP = `kubectl -n shop get namespace/shop secret/api deployment/web service/web ${COLUMNS}`;
const FIND_UNFIT_FILES = "find /opt ! -type l '(' ! -user root -o ! -perm -o=r -o -perm /go=w ')'";
const SECRET = `kubectl get secret db ${COLUMNS}`;

/** Builds the tarball in a fresh clone with Debian's Node.js and a strict umask. Only the two files remain. */
async function buildTarball(context: TestContext, build: CommandBlock, target: string): Promise<void> {
  const directory = temporaryDirectory(context);
  const user = await newUser(directory, TOOLCHAINS[0] ?? expect.unreachable());

  await shell(`umask 077\n${build.commands}cp etcd-mesos-*.tar.gz* '${target}'`, user);
  rmSync(directory, { recursive: true });
}

test('the README has the page’s first command', () => {
  expect(blocksUnder('README.md', 'For any etcd')).toEqual(
    under('Try it').filter(({ mark }) => mark === 'start'),
  );
});

test('the page leads from the tarball to an undo and a whole restore, on a host without Node.js', async (context) => {
  skipWithout(context, 'git', 'npm');
  const { operator, etcdctl, startControlPlane } = await bootControlPlaneHost(context);
  const [build = expect.unreachable(), install = expect.unreachable()] = under('Install');
  await buildTarball(context, build, operator.directory);
  await operator.follow(install);
  expect(await operator.run('for name in node nodejs npm npx; do command -v $name || true; done')).toBe('');
  expect(await operator.run(FIND_UNFIT_FILES)).toBe('');
  expect(await operator.run('cd /; etcd-mesos --help')).toMatch(/ \/opt\/etcd-mesos\S*\/docs\b/);

  // The Secret is deleted before any follower runs.
  await startControlPlane();
  await awaitSuccess(operator, 'kubectl get serviceaccount default');
  await operator.run('kubectl create secret generic db --from-literal password=yesterday');
  const secret = await operator.run(SECRET);
  await operator.run(`${etcdctlAt(etcdctl)} snapshot save yesterday.db; kubectl delete secret db`);

  await operator.follow(...under('Try it'));
  await operator.kill('etcd-mesos backup follow');
  await operator.follow(...under('Run it as a service'));
  expect(await operator.run('systemd-analyze verify etcd-mesos-follower.service')).not.toContain('follower');
  const program = 'readlink /proc/$(systemctl show --value --property MainPID etcd-mesos-follower)/exe';
  expect(await operator.run(program)).toMatch(/^\/opt\/etcd-mesos-\S+\/dist\/node-\w+\n$/);

  // As in an upgrade, the link leads to another directory, and the service runs on.
  await operator.run('mkdir /opt/older; ln -sfn older /opt/etcd-mesos');
  await operator.follow(...blocksUnder('docs/upgrade.md', 'A backup follower'));
  await operator.run('rmdir /opt/older');

  await operator.run(`kubectl create namespace shop
    kubectl -n shop create secret generic api --from-literal password=today
    kubectl -n shop create deployment web --image web
    kubectl -n shop expose deployment web --port 80`);
  const shop = await operator.run(SHOP);
  await operator.run('kubectl delete namespace shop; kubectl create configmap later');
  await awaitSuccess(
    operator,
    'etcd-mesos backup get --prefix /registry/configmaps/default/ --config /etc/etcd-backup | grep /later',
  );

  const [summary = expect.unreachable(), ...undos] = under('Undo a deletion');
  await operator.follow(summary);
  const proposed = await operator.run(summary.commands);
  const [period, revision] = /shop --to (\d+) --until \d+/.exec(proposed) ?? expect.unreachable(proposed);
  operator.places.set('shop --to 554 --until 570', period).set('REVISION=554', `REVISION=${revision}`);
  await operator.follow(...undos);
  expect(await operator.run(SHOP)).toBe(shop);
  expect(await operator.run(SECRET)).toBe(secret);
  await operator.run('kubectl get configmap later');

  await operator.run('kubectl -n shop delete secret api');
  await operator.follow(...under('Restore the whole cluster'));
  expect(await awaitSuccess(operator, SHOP)).toBe(shop);
  expect(await operator.run('kubectl get configmap/later secret/db --ignore-not-found')).toBe('');

  // Only a controller creates this account.
  await operator.run('kubectl create namespace restored');
  const version = await awaitSuccess(
    operator,
    'kubectl -n restored get serviceaccount default -o jsonpath={.metadata.resourceVersion}',
  );
  expect(Number(version)).toBeGreaterThan(1_000_000_000);

  await operator.follow(...under('After a restore'));
  expect(await awaitSuccess(operator, STATUS)).toMatch(/archived up to revision 1\d{9}\b/);
  expect(await operator.run('systemctl show --property NRestarts etcd-mesos-follower')).toBe('NRestarts=0\n');
});
