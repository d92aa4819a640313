import { mkdir, mkdtemp, readdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { fullDataKey } from '../../src/backup/format/object-keys.ts';
import { putSign } from '../../src/backup/log/sign-of-life.ts';
import { allFulls } from '../../src/backup/restore/single-backup.ts';
import { openArchiveToChange, openArchiveToRead } from '../../src/runtime/archive/archive-place.ts';
import { openDirectoryArchiveStore } from '../../src/runtime/archive/directory-archive-store.ts';
import { meaningOf, SampleHistory } from '../backup/copy/sample-history.ts';
import { never } from '../backup/sample-log.ts';
import { s3ServerProgram, startS3Server } from '../contract/archive-store/s3-server.ts';
import { clock } from '../wait.ts';
import { runCli } from './run-cli.ts';

async function setUp() {
  const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-copy-'));
  onTestFinished(async () => await rm(directory, { recursive: true }));
  const at = (name: string): string => join(directory, name);
  const history = await SampleHistory.begin(await openDirectoryArchiveStore(at('first')));
  for (const step of history.life()) await step();
  await history.log.close();
  return { at, history, expected: await meaningOf(history.archive) };
}

const copy = async (...args: readonly string[]) => await runCli(['backup', 'copy', ...args]);

test('backup copy encrypts an archive, keeps its key, changes it and removes it', async () => {
  const { at, expected } = await setUp();
  const [one, two] = [at('one.key'), at('two.key')];
  await Promise.all([writeFile(one, '1'.repeat(64)), writeFile(two, '2'.repeat(64))]);
  const { code, stdout } = await copy(at('first'), at('a'), '--to-key-file', one);
  expect(stdout).toBe(
    `4 new full backups in ${at('a')}\nthe copy can restore up to revision 133 (1970-01-01T00:02:13.000Z)\n`,
  );
  expect(code).toBe(0);
  await copy(at('a'), at('b'), '--key-file', one);
  await copy(at('b'), at('c'), '--key-file', one, '--to-key-file', two);
  await copy(at('c'), at('d'), '--key-file', two, '--decrypt');
  expect(await meaningOf(await openArchiveToRead({ archive: at('d') }, never))).toEqual(expected);
  await expect(openArchiveToRead({ archive: at('b') }, never)).rejects.toMatchObject({ code: 'encrypted' });
  expect((await copy(at('b'), at('c'), '--key-file', one)).stderr).toContain('--to-key-file');
});

test('backup copy makes an unencrypted copy only by choice, and keeps one up to date without', async () => {
  const { at } = await setUp();
  const refused = await copy(at('first'), at('copy'));
  expect(refused).toMatchObject({ code: 1, stderr: expect.stringMatching(/--to-key-file.*--decrypt/s) });
  expect(await readdir(at('copy'))).not.toContain('archive.json');

  await mkdir(at('config'));
  const options = { endpoints: 'http://127.0.0.1:1', archive: at('first'), 'archive-key-file': 'none' };
  await writeFile(at('config/follower.json'), JSON.stringify(options));
  expect((await copy(at('first'), at('copy'), '--config', at('config'))).code).toBe(0);
  expect((await copy(at('first'), at('copy'))).code).toBe(0);
});

test('backup copy reports damage, and refuses to copy an archive to itself', async () => {
  const { at, history } = await setUp();
  const data = join(at('first'), fullDataKey(2, (await history.full()).name));
  await writeFile(data, (await readFile(data)).fill('?', 100, 104));
  const { code, stdout } = await copy(at('first'), at('copy'), '--decrypt', '--json');
  expect(JSON.parse(stdout)).toMatchObject({
    fullsCopied: 4,
    restorable: { revision: '133' },
    problems: [expect.stringContaining('/data')],
  });
  expect(code).toBe(1);
  await symlink(at('copy'), at('link'));
  expect((await copy(at('copy'), at('link'))).stderr).toContain('is the same archive');
  expect((await copy(at('copy'), at('copy/inner'))).stderr).toContain('is not apart from');
});

test('backup copy fails on an earlier copy that has been altered since, and its advice works', async () => {
  const { at, history, expected } = await setUp();
  await copy(at('first'), at('copy'), '--decrypt');
  const [oldest] = await allFulls(history.archive, never);
  const key = fullDataKey(1, oldest?.name ?? '');
  await writeFile(join(at('copy'), key), (await readFile(join(at('copy'), key))).fill('?', 100, 104));

  const { code, stdout } = await copy(at('first'), at('copy'));
  expect(code).toBe(1);
  expect(stdout).toContain(`damaged in ${at('copy')}: ${key} has changed since it was stored`);
  expect(stdout).toContain('Copy the archive to an empty location');
  expect(stdout).not.toContain('can restore');

  expect((await copy(at('first'), at('empty'), '--decrypt')).code).toBe(0);
  expect(await meaningOf(await openArchiveToRead({ archive: at('empty') }, never))).toEqual(expected);
});

test('backup copy writes nothing to a location whose sign of life changes', async () => {
  const { at, history, expected } = await setUp();
  await copy(at('first'), at('second'), '--decrypt');
  await history.full();
  const second = await openArchiveToChange({ archive: at('second') }, { readOnly: false }, never);
  const sign = async (atMs: number) => await putSign(second, { epoch: 2, atMs, hasEnded: false }, never);
  await sign(0);
  const stop = new AbortController();
  const keepSigning = async (): Promise<void> => {
    for (let atMs = 1; !stop.signal.aborted; atMs += 1) {
      await sign(atMs);
      await clock.sleep(500, stop.signal);
    }
  };

  const signing = keepSigning();
  const { code, stderr } = await copy(at('first'), at('second')).finally(() => stop.abort());
  await signing;

  expect(code).toBe(1);
  expect(stderr).toContain(`watching ${at('second')} for 45s`);
  expect(stderr).toContain(`a running scheduler or follower writes to ${at('second')}`);
  expect(await meaningOf(second)).toEqual(expected);
});

const program = s3ServerProgram();
test.skipIf(program === null)('backup copy uses each side’s own S3 credentials', async () => {
  const { at, expected } = await setUp();
  const { front, environment: own, credentials, close } = await startS3Server(program ?? '');
  onTestFinished(close);
  const { accessKeyId, secretAccessKey } = credentials;
  const { endpoint } = front;
  const profile = `[far]\naws_access_key_id = ${accessKeyId}\naws_secret_access_key = ${secretAccessKey}\n`;
  await writeFile(at('credentials'), profile);
  const to = [
    '--to-s3-endpoint',
    endpoint,
    '--to-s3-path-style',
    '--to-s3-credentials-file',
    at('credentials'),
  ];
  const other = { ...own, AWS_ACCESS_KEY_ID: 'other', AWS_SECRET_ACCESS_KEY: 'other' };
  expect(
    (await runCli(['backup', 'copy', at('first'), 's3://bucket/a', '--decrypt', ...to], other)).code,
  ).toBe(0);
  const from = ['s3://bucket/a', at('back'), '--decrypt', '--s3-endpoint', endpoint, '--s3-path-style'];
  expect((await runCli(['backup', 'copy', ...from], own)).code).toBe(0);
  expect(await meaningOf(await openArchiveToRead({ archive: at('back') }, never))).toEqual(expected);
});
