import { describe, expect, test } from 'vitest';
import { RecoveryWorld } from './recovery-world.ts';

const SLOTS = ['etcd-0', 'etcd-1', 'etcd-2'];
/** A disk fails while the file is written, or alters the finished file. */
const JOBS = ['build', 'write-draft'];

const buildersIn = ({ story }: RecoveryWorld): readonly string[] =>
  story.filter((line) => line.startsWith('build '));
const naming = (slot: string): RegExp =>
  new RegExp(`disk has failed.*${slot} on .*the work file has changed`);

function restoring(): RecoveryWorld {
  const world = new RecoveryWorld({ hasArchive: true });
  const point = { epoch: 1, target: '60' };
  world.tell({ kind: 'restore', point, replaces: 1, by: 'me', hostsOff: [], mayDropAuthentication: false });
  world.until(() => world.record.recovery?.step === 'build');
  world.story.length = 0;
  return world;
}

/** Returns each state that the recovery shows within two minutes. */
function statesShown(world: RecoveryWorld): readonly (string | undefined)[] {
  return Array.from({ length: 120 }, () => {
    world.run(1_000);
    return world.last?.outlook?.state;
  });
}

describe.for(JOBS)('with a disk that keeps failing the job %s', (job) => {
  test('a recovery from the archive goes on with another builder, and its report names the disk', () => {
    const world = new RecoveryWorld({ hasArchive: true });
    world.diskFaults.add(`${job} etcd-0`);
    world.loseAgents(...SLOTS);
    world.run(100_000);
    expect(world.record.epoch).toMatchObject({ number: 2, attempt: 2 });
    expect(world.report?.reason).toMatch(naming('etcd-0'));
  });

  test('a restore goes on with another builder', () => {
    const world = restoring();
    world.diskFaults.add(`${job} etcd-0`);
    world.run(50_000);
    expect(world.record.epoch.number).toBe(2);
    expect(world.report?.reason).toMatch(naming('etcd-0'));
  });

  test('a recovery turns to another survivor with the same log', () => {
    const world = new RecoveryWorld({ size: 5 });
    world.diskFaults.add(`${job} etcd-0`);
    world.loseAgents('etcd-2', 'etcd-3', 'etcd-4');
    world.run(120_000);
    expect(world.report).toMatchObject({ by: null, result: { sourceSeat: 'seat-2' } });
    expect(world.report?.reason).toMatch(naming('etcd-0'));
  });

  test('a recovery asks before it gives up the only survivor, and then uses the archive', () => {
    const world = new RecoveryWorld({ hasArchive: true });
    world.diskFaults.add(`${job} etcd-0`);
    world.loseAgents('etcd-1', 'etcd-2');
    world.run(130_000);
    expect(world.last?.outlook).toMatchObject({
      state: 'asking',
      message: expect.stringMatching(naming('etcd-0')),
    });

    world.story.length = 0;
    expect(world.approve({ source: 'archive' }).outcome).toBe('done');
    world.run(60_000);
    expect(world.report?.result).toMatchObject({ sourceSeat: null });
    expect(buildersIn(world)).not.toContain('build etcd-0');
  });

  test('a recovery says so if every member has one, and goes on once one is repaired', () => {
    const world = new RecoveryWorld({ hasArchive: true });
    for (const slot of SLOTS) world.diskFaults.add(`${job} ${slot}`);
    world.loseAgents(...SLOTS);
    world.run(200_000);
    expect(new Set(statesShown(world))).toEqual(new Set(['stuck']));
    expect(world.last?.outlook?.message).toContain('no member can build the data file');
    for (const slot of SLOTS) expect(world.last?.outlook?.message).toMatch(naming(slot));

    world.diskFaults.delete(`${job} etcd-1`);
    world.run(300_000);
    expect(world.record.epoch.number).toBe(2);
  });

  test('a restore is cancelled if every member has one, and its report names them', () => {
    const world = restoring();
    for (const slot of SLOTS) world.diskFaults.add(`${job} ${slot}`);
    world.run(200_000);
    expect([world.report?.state, world.record.epoch.number, world.isWhole()]).toEqual(['cancelled', 1, true]);
    for (const slot of SLOTS) expect(world.report?.reason).toMatch(naming(slot));
  });
});

test('a builder whose disk has failed is not chosen again by a later attempt, or by the next scheduler', () => {
  const world = new RecoveryWorld({ hasArchive: true });
  world.diskFaults.add('build etcd-0');
  world.faults.set('build etcd-1', 'failed').set('build etcd-2', 'failed');
  world.loseAgents(...SLOTS);
  world.until(() => (world.record.recovery?.attempt ?? 0) > 1, 100, 1_000);
  world.story.length = 0;
  world.restartScheduler(1_000);
  world.run(300_000);
  expect(new Set(buildersIn(world))).toEqual(new Set(['build etcd-1', 'build etcd-2']));
});

test('a member whose disk alters the file is left out of the second attempt, and a bad fetcher is named', () => {
  const world = new RecoveryWorld({ size: 5 });
  world.diskFaults.add('write-draft etcd-3').add('fetch etcd-4');
  world.loseAgents('etcd-2', 'etcd-3', 'etcd-4');
  world.run(100_000);
  expect(world.report?.result).toMatchObject({ attempt: 2, founders: SLOTS });
  for (const slot of ['etcd-3', 'etcd-4']) expect(world.report?.reason).toMatch(naming(slot));
});
