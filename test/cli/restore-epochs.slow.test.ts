import { globSync, readFileSync, rmSync } from 'node:fs';
import { expect, type TestContext, test } from 'vitest';
import { synthesizeFull } from '../../src/backup/upkeep/synthesis.ts';
import type { RestoreOutcome } from '../../src/runtime/restore/run-restore.ts';
import { createMemoryWorkDirectory } from '../backup/memory-work-directory.ts';
import { never } from '../backup/sample-log.ts';
import { clock } from '../wait.ts';
import { pinEnd, TwoLocations, timeOf } from './two-locations.ts';

/** Epoch 1 ends at revision 30, which is synthesized today and pinned. Epoch 2 ends at revision 20. */
async function createEmptied(context: TestContext): Promise<TwoLocations> {
  const site = new TwoLocations(context, 'follower', { 'archive-copy': '', 'archive-copy-key-file': '' });
  const ended = await site.write('first', 30);

  const work = createMemoryWorkDirectory();
  const full = await synthesizeFull({ archive: ended.archive, epoch: 1, work, clock, signal: never });
  await pinEnd(ended, full.name);

  await site.write('first', 20, { epoch: 2 });
  return site;
}

async function restore(site: TwoLocations, ...words: readonly string[]): Promise<RestoreOutcome> {
  const { code, stdout, stderr } = await site.restore('--json', ...words);
  expect(code, stderr).toBe(0);
  return JSON.parse(stdout) as RestoreOutcome;
}

test('a synthesized backup is dated by its last write, also once the log is gone', async (context) => {
  const site = await createEmptied(context);
  const pinned = await restore(site, '--to', 'pin:end-of-epoch-1');
  expect(pinned).toMatchObject({ revision: '30', atMs: timeOf(1, 30) });

  const [log = expect.unreachable()] = globSync(site.path('first/epochs/*1/log'));
  rmSync(log, { recursive: true });
  for (const to of ['pin:end-of-epoch-1', pinned.full.name, '30']) {
    expect(await restore(site, '--to', to, '--epoch', '1')).toMatchObject({ atMs: timeOf(1, 30) });
  }
});

test('while an end pin stands, each command names the other epoch that has a revision', async (context) => {
  const site = await createEmptied(context);
  const time = new Date(timeOf(1, 15)).toISOString();
  const sentence = `For revision 15 of epoch 1 (${time}), add --epoch 1`;

  for (const { code, stderr } of [
    await site.restore('--to', '15', '--json'),
    await site.run('backup', 'log', '--from', '15'),
    await site.run('backup', 'log', '--from', '15', '--to', '1s ago'),
    await site.run('backup', 'log', '--to', '15'),
    await site.run('backup', 'get', 'key', '--at', '15'),
    await site.run('backup', 'diff', '15', 'head'),
  ]) {
    expect([code, stderr]).toEqual([0, expect.stringContaining(sentence)]);
  }

  expect((await site.restore('--to', '15', '--epoch', '2')).stderr).not.toContain('--epoch');
  expect((await site.restore('--to', 'head')).stderr).not.toContain('--epoch');

  await site.run('backup', 'unpin', 'end-of-epoch-1', '--yes');
  expect((await site.restore('--to', '15')).stderr).not.toContain('--epoch');
});

test('several members get the same cluster token only for the same data', async (context) => {
  const site = await createEmptied(context);
  const members = 'a=http://a:2380,b=http://b:2380';
  let count = 0;

  const restoreMember = async (name: string, ...words: readonly string[]) => {
    count += 1;
    const directory = site.path(`member-${count}`);
    const { stdout } = await site.run(
      ...['restore', '--data-dir', directory, '--name', name, '--initial-cluster', members],
      ...['--initial-advertise-peer-urls', `http://${name}:2380`, '--raise-by', '0', ...words],
    );
    const [wal = expect.unreachable()] = globSync(`${directory}/member/wal/*.wal`);
    // The IDs of the member and the cluster are in the first records.
    const ids = readFileSync(wal).subarray(0, 64).toString('hex');
    return { token: /^token +(\S+):/m.exec(stdout)?.[1], ids };
  };

  const same = await restoreMember('a', '--to', '20');
  const { token = expect.unreachable() } = same;
  expect(await restoreMember('b', '--to', 'head')).toMatchObject({ token });
  expect(await restoreMember('a', '--to', '20', '--initial-cluster-token', token)).toEqual({ ids: same.ids });

  for (const words of [
    ['--to', '19'],
    ['--to', '20', '--epoch', '1'],
    ['--to', '20', '--raise-by', '50'],
  ]) {
    const other = await restoreMember('a', ...words);
    expect(other.token).not.toBe(token);
    expect(other.ids).not.toBe(same.ids);
  }

  // Another host may read a location whose full backup has other users.
  await site.write('second', 20, { epoch: 2, authRevision: 2n });
  const second = ['--archive', site.path('second'), '--key-file', site.path('config/second.key')];
  const otherUsers = await restoreMember('a', '--to', '20', ...second);
  expect(otherUsers.token).toMatch(/^restored-20-/);
  expect(otherUsers.token).not.toBe(token);
});
