import { expect, test } from 'vitest';
import { NodeReaper, RETURN_MS_MAX } from '../../../src/runtime/kubernetes/node-reaper.ts';
import { clock } from '../../wait.ts';
import { createFakeNodes, type FakeNode } from './fake-nodes.ts';

interface Situation extends Partial<FakeNode> {
  /** `null` if the master does not answer. */
  readonly states: readonly string[] | null;
  readonly isAgentActive?: boolean;
  readonly gone?: readonly string[];
  readonly waitMs?: number;
}

async function reap({
  states,
  isAgentActive = false,
  gone = [],
  waitMs = RETURN_MS_MAX,
  ...node
}: Situation) {
  const nodes = createFakeNodes();
  nodes.join('host', { taskId: 'task', isOverdue: true, answer: 'silent', ...node });
  const said: string[] = [];
  let nowMs = 0;
  const reaper = new NodeReaper({
    ...nodes,
    clock: { ...clock, monotonicMs: () => nowMs },
    master: {
      readAgents: () => Promise.resolve(isAgentActive ? [{ host: 'Host', cpus: 1, mem: 1, door: null }] : []),
      readGoneAgents: () => Promise.resolve(gone),
      readTaskStates: () => (states ? Promise.resolve(states) : Promise.reject(new Error('no master'))),
    },
    say: (line) => said.push(line),
  });

  await reaper.step();
  nowMs += waitMs;
  await reaper.step();
  return { left: nodes.names(), said };
}

test.for<[string, Situation]>([
  ['its task was killed', { states: ['TASK_FAILED'], answer: 'refused', isAgentActive: true }],
  ['its agent is marked gone', { states: ['TASK_GONE_BY_OPERATOR'], waitMs: 0 }],
  ['a new master knows only that its agent is gone', { states: [], gone: ['agent of host'], waitMs: 0 }],
  ['its host is back without the task', { states: [], answer: 'refused', isAgentActive: true }],
  [
    'its host is back as a new agent',
    { states: ['TASK_UNREACHABLE'], answer: 'refused', isAgentActive: true },
  ],
])('a Node is deleted if %s', async ([, situation]) => {
  expect(await reap(situation)).toEqual({
    left: [],
    said: ['deleted the Node host, because its task task has ended'],
  });
});

test.for<[string, Situation]>([
  ['Mesos has not noticed', { states: ['TASK_RUNNING'], isAgentActive: true }],
  ['its kubelet is restarting', { states: ['TASK_RUNNING'], answer: 'refused', isAgentActive: true }],
  [
    'its host has only just rebooted',
    { states: ['TASK_GONE'], answer: 'refused', waitMs: RETURN_MS_MAX - 1 },
  ],
  ['its host is unreachable', { states: ['TASK_UNREACHABLE'] }],
  [
    'its agent and its kubelet are down, but pods may run',
    { states: ['TASK_UNREACHABLE'], answer: 'refused' },
  ],
  ['the master has forgotten the task', { states: [], gone: ['an earlier agent'] }],
  ['the master hides the task of a silent host', { states: [], isAgentActive: true }],
  ['a successor’s kubelet answers', { states: ['TASK_FAILED'], answer: 'accepted' }],
  ['a successor sends heartbeats', { states: ['TASK_FAILED'], isOverdue: false }],
  ['it names no task', { states: ['TASK_FAILED'], taskId: null }],
])('a Node stays if %s', async ([, situation]) => {
  expect(await reap(situation)).toEqual({ left: ['host'], said: [] });
});

test('a master that does not answer is reported once', async () => {
  expect(await reap({ states: null })).toEqual({
    left: ['host'],
    said: [expect.stringContaining('no master')],
  });
});
