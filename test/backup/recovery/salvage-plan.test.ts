import { expect, it } from 'vitest';
import { describeLog, type MemberFiles, planSalvage } from '../../../src/backup/recovery/salvage-plan.ts';
import { fileNumber } from '../../../src/backup/wal/format.ts';
import { encodeFields } from '../../../src/etcd/protobuf.ts';
import { writeDatabase } from '../bolt/database.ts';
import { filesOf, NEVER, writeLog } from '../wal/sample-logs.ts';

const PUT = encodeFields([[4, 'put']]);
const RECEIVED = `${fileNumber(9)}.snap.db`;

/** @param databases the term and index that each database has applied, such as `2.5` */
async function disk(script: string, databases: Record<string, string>, request = PUT): Promise<MemberFiles> {
  const snap = new Map<string, Buffer>();
  for (const [name, position] of Object.entries(databases)) {
    const part = (at: number): Buffer => Buffer.from(fileNumber(Number(position.split('.')[at])), 'hex');
    const meta: [Buffer, Buffer][] = [
      [Buffer.from('consistent_index'), part(1)],
      [Buffer.from('term'), part(0)],
    ];
    snap.set(
      name,
      (
        await writeDatabase(
          new Map([
            ['key', []],
            ['meta', meta],
          ]),
        )
      ).bytes,
    );
  }
  return { wal: filesOf(writeLog(script, request)), snap: filesOf(snap) };
}

it.each<[string, string, Record<string, string>, [string, number[], number]]>([
  ['a database behind the commit index', 'e1.1 e1.2 e1.3 c1.2', { db: '1.1' }, ['db', [2, 3], 2]],
  ['a database ahead of the commit index', 'e1.1 e1.2 e1.3 c1.1', { db: '1.2' }, ['db', [3], 2]],
  ['a database ahead of the log', 'e1.1 c1.1', { db: '1.4' }, ['db', [], 4]],
  ['entries that were about to be overwritten', 'e1.1 e1.2 e1.3 c1.1', { db: '2.2' }, ['db', [], 2]],
  ['a log that is damaged halfway', 'e1.1 e1.2 e1.4', { db: '1.1' }, ['db', [2], 1]],
  ['a received database', 'e1.1 s2.9 c2.9 e2.10', { db: '1.1', [RECEIVED]: '2.9' }, [RECEIVED, [10], 9]],
  ['a database that Raft never accepted', 'e1.1 e1.2', { db: '1.1', [RECEIVED]: '2.9' }, ['db', [2], 1]],
])('plans the salvage of %s', async (_, script, databases, expected) => {
  const plan = await planSalvage(await disk(script, databases), 99, NEVER);
  expect([plan.databaseName, plan.entries.map(({ index }) => index), plan.committedIndex]).toEqual(expected);
});

it('needs no etcd for requests that change no data', async () => {
  const files = await disk('e1.1 e1.2', { db: '1.1' }, encodeFields([[1301, 'member attributes']]));
  expect(await planSalvage(files, 99, NEVER)).toMatchObject({ entries: [], index: 2 });
});

it.each<[string, Record<string, string>, string]>([
  ['e1.1 s2.9 c2.9', { db: '1.1' }, 'the log no longer has entry 2'],
  ['e1.1', {}, 'database is missing'],
  ['', { db: '0.0' }, 'never received any data'],
])('refuses the log "%s" with the databases %o', async (script, databases, message) => {
  await expect(planSalvage(await disk(script, databases), 99, NEVER)).rejects.toMatchObject({
    code: 'damaged',
    message: expect.stringContaining(message),
  });
});

it('describes a log without a database, and a database without a log', async () => {
  const files = await disk('e1.1 | e2.2 c2.1', { db: '1.1' });
  expect(await describeLog({ ...files, snap: new Map() }, NEVER)).toEqual({
    reading: { last: { term: '2', index: '2' }, damage: null },
    commitIndex: 1n,
    clusterId: 'ffffffffffffffff',
    memberId: 'a',
  });
  const { reading } = await describeLog({ ...files, wal: new Map() }, NEVER);
  expect(reading).toEqual({ last: { term: '1', index: '1' }, damage: 'the write-ahead log is missing' });
  expect(await planSalvage({ ...files, wal: new Map() }, 99, NEVER)).toMatchObject({ entries: [], index: 1 });
});

it('ranks a damaged log by its database if the database is further ahead', async () => {
  const { reading } = await describeLog(await disk('e1.1 e1.2 e1.4', { db: '2.7' }), NEVER);
  expect(reading).toEqual({ last: { term: '2', index: '7' }, damage: expect.any(String) });
});
