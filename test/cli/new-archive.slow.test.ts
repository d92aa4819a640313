import { existsSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, type TestContext, test } from 'vitest';
import { createArchive } from '../../src/backup/log/archive.ts';
import { openDirectoryArchiveStore } from '../../src/runtime/archive/directory-archive-store.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';
import { until } from '../wait.ts';
import { runCli } from './run-cli.ts';

/* Rule D1 for `backup follow`. It decides about the key before it needs etcd. */

const START_MS_MAX = 60_000;

function openHost(context: TestContext) {
  const directory = temporaryDirectory(context);
  const at = (name: string): string => join(directory, name);
  const words = ['backup', 'follow', '--endpoints=127.0.0.1:1', '--port=0'];
  return { at, follow: [...words, `--state-dir=${at('state')}`, `--archive=${at('archive')}`] };
}

test('a new archive is refused until its key is chosen', async (context) => {
  const { at, follow } = openHost(context);

  const { code, stderr } = await runCli(follow);

  expect([code, existsSync(at('archive')), existsSync(at('state'))]).toEqual([2, false, false]);
  expect(stderr).toContain('--archive-key-file=none');
});

test('a named key is created for a new archive, and the output says to keep a copy', async (context) => {
  const { at, follow } = openHost(context);
  const when = until('the state', START_MS_MAX, () => existsSync(at('state')));

  const { stdout } = await runCli(
    [...follow, `--archive-key-file=${at('keys/key')}`],
    {},
    { signal: 'SIGTERM', when },
  );

  expect(readFileSync(at('keys/key'), 'utf8')).toMatch(/^[0-9a-f]{64}\n$/);
  expect(stdout).toContain(`Keep a copy of ${at('keys/key')}`);
});

test.for([
  ['used', 'key', /holds\s+an\s+archive/],
  ['loop', 'key', /cannot\s+be\s+read.*ELOOP/s],
  ['empty', 'empty/key', /with\s+the\s+backups/],
] as const)('with the second location %s, %s is not created', async ([copy, key, reason], context) => {
  const { at, follow } = openHost(context);
  const identity = { archiveId: 'a', owner: 'b', atMs: 1 };
  await createArchive(await openDirectoryArchiveStore(at('used')), identity, context.signal);
  symlinkSync('loop', at('loop'));

  const { code, stderr } = await runCli([
    ...follow,
    `--archive-copy=${at(copy)}`,
    `--archive-key-file=${at(key)}`,
  ]);

  expect([code, existsSync(at(key))]).toEqual([2, false]);
  expect(stderr).toMatch(reason);
});

test('without an archive’s key file, the advice is to fetch its copy', async (context) => {
  const { at } = openHost(context);
  const identity = { archiveId: 'a', owner: 'b', atMs: 1 };
  await createArchive(await openDirectoryArchiveStore(at('archive')), identity, context.signal);

  const { code, stderr } = await runCli([
    'backup',
    'list',
    `--archive=${at('archive')}`,
    `--key-file=${at('key')}`,
  ]);

  expect([code, existsSync(at('key'))]).toEqual([2, false]);
  expect(stderr).toMatch(/your\s+copy\s+of\s+the\s+archive’s\s+key/);
});
