import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { openBackend } from '../../src/backup/backend/backend.ts';
import { checkedDatabase } from '../../src/backup/backend/snapshot-file.ts';
import { takeFull } from '../../src/backup/log/full.ts';
import { progressOn } from '../../src/cli/backup/progress.ts';
import { renderRestore } from '../../src/cli/backup/restore-table.ts';
import { plain } from '../../src/cli/common/colours.ts';
import { openDirectoryArchiveStore } from '../../src/runtime/archive/directory-archive-store.ts';
import { createWorkDirectory } from '../../src/runtime/machine/local-work-directory.ts';
import { moveSnapshot } from '../../src/runtime/restore/move-snapshot.ts';
import { createFakeMember } from '../backup/fake-member.ts';
import { createMemoryFile } from '../backup/memory-file.ts';
import { never, sampleArchive, sampleRevisions, sampleWriter } from '../backup/sample-log.ts';
import { clock } from '../wait.ts';
import { atFirstRename } from './at-rename.ts';
import { expectOneScreen, verbosely } from './one-screen.ts';
import { runCli } from './run-cli.ts';

const TIME_MS = Date.UTC(2026, 2, 1, 9, 30);

describe('restore', () => {
  let directory = '';
  let archive = '';
  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-restore-'));
    archive = join(directory, 'archive');
    const place = await sampleArchive(await openDirectoryArchiveStore(archive));
    const member = createFakeMember();
    member.write(10);
    const log = await sampleWriter(place, 3, { segmentBytesMax: 2000 });
    await log.writeGap({ reason: 'begin', from: '1', to: '11' });
    for (let at = 12n; at <= 40n; at += 1n) {
      const atMs = TIME_MS + Number(at) * 1000;
      await log.write({ atMs, leases: [], revisions: sampleRevisions(at, at) });
    }
    await log.close();
    const client = member.connect('http://m0');
    const then = { ...clock, wallMs: () => TIME_MS };
    await takeFull({ ...place, generation: 3, client, clock: then, reason: 'test' }, never);
    await writeFile(join(directory, 'etcdutl-3.4.40'), "#!/bin/sh\necho 'etcdutl version: 3.4.40'\n", {
      mode: 0o755,
    });
  });
  afterAll(async () => await rm(directory, { recursive: true }));

  const restore = async (...args: string[]) => await runCli(['restore', '--archive', archive, ...args]);
  const fileOf = (name: string): string => join(directory, name);
  /** Lists leftover temporary files. */
  const temporaryFiles = async (): Promise<string[]> =>
    (await readdir(directory)).filter((name) => name.startsWith('.'));

  test('writes a snapshot of the newest revision', async () => {
    const file = fileOf('head.db');
    const { code, stdout, stderr } = await restore('--snapshot-file', file);
    expect(stdout).toContain('restored     revision 40 of 2026-03-01T09:30:40.000Z, epoch 1, cluster abc\n');
    expect(stdout).toContain('verified     against checksums only (no hash from etcd covers');
    expect(stderr).toContain('reading the full backup: ');
    expect(code).toBe(0);
    const backend = await openBackend(await checkedDatabase(createMemoryFile(await readFile(file))));
    expect(backend.revision).toBe(1_000_000_040n);
    expect(await temporaryFiles()).toEqual([]);
    const again = await restore('--snapshot-file', file);
    expect([again.code, again.stderr]).toEqual([2, expect.stringContaining('already exists')]);
  });

  test('accepts a time, raises the revision, and prints only JSON', async () => {
    const { stdout, stderr } = await runCli(
      [
        'restore',
        '--to',
        '2026-03-01T10:30:20.5+01:00',
        '--raise-by',
        '1000',
        '--json',
        '--snapshot-file',
        fileOf('at.db'),
      ],
      { ETCD_MESOS_ARCHIVE: archive },
    );
    expect(stderr).toBe('');
    expect(JSON.parse(stdout)).toMatchObject({
      revision: '20',
      headRevision: '1020',
      atMs: TIME_MS + 20_000,
      output: fileOf('at.db'),
      program: null,
      full: { revision: '11' },
      proofs: { agreeing: 0, disagreeing: [] },
    });
  });

  test('says how far the revision lies before the chosen time', async () => {
    const { stdout } = await restore('--snapshot-file', fileOf('late.db'), '--to', '2026-03-01T09:35:00Z');
    expect(stdout).toMatch(/^restored +revision 40 of .*\n +4m20s before the chosen time/);
  });

  test('creates a data directory without etcdutl', async () => {
    const data = fileOf('data');
    await mkdir(data);
    const members = 'm0=http://a:2380,m1=http://b:2380,m0=http://[::1]:2380';
    const { code, stdout } = await restore(
      ...['--data-dir', data, '--name', 'm0', '--initial-cluster', members],
      ...[
        '--initial-advertise-peer-urls',
        'http://[::1]:2380,http://a:2380',
        '--initial-cluster-token',
        't1',
        '--to',
        '30',
        '--raise-by',
        '0',
      ],
    );
    expect([code, stdout]).toEqual([0, expect.stringContaining('restored     revision 30')]);
    const backend = await openBackend(createMemoryFile(await readFile(join(data, 'member', 'snap', 'db'))));
    expect(backend.revision).toBe(30n);
    const stored = (await backend.members()).map(({ description }) => JSON.parse(description) as unknown);
    expect(stored).toHaveLength(2);
    expect(stored).toContainEqual(
      expect.objectContaining({ name: 'm0', peerURLs: ['http://[::1]:2380', 'http://a:2380'] }),
    );
    expect(await temporaryFiles()).toEqual([]);
    const again = await restore('--data-dir', data);
    expect([again.code, again.stderr]).toEqual([2, expect.stringContaining('already exists')]);
  });

  test.for([
    [
      ['--data-dir', 'x', '--etcdutl', 'etcdutl-3.4.40'],
      7,
      'is version 3.4.40, but the backup is from etcd 3.5.30',
    ],
    [['--data-dir', 'x', '--etcdutl', 'none'], 7, 'none was not found'],
    [
      [
        '--data-dir',
        'x',
        '--initial-cluster',
        'default=http://127.0.0.1:1',
        '--initial-advertise-peer-urls',
        'http://127.0.0.2:1',
      ],
      2,
      'but --initial-cluster gives default',
    ],
    [
      ['--data-dir', 'x', '--initial-cluster', 'default=http://a:1,b=http://a:1'],
      2,
      'must not list a URL twice',
    ],
    [['--snapshot-file', 'no/where/x'], 2, 'there is no directory'],
    [['--snapshot-file', 'x', '--to', '2026-03-01T09:30:20'], 2, 'has no time zone'],
    [['--snapshot-file', 'x', '--to', 'yesterday'], 2, 'is not a valid restore target'],
    [['--snapshot-file', 'x', '--to', '2500-01-01T00:00Z'], 2, 'is in the future'],
    [['--snapshot-file', 'x', '--epoch', '2'], 2, 'has no epoch 2\n  Available epochs: 1.'],
    [['--snapshot-file', 'x', '--raise-by', '-5'], 2, 'It must be an integer from 0'],
    [['--snapshot-file', 'x', '--data-dir', 'y'], 2, 'cannot be used with'],
    [['--to', 'head'], 2, '--snapshot-file or --data-dir is required'],
    [['--data-dir', 'x', '--name', ''], 2, 'It must not be empty'],
    [['--data-dir', 'x', '--initial-advertise-peer-urls', 'a:2380'], 2, 'It must be a URL with a port'],
    [['--data-dir', 'x', '--initial-cluster', 'default=http://a'], 2, 'It must be a list of members'],
    [
      ['--data-dir', 'x', '--initial-cluster', 'm0=http://a:2380,m1=http://[::1]:2380'],
      2,
      'has no member named default. Add that member, or change --name',
    ],
    [
      ['--snapshot-file', 'x', '--to', '41'],
      1,
      'the archive ends at revision 40\n  Restorable revisions: 11 (2026-03-01T09:30:00.000Z) to 40 (2026-03-01T09:30:40.000Z).',
    ],
  ] as const)('%s is rejected, and leaves no files', async ([args, exitCode, message]) => {
    const paths = args.map((arg, index) =>
      ['--snapshot-file', '--data-dir', '--etcdutl'].includes(args[index - 1] ?? '') ? fileOf(arg) : arg,
    );
    const before = await readdir(directory);
    const { code, stdout, stderr } = await restore(...paths);
    expect(stderr).toContain(message);
    expect([code, stdout]).toEqual([exitCode, '']);
    expect(await readdir(directory)).toEqual(before);
  });

  test('does not overwrite files that appear while it runs', async () => {
    const taking = atFirstRename(`fs.mkdirSync(${JSON.stringify(fileOf('taken/x'))});`);
    const { code, stderr } = await runCli(
      ['restore', '--archive', archive, '--data-dir', fileOf('taken')],
      taking,
    );
    expect([code, stderr]).toEqual([
      2,
      expect.stringContaining('taken/x already exists\n  Existing data is never overwritten'),
    ]);
    expect(await readdir(fileOf('taken'))).toEqual(['x']);
    expect(await temporaryFiles()).toEqual([]);
    const file = await createWorkDirectory(directory).newFile('result');
    await expect(moveSnapshot(file, fileOf('taken'))).rejects.toMatchObject({ code: 'bad-output' });
    await file.remove();
    expect(await temporaryFiles()).toEqual([]);
  });

  const INTERRUPTED = 'the command was interrupted, and its temporary files were removed\n';

  test('removes its files after Ctrl-C', async () => {
    const interrupting = atFirstRename(`await new Promise((resolve) => {
      const alive = setInterval(() => {}, 1000);
      process.once('SIGINT', () => resolve(clearInterval(alive)));
      process.kill(process.pid, 'SIGINT');
    });`);
    const before = await readdir(directory);
    const { code, stdout, stderr } = await runCli(
      ['restore', '--archive', archive, '--data-dir', fileOf('ended')],
      interrupting,
    );
    expect(stderr).toContain(INTERRUPTED);
    expect([code, stdout]).toEqual([1, '']);
    expect(await readdir(directory)).toEqual(before);
  });

  test('exits on Ctrl-C while the archive is unresponsive', async () => {
    const asked = Promise.withResolvers<void>();
    const silent = createServer(() => asked.resolve());
    await new Promise<void>((resolve) => silent.listen(0, '127.0.0.1', resolve));
    const { port } = silent.address() as AddressInfo;
    const file = fileOf('never.db');
    const { code, stdout, stderr } = await runCli(
      [
        ...['restore', '--archive', 's3://bucket/etcd', '--s3-endpoint', `http://127.0.0.1:${port}`],
        ...['--s3-path-style', '--snapshot-file', file],
      ],
      { AWS_ACCESS_KEY_ID: 'a', AWS_SECRET_ACCESS_KEY: 'b' },
      { when: asked.promise, signal: 'SIGINT' },
    );
    silent.close();
    expect([code, stdout, stderr]).toEqual([1, '', `etcd-mesos: ${INTERRUPTED}`]);
    expect(existsSync(file)).toBe(false);
  });
});

