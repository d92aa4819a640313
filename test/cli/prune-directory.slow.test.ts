import { cpSync, globSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, type TestContext, test } from 'vitest';
import { storeRule } from '../../src/backup/upkeep/stored-rule.ts';
import { DAY_MS } from '../../src/base/duration.ts';
import { openArchiveToChange } from '../../src/runtime/archive/archive-place.ts';
import { openDirectoryArchiveStore } from '../../src/runtime/archive/directory-archive-store.ts';
import { never } from '../backup/sample-log.ts';
import { yearArchive } from '../backup/upkeep/year-archive.ts';
import { outputOf } from '../production/trial.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';
import { clockAt, runCli } from './run-cli.ts';

const LAST_DAY_MS = Date.parse('2026-06-15T00:00:00Z');
const MONTHLY = { 'archive-keep': '30d', 'archive-keep-thinned': 'monthly=12' };

let original = '';
beforeAll(async () => {
  original = mkdtempSync(join(tmpdir(), 'prune-directory-'));
  await yearArchive(await openDirectoryArchiveStore(original), LAST_DAY_MS, { days: 90 });
});
afterAll(() => rmSync(original, { recursive: true, force: true }));

/** A cluster's directory with these options, and 90 daily backups in one of its locations. */
function clusterWith(context: TestContext, options: object, filled: 'archive' | 'copy' = 'archive') {
  const root = temporaryDirectory(context);
  const config = join(root, 'etcd');
  const location = join(root, filled);
  cpSync(original, location, { recursive: true });
  mkdirSync(config);
  const usual = { master: '127.0.0.1:1', archive: join(root, 'archive'), 'archive-copy': join(root, 'copy') };
  writeFileSync(join(config, 'options.json'), JSON.stringify({ ...usual, ...options }));
  return {
    config,
    location,
    backup: async (...args: readonly string[]): Promise<string> =>
      outputOf(await runCli(['backup', ...args, '--config', config], clockAt(LAST_DAY_MS + DAY_MS))),
    /** Prunes without the directory. */
    prune: async (args: readonly string[] = [], environment = {}): Promise<string> =>
      outputOf(
        await runCli(['backup', 'prune', `--archive=${location}`, '--yes', ...args], {
          ...clockAt(LAST_DAY_MS + DAY_MS),
          ...environment,
        }),
      ),
    fulls: (): number => globSync('epochs/*/fulls/*', { cwd: location }).length,
  };
}

test('prune keeps the period that the directory sets, unless another is typed', async (context) => {
  const { backup, fulls } = clusterWith(context, { 'archive-keep': '70d', 'archive-keep-fulls': 50 });
  await backup('prune', '--yes');
  expect(fulls()).toBe(71);
  await backup('prune', '--keep=10d', '--yes');
  expect(fulls()).toBe(50);
});

test('prune keeps the copy’s own period, also under another name', async (context) => {
  const { backup, fulls, location } = clusterWith(context, { 'archive-copy-keep': '70d' }, 'copy');
  symlinkSync(location, `${location}-link`);
  for (const name of [location, `${location}-link`]) {
    await backup('prune', `--archive=${name}`, '--yes');
    expect(fulls()).toBe(71);
  }
});

test('prune keeps the longer of the stored retention and the directory’s, and only lengthens the stored rule', async (context) => {
  const options = { 'archive-keep': '40d', 'archive-keep-thinned': 'weekly=4,monthly=1' };
  const { backup, fulls } = clusterWith(context, options);
  await backup('prune', '--keep=60d', '--keep-thinned=monthly=12', '--yes');
  const before = fulls();
  expect(await backup('prune', '--yes')).toContain('thinned: weekly=4,monthly=12\n');
  expect(fulls()).toBe(before);
  expect(await backup('list')).toContain('thinned: weekly=4,monthly=12\n');
});

