import { expect, onTestFinished, test } from 'vitest';
import { listenForSchedulers } from '../../../src/member/http-server.ts';
import { checkOrder, receiptOf } from '../../../src/member/order-check.ts';
import type { Supervisor } from '../../../src/member/supervisor.ts';
import type { Seat } from '../../../src/protocol/record/seat.ts';
import { serializeRecord } from '../../../src/protocol/record/stored-record.ts';
import {
  createOrderKey,
  fingerprintOf,
  type OrderKey,
  openOrder,
  parsePublicOrderKey,
} from '../../../src/protocol/signature.ts';
import { createSystemClock } from '../../../src/runtime/machine/clock.ts';
import { assertOwnKey, assertOwnState } from '../../../src/runtime/scheduler/identity.ts';
import { createOwnerNote } from '../../../src/runtime/state/state-owner.ts';
import { status } from '../../framework/fake-master.ts';
import { record, seat } from '../../framework/fixtures.ts';
import { silentLogger } from '../../silent-logger.ts';
import { createMemoryStore } from '../../sim/memory-store.ts';
import { freePorts } from '../../wait.ts';

/* The members here have no TLS. test/start/contract.test.ts has closed ones. */

const OURS = createOrderKey().key;
const THEIRS = createOrderKey().key;

interface Member {
  /** `null` if it is down. */
  readonly key: OrderKey | null;
  /** The task that listens at the seat's port, if that is not the seat's own. */
  readonly task?: string;
}

async function startMember({ key, task }: Member, index: number): Promise<Seat> {
  const [port = 0] = await freePorts(1);
  const name = `etcd-${index}`;
  const own = seat({
    id: name,
    slot: name,
    host: '127.0.0.1',
    ports: { peer: 1, client: 2, supervisor: port },
  });
  if (key === null) return own;

  const state = {
    cluster: record().cluster,
    task: task ?? own.task,
    fence: null,
    counter: 0,
    remembered: new Map(),
  };
  const supervisor: Supervisor = {
    dataFile: async () => expect.unreachable(),
    run: async () => {},
    ready: Promise.resolve(),
    status: () => status({ task: state.task }),
    waitStatus: async () => expect.unreachable(),
    async order(signed) {
      const opened = openOrder(signed, parsePublicOrderKey(key.publicKey));
      if ('problem' in opened) return receiptOf('', 'refused', opened.problem, opened.message);
      const check = checkOrder(state, opened.order);
      expect.soft(check.kind, 'a member must not act on the question').toBe('answer');
      return check.kind === 'answer' ? check.receipt : expect.unreachable();
    },
  };
  const server = await listenForSchedulers({ supervisor, hosts: ['127.0.0.1'], port, log: silentLogger });
  onTestFinished(async () => await server.close());
  return own;
}

/** @param ranWith the keys of the schedulers that have run with this state, oldest first */
async function check(
  members: readonly Member[],
  ranWith: readonly OrderKey[] = [],
  cluster = record().cluster,
): Promise<void> {
  const seats: Seat[] = [];
  for (const [index, member] of members.entries()) seats.push(await startMember(member, index));

  const store = createMemoryStore();
  await store.save(serializeRecord(record({ seats })), null);
  for (const key of ranWith)
    await createOwnerNote(store, fingerprintOf(key), silentLogger)(record({ cluster }));

  await assertOwnState(OURS, store, createSystemClock(), new AbortController().signal);
}

test('a scheduler does not act on a record whose members have another order key', async () => {
  await expect(check([{ key: null }, { key: THEIRS }])).rejects.toMatchObject({
    code: 'other-cluster',
    message: expect.stringContaining('etcd-1 on agent-1 rejected'),
  });
});

test.for<[string, readonly Member[]]>([
  ['one member has its key', [{ key: THEIRS }, { key: OURS }]],
  ['all members are down', [{ key: null }, { key: null }]],
  ['another cluster’s member has taken the port', [{ key: THEIRS, task: 'etcd-0__other' }]],
])('it acts if %s', async ([, members]) => {
  await expect(check(members)).resolves.toBeUndefined();
});

test('while every member is down, the state itself tells whose it is', async () => {
  const down = [{ key: null }];
  await expect(check(down, [THEIRS])).rejects.toMatchObject({ code: 'other-cluster' });
  await expect(check(down, [THEIRS, OURS])).resolves.toBeUndefined();
  await expect(check(down, [THEIRS], 'an-earlier-cluster')).resolves.toBeUndefined();
});

test('a member that has the key outweighs the state, which an earlier release does not update', async () => {
  await expect(check([{ key: OURS }], [THEIRS])).resolves.toBeUndefined();
});

test('a standby does not take over with a key that has replaced its own', () => {
  expect(() => assertOwnKey(THEIRS, OURS, 'order-key.pem')).toThrow('another order key');
  expect([assertOwnKey(OURS, OURS, 'file'), assertOwnKey(THEIRS, null, 'file')]).toEqual([OURS, THEIRS]);
});
