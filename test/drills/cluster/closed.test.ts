import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { skipWithout } from '../../needs.ts';
import { PHASE_MS_MAX } from '../../production/trial.ts';
import { acceptedEtcds } from '../../real-etcd/binaries.ts';
import { until } from '../../wait.ts';
import { expectRefusal, leftoversIn, newWorkDirectory } from './drill-process.ts';
import { type RealCluster, startRealCluster } from './real-cluster.ts';

const OPTIONS = ['--allow-drills', '--archive=ARCHIVE'];
const PASSWORD = 'the-password-of-root';
const KEYS = 10;

/** Writes keys, enables etcd's authentication and takes a backup. Returns a function that runs etcdctl as root. */
async function enableAuthentication(cluster: RealCluster, flags: readonly string[]) {
  await cluster.awaitArchived(1n);
  await cluster.write(KEYS);
  const etcdctl = async (...words: readonly string[]): Promise<string> => {
    const { client } = (await cluster.scheduler().view()).endpoints;
    return execFileSync('etcdctl', [`--endpoints=${client.join(',')}`, ...flags, ...words], {
      encoding: 'utf8',
    });
  };
  await etcdctl('user', 'add', `root:${PASSWORD}`);
  await etcdctl('role', 'add', 'root');
  await etcdctl('user', 'grant-role', 'root', 'root');
  await etcdctl('auth', 'enable');
  await until('the scheduler to notice', PHASE_MS_MAX, () => cluster.record().authentication);
  await cluster.members();
  await cluster.command('backup', 'now');
  return etcdctl;
}

test('drills run on a closed cluster with etcd’s authentication, and on its copy', async (context) => {
  skipWithout(context, 'etcdctl');
  const cluster = await startRealCluster(context, ...OPTIONS);
  await enableAuthentication(cluster, (await cluster.issue('root', '--allow-root')).flags);
  const live = await cluster.drill(['kill-leader', 'replace-member', '--live', '--yes']).reports(0);
  expect(live).toMatchObject([{ writes: { missing: 0 } }, { writes: { missing: 0 } }]);
  await cluster.atRest();
  const work = newWorkDirectory();
  const copied = await cluster.drill(['lose-everything', `--work-dir=${work}`]).reports(0);
  expect(copied).toMatchObject([{ data: { keys: KEYS, intact: true } }]);
  expect(leftoversIn(work)).toEqual([]);
});

test('with authentication but no TLS, a live drill needs the password, and a copy does not', async (context) => {
  skipWithout(context, 'etcdctl');
  const password = `--etcd-password-file=${join(newWorkDirectory(), 'password')}`;
  writeFileSync(password.replace(/^[^=]*=/, ''), `${PASSWORD}\r\n`);
  // The newest releases check the login also when a lease is renewed.
  const etcd = `--etcd-binary=${acceptedEtcds().at(-1)?.path}`;
  const cluster = await startRealCluster(context, ...OPTIONS, '--tls=off', etcd, password);
  const etcdctl = await enableAuthentication(cluster, []);
  const words = ['kill-leader', '--live', '--yes'];
  await expectRefusal(cluster.drill(words), /password of root is needed.*--etcd-password-file/, 2);
  expect(await cluster.drill([...words, password]).reports(0)).toMatchObject([{ writes: { missing: 0 } }]);
  expect(await etcdctl(`--user=root:${PASSWORD}`, 'get', '--prefix', '/etcd-mesos/')).toBe('');
  const copied = await cluster
    .drill(['kill-supervisor', '--size=1', etcd, `--work-dir=${newWorkDirectory()}`])
    .reports(0);
  expect(copied).toMatchObject([{ data: { keys: KEYS, intact: true } }]);
});