test('prune obeys a thinning rule that only the directory has yet', async (context) => {
  const { backup, fulls } = clusterWith(context, MONTHLY);
  await backup('prune', '--yes');
  expect(fulls()).toBe(31 + 3);
  expect(await backup('list')).toMatch(/thinned: monthly=12\n.*3 thinned backups/s);
  expect(await backup('verify')).toContain('all data is intact and can be restored');
});

test('prune assumes no period where none is stored or set', async (context) => {
  const { backup, fulls } = clusterWith(context, {});
  expect(await backup('prune', '--yes')).toContain('the archive has no stored period');
  expect(fulls()).toBe(90);
});

test('prune obeys a file in ETCD_MESOS_CONFIG, and deletes nothing by default if it cannot be read', async (context) => {
  const { config, fulls, location } = clusterWith(context, { 'archive-keep': '70d' });
  const prune = async (name: string, ...args: readonly string[]): Promise<readonly unknown[]> => {
    const environment = { ...clockAt(LAST_DAY_MS + DAY_MS), ETCD_MESOS_CONFIG: join(config, name) };
    const { stderr } = await runCli(
      ['backup', 'prune', `--archive=${location}`, '--yes', ...args],
      environment,
    );
    return [stderr.includes('cannot be read'), fulls()];
  };
  expect(await prune('mistyped')).toEqual([true, 90]);
  expect(await prune('options.json')).toEqual([false, 71]);
  expect(await prune('mistyped', '--keep=40d')).toEqual([false, 41]);
});

test('prune keeps the period that a scheduler has stored, also after the thinning is ended', async (context) => {
  const { prune, fulls, location } = clusterWith(context, {});
  const archive = await openArchiveToChange({ archive: location }, { readOnly: false }, never);
  await storeRule(archive, { keepFulls: 7, keepMs: 70 * DAY_MS }, never);
  for (const args of [[], ['--keep-thinned=none'], []]) await prune(args);
  expect(fulls()).toBe(71);
  await storeRule(archive, { keepFulls: 1, keepMs: DAY_MS }, never);
  await prune([], { ETCD_MESOS_ARCHIVE_KEEP: '50d' });
  expect(fulls()).toBe(51);
  await prune();
  expect(fulls()).toBe(31);
});

test('prune names the directory’s rule beside a typed one, and claims no period that is gone', async (context) => {
  const { backup } = clusterWith(context, { 'archive-keep': '20d', 'archive-keep-thinned': 'monthly=12' });
  await backup('prune', '--keep=10d', '--yes');
  const said = await backup('prune', '--keep-thinned=none');
  expect(said).toContain('still set archive-keep-thinned to monthly=12');
  expect(said).toContain('all revisions since 2026-06-05');
});

test('prune forgets a missing backup only when it is told to', async (context) => {
  const { backup, location } = clusterWith(context, MONTHLY);
  await backup('prune', '--yes');
  for (const mark of globSync('**/thinned', { cwd: location }))
    rmSync(join(location, mark, '..'), { recursive: true });
  await backup('prune', '--keep-thinned=monthly=12', '--yes');
  await backup('prune', '--forget-missing');
  expect((await backup('list')).match(/is missing/g)).toHaveLength(3);
  await backup('prune', '--forget-missing', '--yes');
  expect(await backup('list')).not.toContain('missing');
});

test('copy and restore take the keys from the directory', async (context) => {
  const { backup, config, location } = clusterWith(context, { 'archive-copy-key-file': 'copy.key' });
  writeFileSync(join(config, 'copy.key'), 'ab'.repeat(32));
  const copy = join(location, '../copy');
  await backup('prune', '--keep=0', '--yes');
  await backup('copy', location, copy);
  await backup('copy', copy, `${copy}-2`);
  for (const place of [copy, `${copy}-2`])
    expect((await runCli(['backup', 'list', `--archive=${place}`])).stderr).toContain('encrypted');
  const restored = await runCli([
    'restore',
    `--config=${config}`,
    `--archive=${copy}`,
    `--snapshot-file=${copy}.db`,
    '--json',
  ]);
  expect(JSON.parse(outputOf(restored))).toMatchObject({ revision: '99' });
});
