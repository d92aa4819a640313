import { execFile } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { fullsPrefix } from '../../src/backup/format/object-keys.ts';
import { allFulls } from '../../src/backup/restore/single-backup.ts';
import { DAY_MS } from '../../src/base/duration.ts';
import { openDirectoryArchiveStore } from '../../src/runtime/archive/directory-archive-store.ts';
import { never } from '../backup/sample-log.ts';
import { yearArchive } from '../backup/upkeep/year-archive.ts';
import { PROGRAM } from '../built-program.ts';
import { clockAt } from '../cli/run-cli.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';
import { LAST_RELEASE, releasedProgram } from './released-program.ts';

const NOW_MS = Date.parse('2026-06-16T09:00:00Z');

test('the last release and this one prune an archive in turn, and only a real loss is reported', async (context) => {
  const released = await releasedProgram(context, LAST_RELEASE);
  const place = temporaryDirectory(context);
  const { archive } = await yearArchive(await openDirectoryArchiveStore(place), NOW_MS - DAY_MS, {
    days: 70,
  });

  const backup = async (program: string, line: string): Promise<string> => {
    const args = [program, 'backup', ...line.split(' '), `--archive=${place}`];
    return (await promisify(execFile)(process.execPath, args, { env: clockAt(NOW_MS) })).stdout;
  };
  const prune = async (program: string, options: string): Promise<void> => {
    expect(await backup(program, `prune ${options} --yes`)).toContain('deleting:');
    for (const reader of [released, PROGRAM])
      expect(JSON.parse(await backup(reader, 'list --json'))).toMatchObject({ damaged: [] });
  };

  await prune(PROGRAM, '--keep=40d --keep-thinned=weekly=8,monthly=12');
  await prune(released, '--keep=20d --keep-thinned=weekly=6,monthly=12');

  const { name, document } = (await allFulls(archive, never))[0] ?? expect.fail('no backup');
  rmSync(join(place, fullsPrefix(document.epoch), name), { recursive: true });
  await backup(PROGRAM, 'prune --keep=10d --yes');
  expect(await backup(PROGRAM, 'list')).toMatch(new RegExp(`full backup ${name} of .* is missing`));
});
