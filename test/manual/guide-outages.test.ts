import { statSync } from 'node:fs';
import { expect, test } from 'vitest';
import { quote } from '../../src/base/shell-quote.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { freePorts, until } from '../wait.ts';
import { blocksUnder, type CommandBlock, commandBlocks } from './command-blocks.ts';
import { startGuideCluster } from './guide-cluster.ts';
import { AS_ALICE, ETCDCTL } from './new-host.ts';
import { start } from './new-user.ts';
import { expectServed } from './readme-cluster.ts';

/* Each test causes an outage of the guide's cluster, and follows that outage's page. */

test('docs/lost-quorum.md', async (context) => {
  const { operator, mesos, usedAgents } = await startGuideCluster(context);
  const lost = usedAgents().slice(1);
  // An agent must not live to report the death of its task.
  for (const agent of lost) mesos.stopAgent(agent);
  await Promise.all(lost.map(mesos.killHost));
  operator.places.set(
    '--host-off agent-2 --host-off agent-3',
    lost.map((at) => `--host-off agent-${at + 1}`).join(' '),
  );
  await operator.follow(...commandBlocks('docs/lost-quorum.md'));
  for (const client of [ETCDCTL, AS_ALICE]) await expectServed(operator, client);
});

test('docs/troubleshoot.md for a scheduler that does not start, and docs/lost-scheduler.md', async (context) => {
  const { operator, port, wipe, taskIds } = await startGuideCluster(context);
  const before = taskIds();
  const [look, repair] = blocksUnder('docs/troubleshoot.md', 'The scheduler does not start');
  if (!look || !repair) expect.unreachable();
  await operator.run('systemctl stop etcd-mesos-etcd');
  const squatter = `node -e 'net.createServer().listen(${port}, () => console.log("listening"))'`;
  await operator.follow({ mark: 'start', commands: squatter, output: 'listening' });
  await operator.run('systemctl start etcd-mesos-etcd');
  // `systemctl status` fails for a service that does not run.
  const output = `…status=4…etcd-mesos: port ${port} on 0.0.0.0 is already in use…`;
  await operator.follow({ mark: 'wait', commands: `set +e\n${look.commands}`, output });
  await operator.kill(squatter);
  expect(await operator.run(repair.commands)).toContain('etcd is healthy');

  const endpoints = (await operator.run('etcd-mesos endpoints etcd-servers --config ~/etcd')).trim();
  await wipe();
  await operator.run(`${AS_ALICE.replace(/".*"/, endpoints)} put greeting meanwhile`);
  await operator.follow(...commandBlocks('docs/lost-scheduler.md'));
  for (const client of [ETCDCTL, AS_ALICE]) await expectServed(operator, client, 'meanwhile');
  expect(await operator.run('etcd-mesos backup get greeting --at head --values --config ~/etcd')).toContain(
    'meanwhile',
  );
  expect(taskIds()).toEqual(before);
});

test.for([
  { lost: '/mnt/archive', left: '/mnt/far-away' },
  { lost: '/mnt/far-away', left: '/mnt/archive' },
])('docs/lost-site.md without $lost', async ({ lost, left }, context) => {
  const { operator, directory, pathOf, mesos, startSite, wipe } = await startGuideCluster(context);
  await until('the archived CA', PHASE_MS_MAX, () => statSync(pathOf(`${left}/tls/keys`)));
  await wipe();
  await mesos.close();
  const kept = quote(`${directory}/it's 100% $HOME`);
  await operator.run(`umount ${lost} && rmdir ${lost} && cp -r ~/etcd ${kept} && rm -r ~/etcd`);
  operator.places.set('~/etcd', kept);
  await startSite('10.1.0.1', 'second');
  const [list, restore, connect] = commandBlocks('docs/lost-site.md');
  if (!list || !restore || !connect) expect.unreachable();
  await operator.follow(list, restore);
  await operator.run('cp -r ~/etcd/proxy proxy');
  await operator.follow(connect);
  for (const client of [ETCDCTL, AS_ALICE]) await expectServed(operator, client);
  expect(await operator.run('etcd-mesos status --config ~/etcd')).not.toContain('start-option-left');
  expect(statSync(pathOf(lost)).uid).not.toBe(0);
});

