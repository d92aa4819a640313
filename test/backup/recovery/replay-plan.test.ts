import { expect, it } from 'vitest';
import { batchesOf, planReplay } from '../../../src/backup/recovery/replay-plan.ts';
import type { SalvagePlan } from '../../../src/backup/recovery/salvage-plan.ts';
import { fileNumber } from '../../../src/backup/wal/format.ts';
import { encodeFields } from '../../../src/etcd/protobuf.ts';
import { writeDatabase } from '../bolt/database.ts';
import { filesOf, NEVER, writeLog } from '../wal/sample-logs.ts';

const MEMBER: readonly [Buffer, Buffer] = [Buffer.from('a'), Buffer.from('{}')];

/** Plans a replay on a backup that has applied entry 1. */
async function planFor(script: string, members = [MEMBER]): Promise<SalvagePlan> {
  const index: readonly [Buffer, Buffer] = [
    Buffer.from('consistent_index'),
    Buffer.from(fileNumber(1), 'hex'),
  ];
  const backup = await writeDatabase(
    new Map([
      ['key', []],
      ['members', members],
      ['meta', [index]],
    ]),
  );
  return await planReplay(filesOf(writeLog(script, encodeFields([[4, 'put']]))), backup, Infinity, NEVER);
}

it('applies the entries after the backup, and the uncommitted ones apart', async () => {
  const batches = batchesOf(await planFor('e1.1 e1.2 | e1.3 c1.3 e1.4 e1.5'));

  expect(batches.map(({ entries }) => entries.map(({ index }) => index))).toEqual([
    [2, 3],
    [4, 5],
  ]);
});

it.each([
  ['begins after the backup', 'e1.1 s2.9 c2.9 e2.10', 'no longer has entry 2'],
  ['is damaged before its last segment', 'e1.1 e1.2 e1.4 | e1.5', 'entry 4 follows entry 2'],
  ['is too long', 'e1.1 s2.300000 c2.300000', 'more than 200000 entries'],
])('refuses a log that %s', async (_, script, message) => {
  await expect(planFor(script)).rejects.toMatchObject({
    code: 'damaged',
    message: expect.stringContaining(message),
  });
});

it('refuses a backup that a recovery has built', async () => {
  await expect(planFor('e1.1 e1.2', [])).rejects.toThrow('not the snapshot of a member');
});
