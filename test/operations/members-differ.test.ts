import { afterEach, beforeEach, expect, test } from 'vitest';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { endpointAt } from '../member-access.ts';
import { skipWithout } from '../needs.ts';
import { ask } from '../tls/requests.ts';
import { until } from '../wait.ts';
import { releaseOf } from './releases.ts';
import { type OperationsTrial, seatOf, startTrial } from './trial.ts';

/* A single transaction can make the members' data diverge without etcd noticing (etcd-io/etcd#18667). */

/** Allows for two data comparisons on a busy machine. Each comparison starts after a one-minute delay. */
const FOUND_MS_MAX = 300_000;

let openTrial: OperationsTrial | undefined;

beforeEach((context) => skipWithout(context, 'etcd', 'setpriv'));
afterEach(async ({ task }) => {
  await openTrial?.end(task.result?.state === 'fail');
  openTrial = undefined;
});

const base64 = (text: string): string => Buffer.from(text).toString('base64');

/** Calls etcd's JSON gateway at one member. */
async function call(seat: Seat, path: string, body: unknown): Promise<string> {
  const identity = endpointAt(clientUrlOf(seat)).identity?.() ?? {};
  return (await ask(seat.ports.client, identity, `/v3/kv/${path}`, body)).text;
}

test('a member whose data differs from the others is reported until it is replaced', async (context) => {
  // etcd 3.7 no longer has the defect.
  const schedulerArgs = ['--etcd-binary', releaseOf(context, 4).path];
  const trial = await startTrial('members-differ', { agents: 4, schedulerArgs });
  openTrial = trial;
  const member = seatOf(trial.initial, 'etcd-0');
  const put = { key: base64('a'), value: base64('1') };
  await call(member, 'put', put);
  await call(member, 'put', put);
  const { header } = JSON.parse(await call(member, 'put', put)) as { header: { revision: string } };
  await call(member, 'compaction', { revision: header.revision });
  const answer = await call(member, 'txn', {
    success: [
      { requestPut: { key: base64('b'), value: base64('written by some') } },
      { requestRange: { key: base64('a'), revision: '2' } },
    ],
  });
  expect(answer).toContain('compacted');

  const warningOf = async (): Promise<string | undefined> =>
    (await trial.scheduler().view()).warnings.find(({ code }) => code === 'members-differ')?.message;
  const warning = await until('the difference to be found', FOUND_MS_MAX, warningOf);
  expect(warning).toMatch(/^etcd-0 differs from the others at revision \d+/);
  expect(await trial.command('status')).toContain('members-differ');

  // A new member copies the leader's data, so etcd-0 must not be the leader. The exit code is ignored because etcd-1
  // may already be the leader.
  await trial.cli('leader', 'move', '--to', 'etcd-1');
  await trial.command('pod', 'replace', 'etcd-0');
  await until('the warning to clear', FOUND_MS_MAX, async () => (await warningOf()) === undefined);
  expect((await trial.scheduler().view()).comparison?.differing).toEqual([]);
  await trial.expectNoLostWrites();
});
