import {
  chmodSync,
  existsSync,
  globSync,
  mkdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { uninstallNoteIn } from '../../../src/runtime/state/file-state-store.ts';
import { openTrialDirectory, type TrialDirectory } from '../../../src/runtime/trial/trial-directory.ts';
import {
  protectionOf,
  type TrialSettings,
  typedOptions,
  writeSettings,
} from '../../../src/runtime/trial/trial-settings.ts';

async function openDirectory({ keep = true } = {}): Promise<TrialDirectory> {
  const directory = await openTrialDirectory({ directory: null, keep, members: 0 });
  onTestFinished(() => rmSync(directory.path, { recursive: true, force: true }));
  return directory;
}

async function start(directory: TrialDirectory, ...args: readonly string[]): Promise<TrialSettings> {
  const settings = await protectionOf(directory, typedOptions(args));
  await writeSettings(directory, settings);
  return settings;
}

function fill(archive: string): void {
  mkdirSync(archive);
  writeFileSync(join(archive, 'archive.json'), '{}');
}

test('a new trial gets TLS and an encrypted archive, and keeps the key', async () => {
  const directory = await openDirectory();
  const archive = join(directory.path, 'archive');
  const keyFile = join(directory.keys, 'archive.key');
  const expected = { tls: 'required', archive, 'archive-key-file': keyFile };

  expect(await start(directory)).toEqual(expected);
  const key = readFileSync(keyFile, 'utf8');
  expect(key).toMatch(/^[0-9a-f]{64}\n$/);

  fill(archive);
  expect(await start(directory)).toEqual(expected);
  expect(readFileSync(keyFile, 'utf8')).toBe(key);
});

test('a trial that has neither gets neither, and its plain archive gets no key', async () => {
  const directory = await openDirectory();
  const archive = join(directory.path, 'backups');
  await writeSettings(directory, {});
  fill(archive);

  expect(await start(directory)).toEqual({});
  expect(await start(directory, '--archive', archive)).toEqual({});
  expect(existsSync(join(directory.keys, 'archive.key'))).toBe(false);
});

test('after an uninstall, the next cluster is closed, and the old backups are kept', async () => {
  const directory = await openDirectory();
  await writeSettings(directory, {});
  fill(join(directory.path, 'archive'));
  mkdirSync(directory.stateDir);
  writeFileSync(uninstallNoteIn(directory.stateDir), '');

  expect(Object.keys(await start(directory))).toEqual(['tls', 'archive', 'archive-key-file']);
  expect(globSync('archive*/archive.json', { cwd: directory.path })).toEqual([
    expect.stringMatching(/^archive-/),
  ]);
});

test('a typed --tls lasts', async () => {
  const directory = await openDirectory();
  await start(directory, '--tls=off');

  expect(await start(directory)).toMatchObject({ tls: 'off' });
});

test.for([
  [true, ['tls', 'archive-key-file']],
  [false, ['tls']],
] as const)('an archive elsewhere gets a key only if the directory is kept: %s', async ([keep, names]) => {
  const elsewhere = join((await openDirectory()).path, 'backups');

  expect(Object.keys(await start(await openDirectory({ keep }), '--archive', elsewhere))).toEqual(names);
});

test('the keys and the agents’ sockets are closed to other users, also in an existing directory', async () => {
  const first = await openDirectory();
  await first.release();
  for (const folder of [first.keys, first.mesos]) chmodSync(folder, 0o777);

  const { keys, mesos } = await openTrialDirectory({ directory: first.path, keep: true, members: 0 });

  expect([keys, mesos].map((folder) => statSync(folder).mode & 0o777)).toEqual([0o700, 0o700]);
});
