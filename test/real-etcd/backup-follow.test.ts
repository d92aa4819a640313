import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, type TestContext, test } from 'vitest';
import { FOLLOWER_PREFIX } from '../../src/backup/follow/follower-names.ts';
import { createArchive } from '../../src/backup/log/archive.ts';
import { sealedStore } from '../../src/backup/store/sealed-store.ts';
import { readArchiveKey } from '../../src/runtime/archive/archive-place.ts';
import { openDirectoryArchiveStore } from '../../src/runtime/archive/directory-archive-store.ts';
import { sampleArchive } from '../backup/sample-log.ts';
import { runCli } from '../cli/run-cli.ts';
import { freePorts, until } from '../wait.ts';
import { scenarioEtcd } from './binaries.ts';
import {
  ACCIDENT,
  BEFORE,
  type ExternalCluster,
  ONLY_MISSING_BACK,
  startExternalCluster,
} from './external-cluster.ts';

/* The commands around a follower. test/follow has the faults, and compares the restored data. */

const WAIT_MS = 60_000;
const FOLLOWER_MS_MAX = 5 * 60_000;

interface Site {
  readonly etcd: ExternalCluster;
  readonly url: string;
  readonly path: (name: string) => string;
  /** Runs a command with the follower's directory. Resolves with `exit CODE` and all output. */
  readonly run: (line: string) => Promise<string>;
  /** Starts the follower, and returns the function that stops it. */
  readonly follow: () => () => Promise<void>;
  readonly awaitAnswer: (route: string, expected: object) => Promise<unknown>;
}

async function runLine(line: string): Promise<string> {
  const { code, stdout, stderr } = await runCli(line.split(' '));
  return `exit ${code}\n${stdout}${stderr}`;
}

async function createSite(context: TestContext): Promise<Site> {
  const etcd = await startExternalCluster(context, scenarioEtcd(), { hasTls: true });
  const { ca, client } = etcd.pki ?? expect.unreachable();
  const [port] = await freePorts(1);
  const url = `http://127.0.0.1:${port}`;
  const config = join(etcd.directory, 'config');
  const path = (name: string): string => join(config, name);

  const access = { endpoints: etcd.url, cacert: ca, cert: `${client}.crt`, key: `${client}.key` };
  const files = {
    archive: 'archive',
    'archive-key-file': 'key',
    'api-token-file': 'token',
    'state-dir': 'state',
  };
  mkdirSync(config);
  writeFileSync(path('follower.json'), JSON.stringify({ ...access, ...files, port }));
  writeFileSync(path('key'), 'a1'.repeat(32));
  writeFileSync(path('token'), 'b2'.repeat(32), { mode: 0o600 });

  const follow: Site['follow'] = () => {
    const { promise: when, resolve } = Promise.withResolvers<null>();
    const ended = runCli(
      ['backup', 'follow', '--config', config],
      {},
      { signal: 'SIGTERM', when },
      FOLLOWER_MS_MAX,
    );
    const stop = async (): Promise<void> => {
      resolve(null);
      expect(await ended).toMatchObject({ code: 0, stderr: '' });
    };
    context.onTestFinished(stop);
    return stop;
  };
  const awaitAnswer: Site['awaitAnswer'] = (route, expected) =>
    until(JSON.stringify(expected), WAIT_MS, async () => {
      const response = await fetch(`${url}/v1/${route}`, { signal: AbortSignal.timeout(WAIT_MS) });
      const text = await response.text();
      expect(JSON.parse(text), text).toMatchObject(expected);
      return true;
    });

  return { etcd, url, path, follow, awaitAnswer, run: (line) => runLine(`${line} --config ${config}`) };
}