test('docs/lost-site.md rehearses beside the running cluster, which notices nothing', async (context) => {
  const { directory, pathOf, user, local, run, view, port } = await startGuideCluster(context);
  const [rehearse = expect.unreachable()] = blocksUnder('docs/lost-site.md', 'Rehearse');
  // The living scheduler writes these at its own pace, some after a place has caught up.
  const late = ['archive', 'far-away'].flatMap((place) =>
    ['life.json', 'catalogue', 'tls/keys'].map((file) => pathOf(`/mnt/${place}/${file}`)),
  );
  await until('the living cluster’s own files', PHASE_MS_MAX, () => late.map((file) => statSync(file)));
  const contents = (): Promise<string> =>
    run('cd ~/etcd && find . -type f -exec cksum {} + | sort; ls --ignore=watch.json /mnt/*');
  const [before, { members, epoch }] = [await contents(), await view()];
  const rehearsed = (words: string): string =>
    `etcd-mesos ${words} --config ~/etcd --scheduler https://127.0.0.1:${port + 1}`;
  const stop = await start(local(rehearse.commands), local(rehearsed('status')), user);
  expect(await run(rehearsed('status'))).toContain('etcd-rehearsal is healthy');
  const endpoints = (await run(rehearsed('endpoints etcd-servers'))).trim();
  await run(rehearsed(`tls issue tester --out ${directory}/tester`));
  const asTester = `--cert ${directory}/tester/tester.crt --key ${directory}/tester/tester.key`;
  const inRehearsal = `etcdctl --endpoints ${endpoints} --cacert ${directory}/tester/ca.pem ${asTester}`;
  expect(await run(`${AS_ALICE} get greeting`)).toContain('hello');
  expect(await run(`${AS_ALICE} ${asTester} get greeting || echo refused`)).toBe('refused\n');
  expect(await run(`${inRehearsal} get greeting && ${inRehearsal} put greeting rehearsed`)).toContain(
    'hello',
  );
  await run(rehearsed('uninstall --destroy-data'));
  await stop();
  expect(await contents()).toBe(before);
  expect(await run(`${ETCDCTL} get greeting`)).toBe('greeting\nhello\n');
  expect(await view()).toMatchObject({
    epoch,
    members: members.map(({ memberId }) => ({ memberId })),
    archive: { state: 'following' },
  });
});

test('docs/bare-hosts.md with etcd’s authentication, and the return to Mesos', async (context) => {
  const { operator, mesos, startSite, awaitArchived } = await startGuideCluster(context);
  for (const user of ['root', 'client', 'kubernetes'])
    await operator.run(`${ETCDCTL} user add ${user} --no-password; ${ETCDCTL} user grant-role ${user} root`);
  await operator.run(`${ETCDCTL} auth enable; etcd-mesos backup now --config ~/etcd`);
  await operator.run(`${ETCDCTL} put greeting authenticated`);
  const revision = await awaitArchived();
  await mesos.close();

  const [disable, list, certificates, restore, etcd] = commandBlocks('docs/bare-hosts.md');
  if (!disable || !list || !certificates || !restore || !etcd) expect.unreachable();
  const [client, peer, scheduler, follower] = await freePorts(4);
  operator.places.set('backup follow', `backup follow --port ${follower}`);
  operator.places.set('10.0.0.', '127.0.0.').set(':2379', `:${client}`).set(':2380', `:${peer}`);
  operator.places.set('--to 81234', `--to ${revision}`).set('--port 23402', `--port ${scheduler}`);
  await operator.follow(disable, list, certificates, restore);

  const refusal = await operator.run(`set +e\n${restore.commands}true`);
  const [amount] = /--raise-by \d+/.exec(refusal) ?? expect.unreachable(refusal);
  for (const host of [0, 1, 2]) {
    // These hosts share a disk.
    const own = ({ commands }: CommandBlock): string =>
      commands
        .replace('m0 ADDRESS=10.0.0.1', `m${host} ADDRESS=10.0.0.${host + 1}`)
        .replace('/var/lib/etcd-restored', `/var/lib/etcd-m${host}`)
        .replace('--to 81234', `$& ${amount}`);
    await operator.follow(
      { mark: 'run', commands: own(restore), output: '…' },
      { ...etcd, commands: own(etcd) },
    );
  }
  await operator.follow(...blocksUnder('docs/bare-hosts.md', '4. Check the cluster'));
  const bare = 'etcdctl --endpoints https://10.0.0.3:2379';
  const as = (user: string): string => `ETCDCTL_CERT=${user}.crt ETCDCTL_KEY=${user}.key ${bare}`;
  await expectServed(operator, as('kubernetes'), 'authenticated');
  expect(await operator.run(`${as('root')} get greeting -w fields`)).toContain(
    `"Revision" : ${Number(revision) + 1_000_000_000}\n`,
  );
  await expect(operator.run(`${as('member')} get greeting`)).rejects.toThrow('permission denied');
  await expect(
    operator.run(`unset ETCDCTL_CERT ETCDCTL_KEY; ${bare} --command-timeout 1s get greeting`),
  ).rejects.toThrow('deadline exceeded');
  await operator.run(`${as('kubernetes')} put greeting bare`);
  await operator.follow({
    mark: 'wait',
    commands: 'etcd-mesos backup get greeting --values --archive /mnt/bare --key-file ~/etcd/archive.key',
    output: '… greeting bare …',
  });

  await operator.follow(...blocksUnder('docs/bare-hosts.md', '5. Return to Mesos'));
  await operator.kill('etcd-mesos backup follow');
  await operator.kill('etcd ');
  await startSite('10.1.0.1', 'second');
  await operator.follow(...blocksUnder('docs/recovery.md', 'Start a new cluster from existing data'));
  const throughProxy = ETCDCTL.replace('etcd-proxy-etcd', 'etcd-proxy-etcd-2');
  await expectServed(operator, `unset ETCDCTL_CACERT ETCDCTL_CERT ETCDCTL_KEY; ${throughProxy}`, 'bare');
});
