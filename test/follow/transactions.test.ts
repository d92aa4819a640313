import type { IRequestOp } from 'etcd3';
import { expect, test } from 'vitest';
import { readMoment } from './oracle.ts';
import { startTrial } from './trial.ts';

/* etcd does not notice that a deletion with `--from-key` overlaps a put, so one revision can change a key twice. */

const DELETE_REST: IRequestOp = {
  request_delete_range: { key: Buffer.from('~'), range_end: Buffer.from([0]) },
};

function put(key: string): IRequestOp {
  return { request_put: { key: Buffer.from(key), value: Buffer.from(`new ${key}`) } };
}

/** More than a follower compares. */
const MANY = Array.from({ length: 20 }, (_, at) => put(`~key ${at}`));

const TRANSACTIONS: readonly (readonly IRequestOp[])[] = [
  [DELETE_REST, put('~a')],
  [put('~a'), DELETE_REST],
  [put('~created'), DELETE_REST],
  [put('~a'), ...MANY],
  [put('~created'), DELETE_REST, ...MANY.slice(0, 3)],
  [...MANY, DELETE_REST],
];

test('a key that changes twice in one revision begins no epoch, and is restored exactly', async (context) => {
  const trial = await startTrial(context);
  const { member, archive } = trial;
  await member.client.kv.txn({ success: [put('~a'), put('~b')] });
  const follower = await trial.follow();

  const moments = [];
  for (const success of TRANSACTIONS) {
    await member.client.kv.txn({ success: [...success] });
    const moment = await readMoment(member, []);
    moments.push(moment);
    await follower.awaitArchived(moment.revision);

    await follower.stop();
    follower.start();
    await follower.awaitHealth(200);
  }
  for (const moment of moments) await trial.expectRestores(moment, { to: String(moment.revision) });

  // A full backup ends with these events too.
  await trial.run('backup now', { scheduler: follower.url });
  await trial.expectComplete(follower);
  expect(await trial.run('backup verify', { archive })).toContain('no problems found');
});