test.concurrent('--check creates nothing, and works beside the follower', async (context) => {
  const { path, run, follow, awaitAnswer } = await createSite(context);
  const check = async (flags = ''): Promise<string> =>
    (await run(`backup follow --check ${flags}`.trim())).replaceAll(/\n +/g, ' ');
  const newKey = `--archive-key-file ${path('new.key')}`;
  const before = readdirSync(path('.'));

  expect(await check(newKey)).toMatch(/^exit 0.*has a quorum.*no archive yet/s);
  expect(readdirSync(path('.'))).toEqual(before);

  const stop = follow();
  await awaitAnswer('health', { healthy: true });
  expect(await check()).toMatch(/^exit 0.*holds a follower’s.*holds the archive/s);

  writeFileSync(path('other.key'), 'c3'.repeat(32));
  writeFileSync(path('ca.der'), Buffer.from([0x30, 0x82, 0x01, 0x0a]));
  const identity = { archiveId: 'other', owner: `${FOLLOWER_PREFIX}other`, atMs: 1 };
  const otherStore = sealedStore(
    await openDirectoryArchiveStore(path('other')),
    await readArchiveKey('key', path('key')),
  );
  await createArchive(otherStore, identity, context.signal);

  for (const [flags, expected] of [
    [newKey, /^exit 1.*^archive +failed: .*new\.key/ms],
    [`--archive-key-file ${path('other.key')}`, /^exit 1.*^archive +failed: .*key/ms],
    [`--cacert ${path('ca.der')}`, /^exit 1.*^etcd +failed: .*ca\.der/ms],
    ['--endpoints 127.0.0.1:1', /^exit 1.*^etcd +failed: .*127\.0\.0\.1:1/ms],
    [`--api-token-file ${path('absent')}`, /^exit 1.*^options +failed: .*absent/ms],
    [`--archive-copy ${path('other')}`, /^exit 1.*^copy +failed: .*first location/ms],
    ['--archive-copy false', /^exit 2.*--archive-copy/s],
    ['--port 1 --port 2', /^exit 2.*--port/s],
  ] as const)
    expect(await check(flags), flags).toMatch(expected);

  await awaitAnswer('health', { healthy: true });

  await stop();
  renameSync(path('archive'), path('moved'));
  mkdirSync(path('archive'));
  expect(await check(`--archive ${path('moved')} --archive-copy ${path('archive')}`)).toMatch(/^exit 0/);
});

test.concurrent('an archive that is unencrypted by default fails no monitor', async (context) => {
  const { path, run, follow, awaitAnswer } = await createSite(context);
  const options: object = JSON.parse(readFileSync(path('follower.json'), 'utf8'));
  const setKey = (file: string | undefined): void =>
    writeFileSync(path('follower.json'), JSON.stringify({ ...options, 'archive-key-file': file }));

  setKey('none');
  const stop = follow();
  await awaitAnswer('health', { healthy: true });
  await stop();

  setKey(undefined);
  follow();
  expect(await run('backup status')).toMatch(/^exit 0.*^open-by-default: /ms);
});

test.concurrent('one directory serves a follower and its commands', async (context) => {
  const { etcd, url, path, run, follow, awaitAnswer } = await createSite(context);
  follow();
  await awaitAnswer('health', { healthy: true });
  await etcd.run(...BEFORE, ...ACCIDENT);
  await awaitAnswer('backup', { archivedRevision: '6' });

  expect(await run('backup now')).toMatch(/^exit 0.*verified: revision 6/s);
  expect(await run('backup status')).toMatch(/^exit 0.*follower writer, healthy/s);
  expect(await run('status')).toMatch(/^exit 1.*needs a scheduler/s);
  expect(await run('check')).toMatch(/^exit 1.*needs a scheduler.*backup follow --check/s);
  expect(await runLine(`pod list --scheduler ${url}`)).toMatch(/^exit 1.*needs a scheduler/s);

  const summary = await run('backup log --summary');
  const [, proposed = summary] = /etcd-mesos (backup undo .*)/.exec(summary) ?? [];
  expect(await runLine(`${proposed} --dry-run`)).toMatch(/^exit 0.*will be put back/s);
  expect(await run('backup list')).toContain('the first backup');

  expect(await run(`backup undo --prefix= --to 3 --endpoints ${etcd.url}`)).toMatch(/^exit 2.*any-etcd.md/s);
  expect(await run(`backup undo --prefix /app/ --to 3 --yes --endpoints ${etcd.url}`)).toMatch(/^exit 0/);
  expect(await etcd.content()).toBe(ONLY_MISSING_BACK);

  writeFileSync(path('key'), 'c3'.repeat(32));
  await awaitAnswer('follower', { warnings: [{ code: 'key-file-changed' }] });
  writeFileSync(path('key'), `${'a1'.repeat(32)}\r\n`);
  await awaitAnswer('follower', { warnings: [] });
});