const PROOF = { compactRevision: '0', etcdVersion: '3.4.23', memberId: 'f1', atMs: TIME_MS };

test('the output of a restore has all details', async () => {
  const render = (): string =>
    renderRestore(
      {
        method: 'replay',
        place: 's3://backups/etcd',
        source: { location: 'first', place: 's3://backups/etcd', spool: null },
        archiveId: 'a1',
        epoch: 2,
        clusterId: 'abc',
        full: { epoch: 1, name: '000000000000001-00000001', revision: '900' },
        passedOver: [{ full: '000000000000002-00000001', why: 'its data has changed since it was stored' }],
        segments: 1,
        events: 250,
        revision: '1000',
        atMs: TIME_MS,
        headRevision: '1000001000',
        highestKnownRevision: '1000',
        unreadPlaces: 1,
        sizeBytes: 20_480,
        unknownLeases: ['694d77aa9e38260f'],
        proofs: {
          agreeing: 1,
          newestAgreeing: '950',
          disagreeing: [
            {
              proof: { ...PROOF, revision: '990', hash: 17 },
              hash: 18,
              knownDefects: ['a watch may lose a delete event (etcd-io/etcd#18089)'],
            },
          ],
          notComparable: [{ revision: '905', why: 'compacted' }],
          leftOut: 3,
        },
        output: '/var/lib/etcd',
        program: { path: '/usr/bin/etcdutl', kind: 'etcdutl', version: '3.5.30', minor: 5 },
        notes: ['/var/lib/etcd belongs to user 998, the restored files to user 1000'],
      },
      'head',
      plain,
    );

  expectOneScreen(render());
  await expect(verbosely(render)).toMatchFileSnapshot('golden/restore.txt');
});

