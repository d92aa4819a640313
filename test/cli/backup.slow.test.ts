import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { takeFull } from '../../src/backup/log/full.ts';
import { sealedStore } from '../../src/backup/store/sealed-store.ts';
import { openDirectoryArchiveStore } from '../../src/runtime/archive/directory-archive-store.ts';
import { createFakeMember } from '../backup/fake-member.ts';
import { keyOf } from '../backup/sample-key.ts';
import { never, sampleArchive, sampleRevisions, sampleWriter } from '../backup/sample-log.ts';
import { clock } from '../wait.ts';
import { runCli } from './run-cli.ts';

describe('backup', () => {
  let directory = '';
  let full = '';
  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-archive-'));
    const place = await sampleArchive(await openDirectoryArchiveStore(directory));
    const member = createFakeMember();
    member.write(10);
    const log = await sampleWriter(place, 3, { segmentBytesMax: 2000 });
    await log.writeGap({ reason: 'begin', from: '1', to: '11' });
    await log.write({ atMs: 5, leases: [], revisions: sampleRevisions(12n, 40n) });
    await log.write({ atMs: 6, leases: [], revisions: sampleRevisions(41n, 60n) });
    await log.writeGap({ reason: 'compacted', from: '61', to: '70' });
    await log.write({ atMs: 7, leases: [], revisions: sampleRevisions(71n, 75n) });
    await log.close();
    const client = member.connect('http://m0');
    const taken = await takeFull({ ...place, generation: 3, client, clock, reason: 'there is none' }, never);
    full = taken.name;
  });
  afterAll(async () => await rm(directory, { recursive: true }));

  test('list shows the content of an archive, without a scheduler', async () => {
    const { code, stdout } = await runCli(['backup', 'list', '--archive', directory]);
    expect(stdout).toContain(`archive a1 of etcd in ${directory}`);
    expect(stdout).toContain('epoch 1: cluster abc');
    expect(stdout).toContain(`full backup ${full}  revision 11`);
    expect(stdout).toContain('log: revisions 71 to 75');
    expect(stdout).toMatch(/can be restored: revision 11 \(.*\) to 60 \(1970-01-01T00:00:00\.006Z\)\n$/);
    expect(code).toBe(0);
    const json = await runCli(['backup', 'list', '--json'], { ETCD_MESOS_ARCHIVE: directory });
    expect(JSON.parse(json.stdout)).toMatchObject({
      archiveId: 'a1',
      epochs: [
        {
          document: { epoch: 1 },
          fulls: [{ name: full }],
          log: { base: '70', lastRevision: '75', rest: null },
        },
      ],
    });
  });

  test('prune shows what it can delete, and deletes it with --yes', async () => {
    const root = await mkdtemp(join(tmpdir(), 'etcd-mesos-archive-'));
    try {
      const keyFile = join(root, 'key');
      await writeFile(keyFile, `${'5e'.repeat(32)}\n`);
      const store = sealedStore(await openDirectoryArchiveStore(join(root, 'a')), keyOf('5e'.repeat(32)));
      const place = await sampleArchive(store);
      const member = createFakeMember();
      const names: string[] = [];
      for (const wallMs of [1000, 2000, 3000]) {
        member.write(10);
        const client = member.connect('http://m0');
        const then = { ...clock, wallMs: () => wallMs };
        const taken = { ...place, generation: 1, client, clock: then, reason: 'a test' };
        names.push((await takeFull(taken, never)).name);
      }
      const prune = ['backup', 'prune', '--archive', join(root, 'a'), '--keep-fulls', '2', '--keep', '1h'];
      const unknown = await runCli(prune);
      expect(unknown).toMatchObject({
        code: 1,
        stderr: expect.stringMatching(/encrypted with key [0-9a-f]{16}/),
      });
      const shown = await runCli([...prune, '--key-file', keyFile]);
      expect(shown).toMatchObject({
        code: 0,
        stdout: expect.stringContaining(`full backup ${names[0]} of epoch 1`),
      });
      expect(shown.stdout).toMatch(
        /1 full backup \(.*\) to delete; keeping 2 full backups and all revisions from the last 1h\nnothing was deleted; use --yes to delete\n$/,
      );
      const done = await runCli([...prune, '--key-file', keyFile, '--yes']);
      expect(done.stdout).toContain('2 objects deleted');
      const left = await runCli([...prune, '--key-file', keyFile, '--json']);
      expect(JSON.parse(left.stdout)).toMatchObject({ fulls: [], fullsKept: 2, removedObjects: 0 });
      expect(await readdir(join(root, 'a/epochs/00000001/fulls'))).toEqual(names.slice(1));
    } finally {
      await rm(root, { recursive: true });
    }
  });

  test('show prints the details of a full backup, and rejects an unknown name', async () => {
    const { code, stdout } = await runCli(['backup', 'show', full, '--archive', directory]);
    expect([code, stdout]).toEqual([
      0,
      expect.stringMatching(/revision {3}11\n(.*\n)*reason {5}there is none\n/),
    ]);
    const other = await runCli(['backup', 'show', 'other', '--archive', directory]);
    expect([other.code, other.stderr]).toEqual([1, expect.stringContaining('no full backup "other"')]);
  });

  test('verify reports that the newest revision cannot be restored', async () => {
    const { code, stdout, stderr } = await runCli(['backup', 'verify', '--archive', directory]);
    expect(stdout).toContain('epoch 1: 54 revisions');
    expect(stdout).toContain(
      'the log begins after revision 11\n  missing from the log: revisions 61 to 70 (compacted)',
    );
    expect(stdout).toContain(
      `full backup ${full} and the log cover revisions 11 to 60; verified against checksums only (no hash from etcd covers this data)`,
    );
    expect(stdout).toContain('the newest revision: revision 75 of epoch 1 cannot be restored');
    expect(stdout).toContain('1 problem found');
    expect(stderr).toContain('reading the log of epoch 1: 54 revisions\n');
    expect(stderr).toContain('test restore of revision 60: adding archived revisions: ');
    expect(code).toBe(1);
  });

  test('verify --no-restore detects a corrupted byte without restoring', async () => {
    const verify = ['backup', 'verify', '--no-restore', '--archive', directory];
    const sound = await runCli([...verify, '--json']);
    expect(JSON.parse(sound.stdout)).toMatchObject({
      problems: [],
      start: null,
      epochs: [{ restorable: [{ full, fromRevision: '11', toRevision: '60', proofs: null }] }],
    });
    expect([sound.code, sound.stderr]).toEqual([0, '']);
    const data = join(directory, 'epochs', '00000001', 'fulls', full, 'data');
    const log = join(directory, 'epochs', '00000001', 'log', '000000000');
    const [segment = ''] = (await readdir(log)).slice(2);
    for (const [file, message] of [
      [data, 'data is damaged after byte 0'],
      [join(log, segment), 'frame hash mismatch'],
    ] as const) {
      const bytes = await readFile(file);
      const altered = Buffer.from(bytes);
      altered[bytes.byteLength - 200] = (altered[bytes.byteLength - 200] ?? 0) ^ 4;
      await writeFile(file, altered);
      const { code, stdout } = await runCli(verify);
      expect(stdout).toContain(message);
      expect(stdout).toContain('1 problem found');
      expect(code).toBe(1);
      await writeFile(file, bytes);
    }
  });

  test('verify reports a missing work directory and a missing etcd', async () => {
    const verify = ['backup', 'verify', '--archive', directory];
    const nowhere = await runCli([...verify, '--work-dir', join(directory, 'nowhere')]);
    expect([nowhere.code, nowhere.stderr]).toEqual([2, expect.stringContaining('cannot write to')]);
    const lacking = await runCli([...verify, '--no-restore', '--start', '--etcd', '/nowhere/etcd']);
    // This check runs first, because reading the archive can take hours.
    expect([lacking.code, lacking.stderr]).toEqual([
      7,
      expect.stringMatching(
        /^etcd-mesos: etcd is missing: \/nowhere\/etcd does not exist .*\n.*with --etcd\.\n$/,
      ),
    ]);
  });

  test.for([
    ['/does/not/exist', 'etcd-mesos: /does/not/exist does not exist\n  Use the directory'],
    [process.execPath, 'is not a directory'],
    [tmpdir(), 'holds no archive'],
  ] as const)('%s is rejected', async ([place, message]) => {
    const { code, stderr } = await runCli(['backup', 'list', '--archive', place]);
    expect(stderr).toContain(message);
    expect(stderr).toContain(place);
    expect(code).toBe(1);
  });
});
