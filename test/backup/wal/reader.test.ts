import { describe, expect, it } from 'vitest';
import { segmentName } from '../../../src/backup/wal/format.ts';
import { readEntryData, type Wal } from '../../../src/backup/wal/reader.ts';
import { frameOffsets, RECORDED_LOGS, read, recordedLog, recordedStatus, writeLog } from './sample-logs.ts';

const FIRST = segmentName(0, 0);
const lastOf = ({ log }: Wal): string => `${log.last?.term}.${log.last?.index}`;
const entriesOf = ({ entries }: Wal): string =>
  entries.map(({ term, index }) => `${term}.${index}`).join(' ');

it.each(RECORDED_LOGS)('reads a log that etcd %s wrote', async (version) => {
  const { owner, log, entries, damage } = await read(recordedLog(version));
  expect(damage).toBeNull();
  expect({
    clusterId: owner?.clusterId.toString(16),
    memberId: owner?.memberId.toString(16),
    raftTerm: String(log.last?.term),
    raftIndex: String(log.last?.index),
  }).toEqual(recordedStatus(version));
  expect(entries).toHaveLength(log.commitIndex);
  const text = Buffer.concat(await Promise.all(entries.map(readEntryData))).toString('latin1');
  expect(text.match(/key-\d/g)).toEqual(['key-1', 'key-2', 'key-3', 'key-4']);
});

it.each([
  ['a later term overwrites entries', 'e1.1 e1.2 e1.3 e2.2', '2.2', '1.1 2.2'],
  ['entries are overwritten from a later segment', 'e1.1 e1.2 e1.3 | e2.2 e2.3', '2.3', '1.1 2.2 2.3'],
  ["the member's own snapshot changes nothing", 'e1.1 e1.2 c1.1 s1.1', '1.2', '1.1 1.2'],
  ["a leader's snapshot is the end of the log", 'e1.1 s2.9 c2.9', '2.9', ''],
  ["entries follow a leader's snapshot", 'e1.1 s2.9 e2.10', '2.10', '2.10'],
  ["a leader's snapshot replaces a longer log", 'e1.1 e1.2 e1.3 s2.2 c2.2', '2.2', ''],
  ['a snapshot that was never committed is ignored', 'e1.1 s2.9', '1.1', '1.1'],
  ['entries catch up with an ignored snapshot', 'e1.1 s2.3 e2.2 e2.3 e2.4 c2.4', '2.4', '1.1 2.2 2.3 2.4'],
])('%s', async (_, script, last, entries) => {
  const wal = await read(writeLog(script));
  expect([lastOf(wal), entriesOf(wal), wal.damage]).toEqual([last, entries, null]);
});

it.each([
  ['e1.1 e1.3', 'entry 3 follows entry 1'],
  ['e1.1 c1.2', 'entry 2 was committed'],
])('reports the gap in "%s"', async (script, damage) => {
  expect((await read(writeLog(script))).damage).toContain(damage);
});

describe('segments', () => {
  const script = 'e1.1 e1.2 | e1.3 e1.4 | c1.4 s1.2';

  it('ignores old segments that are damaged or purged', async () => {
    const log = writeLog(script).set(FIRST, Buffer.alloc(100, 1));
    const wal = await read(log, 3);
    expect([entriesOf(wal), wal.damage]).toEqual(['1.4', null]);
    log.delete(FIRST);
    expect(entriesOf(await read(log))).toBe('1.3 1.4');
  });

  it('looks further back if the last segment has no entry', async () => {
    expect(lastOf(await read(writeLog(script), 99))).toBe('1.4');
  });

  it('stops at a segment that is missing or comes from another log', async () => {
    const [log, name] = [writeLog(script), segmentName(1, 3)];
    log.set(name, writeLog(script, Buffer.from('other')).get(name) ?? Buffer.of());
    expect((await read(log)).damage).toBe(`${name} is damaged at byte 0: a checksum does not match`);
    log.delete(name);
    const wal = await read(log);
    expect([lastOf(wal), wal.damage]).toEqual([
      '1.2',
      `the log segment before ${segmentName(2, 5)} is missing`,
    ]);
  });

  it.each([700_001, 1_500_000])('reads entries of %d bytes across its buffer', async (size) => {
    const data = Buffer.alloc(size, 'abc');
    const { entries } = await read(writeLog('e1.1 e1.2 e1.3', data));
    expect((await Promise.all(entries.map(readEntryData))).map((each) => each.equals(data))).toEqual([
      true,
      true,
      true,
    ]);
  });
});

describe('the end of a log', () => {
  const written = writeLog('e1.1 e1.2 e1.3', Buffer.alloc(2000, 1)).get(FIRST) ?? Buffer.of();
  const second = frameOffsets(written).at(-3) ?? 0;

  it.each<[string, (bytes: Buffer) => Buffer, string, boolean]>([
    ['a write that stops at a sector', (bytes) => bytes.fill(0, 5120), '1.2', false],
    ['a last record with an unwritten sector', (bytes) => bytes.fill(0, 4608, 5120), '1.2', false],
    ['a file that ends within a record', (bytes) => bytes.subarray(0, 5000), '1.2', false],
    ['a changed byte in the last record', (bytes) => bytes.fill(2, 5000, 5001), '1.2', true],
    ['a zeroed sector before intact records', (bytes) => bytes.fill(0, 2560, 3072), '1.1', true],
    ['a zeroed header before intact records', (bytes) => bytes.fill(0, second, second + 8), '1.1', true],
    ['a length that covers later records', (bytes) => bytes.fill(1, second + 2, second + 3), '1.1', true],
  ])('classifies %s', async (_, alter, last, isDamage) => {
    const wal = await read(new Map([[FIRST, alter(Buffer.concat([written], 100_000))]]));
    expect([lastOf(wal), wal.damage !== null]).toEqual([last, isDamage]);
  });
});