test('progress is a bar in a terminal, and lines in a pipe', () => {
  let nowMs = 0;
  const shown = (isTTY: boolean): string => {
    let text = '';
    nowMs = 0;
    const write = (part: string): void => {
      text += part;
    };
    const stream = { isTTY, columns: 100, write };
    const progress = progressOn(stream, { clock: { monotonicMs: () => nowMs } });
    const bytes = (done: number) =>
      progress.step({ step: 'reading', done: done * 1024 ** 2, total: 100 * 1024 ** 2, unit: 'bytes' });
    for (let done = 0; done <= 100; done += 25) {
      bytes(done);
      nowMs += 4000;
    }
    progress.step({ step: 'comparing', done: 0, total: 3, unit: 'hashes' });
    progress.step({ step: 'comparing', done: 3, total: 3, unit: 'hashes' });
    progress.end();
    progress.end();
    return text;
  };
  expect(shown(false)).toBe(
    'reading: 75.0 MiB of 100.0 MiB, 6.3 MiB/s\nreading: 100.0 MiB, 5.0 MiB/s\ncomparing: 3 hashes\n',
  );
  expect(shown(true).split('\r\u001b[K')).toContain(
    'reading [==========>         ]  50 %, 50.0 MiB of 100.0 MiB, 6.3 MiB/s, 8 s left',
  );
  expect(shown(true).endsWith('\r\u001b[K')).toBe(true);
});
