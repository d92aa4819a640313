import { describe, expect, it } from 'vitest';
import {
  createUpdateQueue,
  UPDATE_RETRY_MAX_MS,
  UPDATES_MAX,
} from '../../../src/local/agent/update-queue.ts';
import type { TaskState, TaskStatus } from '../../../src/mesos/wire.ts';

const status = (uuid: string, state: TaskState = 'TASK_RUNNING'): TaskStatus => ({
  task_id: { value: 't' },
  state,
  uuid,
});

describe('updates of a task', () => {
  it('are sent one at a time, each after the previous update is acknowledged', () => {
    const queue = createUpdateQueue([]);
    queue.add(status('a'));
    queue.add(status('b'));
    expect(queue.takeDue(0)?.uuid).toBe('a');
    expect(queue.takeDue(1)).toBeNull();
    expect(queue.acknowledge('b')).toBeNull();
    expect(queue.acknowledge('a')?.uuid).toBe('a');
    expect(queue.takeDue(2)?.uuid).toBe('b');
    expect(queue.acknowledge('b')?.uuid).toBe('b');
    expect(queue.dueMs()).toBeNull();
  });

  it('are resent with exponential backoff from 10 s to 10 min', () => {
    const queue = createUpdateQueue([status('a'), status('b')]);
    const gaps: number[] = [];
    queue.takeDue(0);
    for (let nowMs = 0; gaps.length < 9; ) {
      const dueMs = queue.dueMs() ?? 0;
      gaps.push((dueMs - nowMs) / 1000);
      expect(queue.takeDue(dueMs - 1)).toBeNull();
      expect(queue.takeDue(dueMs)?.uuid).toBe('a');
      nowMs = dueMs;
    }
    expect(gaps).toEqual([10, 20, 40, 80, 160, 320, 600, 600, 600]);
    expect(gaps.at(-1)).toBe(UPDATE_RETRY_MAX_MS / 1000);
    queue.acknowledge('a');
    expect(queue.takeDue(5_000_000)?.uuid).toBe('b');
    expect(queue.dueMs()).toBe(5_010_000);
  });

  it('are resent immediately after a failover', () => {
    const queue = createUpdateQueue([status('a')]);
    queue.takeDue(0);
    expect(queue.takeDue(5)).toBeNull();
    queue.resend();
    expect(queue.takeDue(5)?.uuid).toBe('a');
  });

  it('replace the previous update with the same state when the queue is full', () => {
    const queue = createUpdateQueue([status('first', 'TASK_STARTING')]);
    for (let index = 0; index < UPDATES_MAX + 500; index += 1) queue.add(status(`health-${index}`));
    queue.add(status('end', 'TASK_FAILED'));
    const uuids = queue.pending().map(({ uuid }) => uuid);
    expect(uuids).toHaveLength(UPDATES_MAX + 1);
    expect(uuids.slice(-2)).toEqual([`health-${UPDATES_MAX + 499}`, 'end']);
    expect(uuids[0]).toBe('first');
  });
});
