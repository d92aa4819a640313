import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { crc32, deflateRawSync, deflateSync, gzipSync, zstdCompressSync } from 'node:zlib';
import { expect, onTestFinished, test } from 'vitest';
import { compressSnapshot } from '../../../src/backup/format/compact-snapshot.ts';
import { createArchive } from '../../../src/backup/log/archive.ts';
import { changeRetention } from '../../../src/backup/log/stored-retention.ts';
import { sealedStore } from '../../../src/backup/store/sealed-store.ts';
import { unpacked } from '../../../src/backup/store/unpack.ts';
import { describeError, hintOf } from '../../../src/base/errors.ts';
import type { InitialSnapshot } from '../../../src/framework/recovery/recovery-ports.ts';
import { resolveOptions } from '../../../src/protocol/options/option-sources.ts';
import { openDirectoryArchiveStore } from '../../../src/runtime/archive/directory-archive-store.ts';
import { countLaterDeltas } from '../../../src/runtime/archive/foreign-backups.ts';
import { initialSnapshotOf } from '../../../src/runtime/archive/initial-snapshot.ts';
import { createHttpTransport } from '../../../src/runtime/http/http-transport.ts';
import { recordedSnapshot } from '../../backup/fixtures.ts';
import { sampleBackup } from '../../backup/sample-backup.ts';
import { keyOf } from '../../backup/sample-key.ts';
import { never } from '../../backup/sample-log.ts';
import { skipWithout } from '../../needs.ts';
import { clock } from '../../wait.ts';
import { fileWith, listening } from '../surroundings.ts';

const MIB = 2 ** 20;
const SNAPSHOT = recordedSnapshot('3.6.16');
/** A member's db file has no hash, and 16 MiB of room to grow. */
const DB_FILE = Buffer.concat([SNAPSHOT.subarray(0, -32), Buffer.alloc(16 * MIB)]);

function snapshotAt(location: string, ...more: string[]): InitialSnapshot {
  const argv = ['--master=127.0.0.1:5050', '--quota-backend-bytes=16MiB', '--initial-snapshot', location];
  const { options } = resolveOptions({ argv: [...argv, ...more], environment: {}, file: null });
  const transport = createHttpTransport();
  onTestFinished(transport.close);
  return initialSnapshotOf(options, { transport, clock }) ?? expect.unreachable();
}

async function check(location: string, ...more: string[]): Promise<string> {
  return await snapshotAt(location, ...more)
    .check(never)
    .then(
      () => 'usable',
      (error: unknown) => `${describeError(error)} ${hintOf(error, '')}`,
    );
}

/** Returns what a member downloads. */
async function served(snapshot: InitialSnapshot): Promise<Buffer> {
  const source = await snapshot.open(never);
  if (source.kind !== 'file') expect.unreachable();
  const bytes = await buffer(source.read(never));
  expect(source.sizeBytes).toBe(bytes.length);
  return bytes;
}

/** Writes a zip as Go's archive/zip does for K3s and RKE2: the checksum and the sizes follow the content. */
function zipOfGo(content: Buffer, sizeWidth: 4 | 8 = 4): Buffer {
  const packed = deflateRawSync(content);
  const header = Buffer.from(`504b0304140008000800${'00'.repeat(16)}02000000`, 'hex');
  const descriptor = Buffer.alloc(8 + 2 * sizeWidth);
  descriptor.write('504b0708', 'hex');
  descriptor.writeUInt32LE(crc32(content), 4);
  descriptor.writeUInt32LE(packed.length, 8);
  descriptor.writeUInt32LE(content.length, 8 + sizeWidth);
  return Buffer.concat([
    header,
    Buffer.from('db'),
    packed,
    descriptor,
    Buffer.from('PK\x01\x02'.padEnd(70, '\0')),
  ]);
}

