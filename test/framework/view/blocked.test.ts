import { expect, test } from 'vitest';
import { agentOffersOf } from '../../../src/framework/placement/agent-offers.ts';
import { withCapacity } from '../../../src/framework/placement/unplaced-slots.ts';
import { type BlockedInput, explainBlocked } from '../../../src/framework/view/blocked.ts';
import type { Seat } from '../../../src/protocol/record/seat.ts';
import { CONFIG, offer, ROLE, record, seat } from '../fixtures.ts';

const uri = 'https://user:secret@files.example/etcd.tgz?signature=secret';
const config = { ...CONFIG, artifact: { kind: 'uri', uri, sha256: 'a'.repeat(64) } } as const;
const failed = (reason: string): Seat =>
  seat({ taskEnd: { state: 'TASK_FAILED', reason, message: 'Failed' } as Seat['taskEnd'] });
const DOWNLOAD =
  /agent-1 must be able to download https:\/\/files\.example\/etcd\.tgz: .*stderr of the task etcd-0__one\. .*--no-switch_user/;

function explain(seats: readonly Seat[], blocked: readonly object[], abandoned?: Seat, more: object = {}) {
  const wants = abandoned ? [{ kind: 'seat', slot: 'etcd-0' }] : [];
  const failure = {
    seat: abandoned,
    ports: new Set(),
    pauseMs: 9_000,
    reason: 'the task terminated 3 times',
  };
  const input = {
    decision: { wants, blocked, actions: [] },
    match: { unmatched: wants, record: record({ seats: [...seats] }) },
    capacity: withCapacity(new Map(), agentOffersOf([offer()], ROLE)),
    failures: new Map(abandoned ? [['S1', failure]] : []),
    quotas: { kind: 'shown', roles: [] },
    problems: new Map(),
    foreign: [],
    seen: { mesos: { tasks: new Map(), agentsGone: new Set() } },
    ...more,
  };
  return explainBlocked(input as unknown as BlockedInput, config, []);
}

test('a failed download is not called a lack of resources, and its address is named without secrets', () => {
  expect(explain([], [], failed('REASON_CONTAINER_LAUNCH_FAILED'))).toEqual([
    { code: 'launches-fail', slot: 'etcd-0', message: expect.stringMatching(DOWNLOAD) },
  ]);
  const backsOff = { code: 'launch-backs-off', slot: 'etcd-0', message: 'the task terminated' };
  expect(explain([failed('REASON_CONTAINER_LAUNCH_FAILED')], [backsOff])[0]?.message).toMatch(DOWNLOAD);
});

test('a missing user is not called a failed download', () => {
  const end = {
    state: 'TASK_FAILED',
    reason: 'REASON_CONTAINER_LAUNCH_FAILED',
    message: "No such user 'onw'",
  };

  expect(explain([], [], seat({ taskEnd: end as Seat['taskEnd'] }))[0]?.message).toMatch(
    /in 9 s\. Create that user on the agent, or correct the option user$/,
  );
});

test('another failure does not blame the download', () => {
  expect(explain([], [], failed('REASON_COMMAND_EXECUTOR_FAILED'))[0]?.message).toBe(
    'the task terminated 3 times; that agent is tried again in 9 s',
  );
});

test('a host that is off, unreachable or gone is not said to have room', () => {
  const wants = [{ kind: 'seat', slot: 'etcd-0' }];
  const old = seat();
  const reasonWith = (changes: object, mesos: object = {}) =>
    explain([], [], undefined, {
      decision: { wants, blocked: [], actions: [] },
      match: { unmatched: wants, record: { ...record(), oldDisks: [{ seat: old }], ...changes } },
      seen: { mesos: { tasks: new Map(), agentsGone: new Set(), ...mesos } },
    })[0];
  const down = { code: 'no-free-host', message: 'no known host is free: agent-1 cannot be reached' };

  expect(reasonWith({})?.message).toContain('may have room (agent-1)');
  expect(reasonWith({ outage: { vouched: [{ task: old.task }] } })).toMatchObject(down);
  expect(reasonWith({ outage: { vouched: [], stopped: { [old.id]: { kind: 'off' } } } })).toMatchObject(down);
  expect(reasonWith({}, { tasks: new Map([[old.task, { kind: 'unreachable' }]]) })).toMatchObject(down);
  expect(reasonWith({}, { agentsGone: new Set([old.agentId]) })).toMatchObject(down);
});
