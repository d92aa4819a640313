import { dirname } from 'node:path';
import { expect, test } from 'vitest';
import { quote } from '../../src/base/shell-quote.ts';
import { LAST_RELEASE, releasedProgram } from '../compatibility/released-program.ts';
import { acceptedEtcds } from '../real-etcd/binaries.ts';
import { installBuild } from '../start/site.ts';
import { blocksUnder, commandBlocks } from './command-blocks.ts';
import { startGuideCluster } from './guide-cluster.ts';
import { AS_ALICE, ETCDCTL } from './new-host.ts';
import { expectServed } from './readme-cluster.ts';

/* The pages for planned work, on the guide's cluster. */

test('docs/undo.md, and the commands of the pages for access and for corruption', async (context) => {
  const { operator, awaitArchived } = await startGuideCluster(context);
  for (const key of ['config', 'users/alice', 'users/bob'])
    await operator.run(`${ETCDCTL} put /app/${key} ${key}`);
  const keys = (): Promise<string> => operator.run(`${ETCDCTL} get --prefix /app/`);
  const before = await keys();
  const revision = Number(await awaitArchived());
  await operator.run(`${ETCDCTL} del --prefix /app/; ${ETCDCTL} put greeting later`);
  operator.places.set(' 554', ` ${revision}`).set(' 555', ` ${revision + 1}`);
  // test/kubernetes/snapshot-file.test.ts runs the others.
  await operator.follow(
    ...commandBlocks('docs/undo.md').filter(
      ({ mark, commands }) => mark !== 'not tested' && !commands.includes('--snapshot'),
    ),
  );
  expect(await keys()).toBe(before);
  await expectServed(operator, ETCDCTL, 'later');

  // The page says to run what the commands propose.
  const runProposal = (printed: string): Promise<string> =>
    operator.run(/etcd-mesos backup undo .*/.exec(printed)?.[0] ?? expect.unreachable(printed));
  await operator.run(`${ETCDCTL} del greeting`);
  await awaitArchived();
  const summary = await operator.run(
    "etcd-mesos backup log --summary --from '1h ago' --prefix greeting --config ~/etcd",
  );
  const report = await runProposal(summary);
  await expectServed(operator, ETCDCTL, 'later');
  await runProposal(report);
  expect(await operator.run(`${ETCDCTL} get greeting`)).toBe('');

  const followed = async (page: string, text: string): Promise<string> => {
    const block = commandBlocks(`docs/${page}`).find(({ commands }) => commands.includes(text));
    const { commands } = block ?? expect.unreachable(text);
    return await operator.run(`export ETCD_MESOS_CONFIG=~/etcd\n${commands}`);
  };
  expect(await followed('authentication.md', '/v1/audit')).toContain('/v1/tls/issue');
  expect(await followed('authentication.md', 'auth enable')).toContain('Authentication Enabled');
  expect(await keys()).toBe(before);
  const compared = await followed('troubleshoot.md', 'cksum');
  expect(compared).toMatch(/(^|\n)https:\S+ (\d+ [1-9]\d+)\n(https:\S+ \2\n){2}$/);
  await operator.run(`${ETCDCTL} snapshot save kubernetes.db`);
});

test('docs/backup.md, a restore into the cluster, and docs/uninstall.md', async (context) => {
  const { operator, awaitArchived, taskIds, view } = await startGuideCluster(context);
  const yesterday = new Date().toISOString();
  operator.places.set("'1d ago'", yesterday).set('2026-03-01T09:30:00Z', yesterday);
  await operator.run(`${ETCDCTL} put greeting today`);
  await awaitArchived();
  await operator.follow(...commandBlocks('docs/backup.md'));
  const valuesIn = (file: string): Promise<string> =>
    operator.run(`grep -aoE 'hello|today' ${file} | sort -u`);
  expect(await valuesIn('yesterday.db')).toBe('hello\n');
  expect(await valuesIn('/var/lib/etcd-restored/member/snap/db')).toContain('today');
  expect((await view()).archive?.place).toBe('/mnt/new');
  expect(await operator.run('etcd-mesos backup list --config ~/etcd')).toContain('before-upgrade');

  await operator.follow(...blocksUnder('docs/recovery.md', 'Take the cluster back in time'));
  await expectServed(operator, ETCDCTL, 'hello');

  await operator.run(`${ETCDCTL} put greeting last; etcd-mesos backup now --config ~/etcd`);
  const [uninstall, ...rest] = commandBlocks('docs/uninstall.md');
  operator.places.set('/mnt/archive', '/mnt/new');
  await operator.follow(uninstall ?? expect.unreachable());
  expect(taskIds()).toEqual([]);
  expect(await operator.run('systemctl is-enabled etcd-mesos-etcd etcd-proxy-etcd || true')).toBe(
    'disabled\ndisabled\n',
  );
  await operator.follow(...rest);
  for (const client of [ETCDCTL, AS_ALICE]) await expectServed(operator, client, 'last');
});

test('docs/upgrade.md from the last release, a changed option, and a newer etcd', async (context) => {
  const release = await releasedProgram(context, LAST_RELEASE);
  const { operator, directory, taskIds, view } = await startGuideCluster(context, release);
  const expectAllRestarted = async (page: string, heading: string): Promise<void> => {
    const before = taskIds();
    await operator.follow(...blocksUnder(page, heading).filter(({ mark }) => mark !== 'not tested'));
    expect(taskIds().filter((id) => before.includes(id))).toEqual([]);
    for (const client of [ETCDCTL, AS_ALICE]) await expectServed(operator, client);
  };
  installBuild(directory);
  await expectAllRestarted('docs/upgrade.md', 'Under systemd or Marathon');
  expect(await operator.run('etcd-mesos start --config ~/etcd')).not.toMatch(/still runs|Start or restart/);

  await expectAllRestarted('docs/configure.md', 'Change an option');

  // Where no later etcd is installed, one more byte makes this another binary.
  const { path, version } = acceptedEtcds().at(-1) ?? expect.unreachable();
  await operator.run(`mkdir newer; cp ${quote(dirname(path))}/etcd* newer; echo >>newer/etcd`);
  operator.places.set('etcd-v3.7.5-linux-amd64', 'newer');
  await expectAllRestarted('docs/update.md', 'Upgrade etcd');
  expect(new Set((await view()).members.map(({ etcdVersion }) => etcdVersion))).toEqual(
    new Set([version.text]),
  );
});
