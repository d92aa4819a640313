import { globSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { DAY_MS, YEAR_MS } from '../../src/base/duration.ts';
import { openDirectoryArchiveStore } from '../../src/runtime/archive/directory-archive-store.ts';
import { yearArchive } from '../backup/upkeep/year-archive.ts';
import { outputOf } from '../production/trial.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';
import { clockAt, runCli } from './run-cli.ts';

const NOW_MS = Date.parse('2026-06-16T09:00:00Z');

test('a year is thinned and pinned by commands, and no pruning without a confirmed change deletes more', async (context) => {
  const directory = temporaryDirectory(context);
  const place = join(directory, 'archive');
  const { backups } = await yearArchive(await openDirectoryArchiveStore(place), NOW_MS - DAY_MS);
  const run = (line: string, nowMs = NOW_MS) =>
    runCli([...line.split(' '), '--archive', place], clockAt(nowMs));
  const command = async (line: string, nowMs = NOW_MS) => outputOf(await run(line, nowMs));
  const kept = () =>
    globSync('epochs/*/fulls/*', { cwd: place })
      .map((name) => name.slice(-24))
      .sort();
  const pinned = backups.slice(100).find(({ date }) => date.endsWith('-15')) ?? expect.fail('no backup');

  expect(await command(`backup pin audit ${pinned.name}`)).toMatch(
    new RegExp(
      `revision ${pinned.revision} of ${pinned.date}.*\nit lacks \\d+ archived writes .* 2 later epochs`,
    ),
  );
  const thin = 'backup prune --keep 60d --keep-thinned monthly=12';
  expect(await command(thin)).toContain('the rule would change');
  expect(kept()).toHaveLength(backups.length);
  await command(`${thin} --yes`);
  const firsts = backups.filter(({ date }) => date.endsWith('-01')).slice(-13);
  const expected = [...new Set([...firsts, pinned, ...backups.slice(-61)].map(({ name }) => name))].sort();
  expect(kept()).toEqual(expected);

  for (const nowMs of [NOW_MS, NOW_MS + YEAR_MS])
    expect(await command('backup prune --yes', nowMs)).toContain('0 objects deleted');
  const listed = await command('backup list');
  expect(listed).toMatch(/thinned: monthly=12\npin audit: full backup/);
  expect(listed).not.toMatch(/missing|cannot|nothing|no log/);
  expect(await command('backup verify')).toContain('all data is intact and can be restored');
  const restored = await command(`restore --to pin:audit --json --snapshot-file ${directory}/pinned.db`);
  expect(JSON.parse(restored)).toMatchObject({ revision: String(pinned.revision) });
  expect(await command('backup log --to pin:audit --from pin:audit')).not.toBe('');

  expect(await run('backup unpin audit')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('add --yes'),
  });
  expect(await run('backup pin ../audit latest')).toMatchObject({ code: 2 });
  await command('backup unpin audit --yes');
  await command('backup prune --yes');
  expect(kept()).toEqual(expected.filter((name) => name !== pinned.name));

  expect(await command('backup prune --keep-thinned none')).not.toContain('the stored period');
  expect(await command('backup prune --keep 2d --keep-thinned none')).toContain(
    'the stored period would change, with --yes, from 60 days and 7 full backups to 2 days and 7 full backups',
  );
});
