import { execFile } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { fullsPrefix } from '../../src/backup/format/object-keys.ts';
import { testRestore } from '../../src/backup/restore/recovery-restore.ts';
import { allFulls } from '../../src/backup/restore/single-backup.ts';
import { testOldBackups } from '../../src/backup/upkeep/old-tests.ts';
import { DAY_MS } from '../../src/base/duration.ts';
import { openDirectoryArchiveStore } from '../../src/runtime/archive/directory-archive-store.ts';
import { createMemoryWorkDirectory } from '../backup/memory-work-directory.ts';
import { never } from '../backup/sample-log.ts';
import { yearArchive } from '../backup/upkeep/year-archive.ts';
import { PROGRAM } from '../built-program.ts';
import { clockAt } from '../cli/run-cli.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';
import { releasedProgram, WITH_START } from './released-program.ts';

const NOW_MS = Date.parse('2026-06-16T09:00:00Z');

test('release 0.6 and this one thin an archive in turn, and only a real loss is reported', async (context) => {
  const released = await releasedProgram(context, WITH_START);
  const place = temporaryDirectory(context);
  const { archive, backups } = await yearArchive(await openDirectoryArchiveStore(place), NOW_MS - DAY_MS, {
    days: 170,
  });
  const backup = async (program: string, line: string): Promise<string> => {
    const args = [program, 'backup', ...line.split(' '), `--archive=${place}`];
    return (await promisify(execFile)(process.execPath, args, { env: clockAt(NOW_MS) })).stdout;
  };
  const expectWhole = async (): Promise<void> => {
    const listed = JSON.parse(await backup(PROGRAM, 'list --json'));
    expect(listed).toMatchObject({ ...JSON.parse(await backup(released, 'list --json')), damaged: [] });
    for (const program of [released, PROGRAM])
      expect(await backup(program, 'verify')).toContain('all data is intact and can be restored');
  };

  await backup(released, `pin audit ${backups[20]?.name}`);
  await backup(released, 'prune --keep=10d --keep-thinned=weekly=8,monthly=12 --yes');
  await expectWhole();

  expect(await backup(PROGRAM, 'prune --yes')).toContain('\n0 objects deleted');
  await backup(PROGRAM, 'prune --keep-thinned=weekly=9,monthly=12 --yes');
  const work = createMemoryWorkDirectory();
  await testOldBackups(archive, (within, full) => testRestore(within, full, { work, signal: never }), never);
  expect(await backup(released, 'prune --yes')).toContain('\n0 objects deleted');
  await expectWhole();

  await backup(released, 'unpin audit --yes');
  expect(await backup(released, 'prune --keep-thinned=monthly=3 --yes')).toContain('deleting:');
  await expectWhole();

  const { name, document } = (await allFulls(archive, never))[0] ?? expect.fail('no backup');
  rmSync(join(place, fullsPrefix(document.epoch), name), { recursive: true });
  expect(await backup(PROGRAM, 'list')).toMatch(new RegExp(`full backup ${name} of .* is missing`));
});