test.for<[string, Buffer, Buffer]>([
  ['a snapshot', SNAPSHOT, SNAPSHOT],
  ['gzip', gzipSync(SNAPSHOT), SNAPSHOT],
  [
    'gzip in two pieces',
    Buffer.concat([gzipSync(SNAPSHOT.subarray(0, 99)), gzipSync(SNAPSHOT.subarray(99))]),
    SNAPSHOT,
  ],
  [
    'several zstd frames, as in a full backup',
    await buffer(compressSnapshot(Readable.from([DB_FILE]))),
    DB_FILE,
  ],
  ['the zip of K3s', zipOfGo(SNAPSHOT), SNAPSHOT],
  ['a zip with 64-bit sizes', zipOfGo(SNAPSHOT, 8), SNAPSHOT],
  ['a db file that is larger than the quota only by its spare room', DB_FILE, DB_FILE],
  ['a db file in gzip', gzipSync(DB_FILE), DB_FILE],
])('takes %s, as a file and as a URL', async ([, file, content]) => {
  const { host } = await listening((_, response) => response.end(file));
  for (const location of [await fileWith(file), `http://${host}/snapshot`]) {
    const snapshot = snapshotAt(location);
    await snapshot.check(never);
    expect((await served(snapshot)).equals(content)).toBe(true);
  }
});

test('skips a directory that is compressed like a file', async () => {
  const directory = zipOfGo(Buffer.alloc(0)).subarray(0, -70).fill('/', 31, 32);
  expect(await check(await fileWith(Buffer.concat([directory, zipOfGo(SNAPSHOT)])))).toBe('usable');
});

test('unpacks a zip wherever the download is split', async () => {
  const content = Buffer.from('etcd'.repeat(50_000));
  const zip = zipOfGo(content);
  for (let at = 0; at <= zip.length; at += 1) {
    const parts = ReadableStream.from([zip.subarray(0, at), zip.subarray(at)]);
    expect((await buffer(unpacked(parts))).equals(content), `split at ${at}`).toBe(true);
  }
});

test.for([
  ['zip -r - snapshots >out', 'usable'],
  ['zip -r - snapshots | cat >out', 'usable'],
  ['zip -0 - snapshots/a.db >out', 'usable'],
  ['zip -fz - snapshots/a.db >out', 'usable'],
  ['mkdir __MACOSX && echo a >__MACOSX/._a.db && zip -r - snapshots __MACOSX >out', 'usable'],
  ['zip - snapshots/a.db file | cat >out', 'holds more than one file: "snapshots/a.db", "file"'],
  ['zip -P secret - snapshots/a.db >out', 'is encrypted'],
  ['zip - snapshots >out', 'holds no file'],
  ['tar -czf out snapshots', 'unpack or decrypt it first'],
] as const)('the result of `%s`: %s', async ([command, expected], context) => {
  skipWithout(context, 'zip');
  const cwd = dirname(await fileWith(SNAPSHOT));
  mkdirSync(join(cwd, 'snapshots'));
  writeFileSync(join(cwd, 'snapshots/a.db'), SNAPSHOT);
  execFileSync('sh', ['-c', command], { cwd, stdio: 'pipe' });
  expect(await check(join(cwd, 'out'))).toContain(expected);
});

test.for<[string, Buffer | string]>([
  ['is empty', ''],
  ['unpack or decrypt it first', deflateSync(SNAPSHOT)],
  ['unpack or decrypt it first', 'age-encryption.org/v1\n-> X25519'],
  ['is not an etcd snapshot', '<html>Please log in</html>'],
  ['the zstd file is damaged or truncated', zstdCompressSync(DB_FILE).subarray(0, -4)],
  ['unpack or decrypt it first', gzipSync(gzipSync(SNAPSHOT))],
  ['is truncated: it has 8192 of', SNAPSHOT.subarray(0, 8192)],
  [`is truncated: it has ${SNAPSHOT.length - 1} of`, SNAPSHOT.subarray(0, -1)],
  ['valid checksum', Buffer.from(SNAPSHOT).fill(7, 9000, 9010)],
  ['the gzip file is damaged or truncated', gzipSync(DB_FILE).subarray(0, -4)],
  ['the zip file is damaged or truncated: unexpected end', zipOfGo(DB_FILE).subarray(0, 2000)],
  [
    'the zip file is damaged or truncated: its checksum',
    ((zip) => zip.fill(0, zip.length - 82, zip.length - 78))(zipOfGo(DB_FILE)),
  ],
])('refuses a file with "%s"', async ([cause, content]) => {
  expect(await check(await fileWith(content))).toContain(cause);
});

