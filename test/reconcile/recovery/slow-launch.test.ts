import { describe, expect, test } from 'vitest';
import type { Observation } from '../../../src/reconcile/observation.ts';
import { RecoveryWorld } from './recovery-world.ts';

/** A world in which each new task downloads for `downloadMs`. Its supervisor cannot respond until then. */
class SlowWorld extends RecoveryWorld {
  downloadMs = 0;
  /** What Mesos reports during the download. A task that unpacks its tarball is already running. */
  state = 'TASK_STAGING';
  readonly #sinceMs = this.nowMs;

  override observe(elapsedMs: number): Observation {
    const seen = super.observe(elapsedMs);
    if (!(this.downloadMs > 0)) return seen;
    const [members, tasks] = [new Map(seen.members), new Map(seen.mesos.tasks)];
    for (const { id, task, agentId, launchedAtMs } of this.record.seats) {
      const failingMs = this.nowMs - launchedAtMs;
      if (launchedAtMs <= this.#sinceMs || failingMs >= this.downloadMs || tasks.get(task)?.kind !== 'alive')
        continue;
      members.set(id, { status: null, ageMs: Number.POSITIVE_INFINITY, failingMs, notServingMs: 0 });
      const state = failingMs < this.downloadMs - 3_000 ? this.state : 'TASK_RUNNING';
      tasks.set(task, { kind: 'alive', state, agentId, healthy: null });
    }
    return { ...seen, members, mesos: { ...seen.mesos, tasks } };
  }
}

const kills = ({ story }: RecoveryWorld): string[] => story.filter((line) => line.startsWith('kill'));

function afterLoss(downloadMs: number, state: string): SlowWorld {
  const world = Object.assign(new SlowWorld({ maxLossMs: 3_600_000 }), { downloadMs, state });
  world.end('etcd-0', 'ended');
  world.loseAgents('etcd-1', 'etcd-2');
  return world;
}

describe.for(['TASK_STAGING', 'TASK_RUNNING'])('a launch that stays in %s', (state) => {
  test('is neither killed nor called silent within --launch-timeout, even by the next scheduler', () => {
    const world = afterLoss(280_000, state);
    world.run(100_000);
    world.restartScheduler(1_000);
    world.run(170_000);
    expect(world.last?.outlook?.members[0]).toMatchObject({ slot: 'etcd-0', fate: 'ended' });
    expect(world.last?.blocked.map(({ code }) => code)).not.toContain('supervisor-silent');
    world.until(() => world.record.epoch.number === 2, 120, 1_000);
    expect(kills(world)).toEqual([]);
    expect(world.report?.result?.sourceSeat).toBe('seat-1');
  });

  test('does not cancel a recovery that has begun', () => {
    const world = Object.assign(new SlowWorld({ maxLossMs: 3_600_000 }), { downloadMs: 200_000, state });
    world.loseAgents('etcd-1', 'etcd-2');
    world.until(() => world.record.recovery !== null);
    world.restartSupervisor('etcd-0');
    world.until(() => world.record.epoch.number === 2, 300, 1_000);
    expect(kills(world)).toEqual([]);
    expect(world.record.recoveries).toHaveLength(1);
  });
});

test('a launch that exceeds --launch-timeout is killed', () => {
  const world = afterLoss(Number.POSITIVE_INFINITY, 'TASK_RUNNING');
  world.run(world.spec.launchTimeoutMs + 5_000);
  expect(kills(world).filter((line) => line.includes('etcd-0'))).toHaveLength(1);
});