test.concurrent('an undo needs no moment, and its last line leaves the rest to the directory', async (context) => {
  const { etcd, path, run, follow, awaitAnswer } = await createSite(context);
  follow();
  await awaitAnswer('health', { healthy: true });
  await etcd.run(...BEFORE, 'del --prefix /app/');
  await awaitAnswer('backup', { archivedRevision: '4' });
  const undo = (words: string): Promise<string> => run(`backup undo ${words} --yes --endpoints ${etcd.url}`);

  expect(await undo('/app/never')).toMatch(/^exit 1.*no deletion of these keys/s);
  expect(await undo('--prefix /app/ --except /app/editted')).toMatch(/^exit 2.*--except names none/s);
  expect(await undo('--prefix /app/ --prune')).toMatch(/^exit 2.*--prune needs --to/s);
  expect(await etcd.content()).toBe('');

  const done = await undo('--prefix /app/ --except /app/edited');
  expect(done).toMatch(/^exit 0.*The latest deletion of these keys began at \S+, just after\srevision 3/s);
  expect(done).toMatch(
    /undo --prefix \/app\/ --to 4 --until 5 --overwrite --prune --endpoints \S+ --config \S+\n/,
  );
  expect(done).not.toContain(path('key'));
  expect(await etcd.content()).toBe('/app/gone old');

  expect(await run('backup diff 2020-01-01T00:00:00Z head')).toMatch(/^exit 0.*does not reach back to 2020/s);
});

test.concurrent('the readers are told of a gap and of an emptied etcd', async (context) => {
  const { etcd, path, run, follow, awaitAnswer } = await createSite(context);
  const stop = follow();
  await awaitAnswer('health', { healthy: true });
  await stop();
  await etcd.run(...BEFORE, ...ACCIDENT, 'compact 6');

  await etcd.kill(0);
  follow();
  await awaitAnswer('health', { healthy: false, reasons: [expect.stringContaining('no endpoint')] });
  await etcd.start(0);
  await awaitAnswer('backup', { lastFull: { revision: '6' }, gaps: [{ reason: 'compacted' }] });

  await etcd.kill(0);
  rmSync(etcd.dataDirectory, { recursive: true });
  await etcd.start(0);
  await awaitAnswer('follower', { healthy: true, epoch: 2 });

  expect(await run('backup status')).toMatch(/^exit 1.*backup unpin end-of-epoch-1 --config/s);
  expect(await run('backup list')).toMatch(/revisions 2 to \d is unchecked.*warning: .*pin:end-of-epoch-1/s);

  expect(await run('backup diff pin:end-of-epoch-1 head')).toContain('ends at revision 1 of epoch 2');

  const restore = `restore --snapshot-file ${path('restored.db')}`;
  expect(await run(restore)).toMatch(/^exit 2.*--to pin:end-of-epoch-1.*--to head/s);
  expect(await run(`${restore} --to pin:end-of-epoch-1`)).toMatch(/^exit 0.*revision 6/s);

  expect(await run('backup get /app/a --at 6')).toMatch(/^exit 1.*--epoch\s+1/s);
  expect(await run('backup log --summary')).toMatch(/^exit 0.*emptied.*--epoch\s+1/s);
  expect(await run('backup log --from pin:end-of-epoch-1')).toMatch(/^exit 2.*is of epoch 1/s);
});

test.concurrent('wrong options end a follower at its start', async (context) => {
  const { etcd, path, run, follow, awaitAnswer } = await createSite(context);
  const { ca, client } = etcd.pki ?? expect.unreachable();
  const stop = follow();
  await awaitAnswer('health', { healthy: true });
  expect(await run('backup follow')).toMatch(/^exit 5.*in use/s);
  await stop();

  expect(await run(`backup follow --cacert ${client}.crt`)).toMatch(/^exit 2.*--cacert/s);
  expect(await run(`backup follow --archive-key-file ${client}.key`)).toMatch(/^exit 2.*is a PEM file/s);
  expect(await run(`backup follow --archive-key-file ${path('token')}`)).toMatch(/^exit 2.*archive’s key/s);

  await sampleArchive(await openDirectoryArchiveStore(path('other')));
  const access = `--endpoints ${etcd.url} --cacert ${ca} --cert ${client}.crt --key ${client}.key`;
  const line = `backup follow ${access} --archive ${path('other')} --state-dir ${path('state')} --port 0`;
  expect(await runLine(line)).toMatch(/^exit 2.*is a scheduler’s archive/s);

  writeFileSync(path('follower.json'), '{');
  expect(await run('backup follow')).toMatch(/^exit 2.*docs\/any-etcd.md/s);
  rmSync(path('follower.json'));
  expect(await run('backup follow')).toMatch(/^exit 2.*Check the path/s);
});