test('names a file that does not exist', async () => {
  expect(await check(`${await fileWith('')}.gone`)).toContain('no such file');
});

test('tells a download that breaks off from a damaged file', async () => {
  const { host } = await listening((_, response) => {
    response.write(gzipSync(DB_FILE).subarray(0, 2000), () => response.destroy());
  });
  expect(await check(`http://${host}/db.gz`)).toMatch(/^(?!.*damaged).*cannot be used/);
});

test('stops unpacking at the quota', async () => {
  const zeros = gzipSync(Buffer.alloc(64 * MIB));
  const { host } = await listening((_, response) => {
    response.write(gzipSync(SNAPSHOT));
    const more = (): void => void response.write(zeros, (error) => error ?? setImmediate(more));
    more();
  });
  expect(await check(`http://${host}/endless.gz`)).toContain('Raise --quota-backend-bytes');
});

test.for<[string, Buffer]>([
  ['another snapshot', recordedSnapshot('3.5.30')],
  ['one other byte', Buffer.from(SNAPSHOT).fill(7, 9000, 9001)],
  ['half a gzip file', gzipSync(SNAPSHOT).subarray(0, 500)],
])('does not serve %s in place of the file that was checked', async ([, other]) => {
  const file = await fileWith(gzipSync(SNAPSHOT));
  const original = readFileSync(file);
  const snapshot = snapshotAt(file);
  await snapshot.check(never);
  writeFileSync(file, other);
  await expect(served(snapshot)).rejects.toThrow('has changed since the scheduler checked it');
  writeFileSync(file, original);
  expect((await served(snapshot)).equals(SNAPSHOT)).toBe(true);
});

test('follows redirects, and keeps credentials out of messages and away from other servers', async () => {
  const bytes = SNAPSHOT;
  const logins: unknown[] = [];
  const second = await listening(({ headers }, response) => {
    logins.push(headers.authorization);
    response.end(bytes);
  });
  const first = await listening(({ headers }, response) => {
    logins.push(headers.authorization);
    response.writeHead(302, { location: `http://${second.host}/b?sig=secret` }).end();
  });
  const url = `http://ann:secret%40@${first.host}/a?sig=secret`;
  expect(await check(url)).toBe('usable');
  expect(logins).toEqual([`Basic ${btoa('ann:secret@')}`, undefined]);
  second.close();
  expect(await check(url)).toMatch(/^(?!.*secret).*cannot connect/);
});

test('needs the key of an encrypted archive', async () => {
  const keyFile = await fileWith('ab'.repeat(32));
  const directory = `${keyFile}.archive`;
  await sampleBackup(sealedStore(await openDirectoryArchiveStore(directory), keyOf('ab'.repeat(32))));
  expect(await check(directory)).toContain('Set --initial-snapshot-key-file');
  expect(await check(directory, '--initial-snapshot-key-file', keyFile)).toBe('usable');
});

test('the directory of another tool is refused with the name of its snapshot, and later deltas are counted', async () => {
  const directory = dirname(await fileWith(''));
  const full = join(directory, 'Full-00000000-00000200-1700000200.gz');
  const deltas = ['Incr-00000101-00000200-1700000100.gz', 'Incr-00000201-00000300-1700000300.gz'];
  for (const file of [full, ...deltas.map((name) => join(directory, name))])
    writeFileSync(file, gzipSync(SNAPSHOT));

  expect(await check(directory)).toContain(`such as ${full}`);
  expect([await check(full), await countLaterDeltas(full)]).toEqual(['usable', 1]);
});

test('refuses a follower’s archive with an end pin, and says how to make a file', async () => {
  const location = join(dirname(await fileWith('')), 'archive');
  const store = await openDirectoryArchiveStore(location);
  const archive = await createArchive(store, { archiveId: 'a1', owner: 'follower-a1', atMs: 1 }, never);
  const pins = [{ name: 'end-of-epoch-1', epoch: 1, full: '001767237420000-00000002', atMs: 1 }];
  await changeRetention(archive, () => ({ pins }), never);

  expect(await check(location)).toMatch(/was found emptied.*--snapshot-file.*--to pin:end-of-epoch-1/);
});
