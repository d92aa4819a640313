import { mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { assessFollower } from '../../src/follower/follower-status.ts';
import { runCli } from '../cli/run-cli.ts';
import { toArguments } from './kubeadm.ts';
import { initialCluster } from './member.ts';
import { expectServes } from './oracle.ts';
import { startTrial } from './trial.ts';

test('only members with the same data form a cluster, and an undo then names the old epoch', async (context) => {
  const trial = await startTrial(context, { size: 3 });
  const { members } = trial;
  const follower = await trial.follow();
  const earlier = await trial.writeAndArchive(follower);
  const later = await trial.writeAndArchive(follower);
  await Promise.all(members.map((member) => member.stop()));

  const [first] = members;
  const alone = { archive: trial.archive, ...first?.identity, 'data-dir': trial.path('alone') };
  const refusal = await runCli(['restore', ...toArguments(alone)]);
  expect(refusal.code).toBe(2);
  const advised = /--initial-cluster (\S+)\n$/.exec(refusal.stderr)?.[1]?.split(',');
  expect(new Set(advised)).toEqual(new Set(members.map(({ name, peerUrl }) => `${name}=${peerUrl}`)));
  await trial.run('restore', {
    archive: trial.archive,
    'data-dir': trial.path('alone'),
    'initial-advertise-peer-urls': first?.peerUrl ?? '',
  });

  // The last host resolves its target to another revision.
  const moments = [earlier, earlier, later];
  for (const [index, member] of members.entries()) {
    member.deleteData();
    const to = String(moments[index]?.revision);
    await trial.run('restore', {
      archive: trial.archive,
      to,
      'raise-by': '0',
      ...member.identity,
      ...initialCluster(members),
    });
  }

  const [one, two, stray] = members;
  if (one === undefined || two === undefined || stray === undefined) expect.unreachable();
  const strayServer = stray.launch();
  await Promise.all([one.start(), two.start()]);
  await expectServes(one, earlier);
  await expect.poll(strayServer.output, { timeout: 60_000 }).toContain('cluster ID mismatch');
  await strayServer.stop('SIGKILL');

  await follower.awaitArchived(earlier.revision, 2);
  const flags = {
    archive: trial.archive,
    endpoints: one.url,
    ...trial.setUp.client,
    to: String(earlier.revision),
  };
  const { code, stderr } = await runCli(['backup', 'undo', '/ledger/1', '--dry-run', ...toArguments(flags)]);
  expect([code, stderr]).toEqual([0, expect.stringContaining(`For revision ${earlier.revision} of epoch 1`)]);
});

test('a bad write from before a loss and a restore is found and reverted, also from the second location', async (context) => {
  const trial = await startTrial(context);
  const { member } = trial;
  const second = trial.path('second');
  const follower = await trial.follow({ 'archive-copy': second });

  const good = (await member.client.put('/app/vat').value('19')).header.revision;
  await member.client.put('/app/vat').value('91');
  const last = await trial.writeAndArchive(follower);

  await member.stop();
  member.deleteData();
  await member.start(initialCluster([member]));
  await member.client.put('/written/to/the/empty/etcd').value('');
  const emptied = await follower.awaitArchived(2, 2);
  expect(JSON.stringify(assessFollower(emptied, []).warnings)).toContain('get the data back');

  await member.stop();
  member.deleteData();
  await trial.run('restore', {
    archive: trial.archive,
    to: 'pin:end-of-epoch-1',
    ...member.identity,
    ...initialCluster([member]),
  });
  await member.start();
  const restored = await follower.awaitArchived(last.revision + 1_000_000_000, 3);
  expect(restored.endPins).toHaveLength(2);
  expect(JSON.stringify(assessFollower(restored, []).warnings)).not.toContain('get the data back');

  await follower.awaitView(
    'the second location',
    ({ archive }) => Number(archive.copy?.copiedRevision) >= 1_000_000_000,
  );
  await follower.kill();
  renameSync(trial.archive, trial.path('away'));

  const config = trial.path('config');
  mkdirSync(config);
  writeFileSync(
    `${config}/follower.json`,
    JSON.stringify({ archive: trial.archive, 'archive-copy': second }),
  );

  const log = await trial.run('backup log /app/vat --values', { config, from: '1h ago' });
  expect(log).toMatch(/ 19\n.* 91\n.*add --epoch 1\./s);

  const flags = { config, endpoints: member.url, ...trial.setUp.client, epoch: '1', to: good };
  const report = JSON.parse(await trial.run('backup undo /app/vat --overwrite --yes --json', flags));
  expect(await member.client.get('/app/vat').string()).toBe('19');
  expect(report).toMatchObject({
    source: { location: 'second' },
    result: { undoCommand: expect.not.stringContaining('--archive') },
  });
});
