import { describe, expect, test } from 'vitest';
import { explain, type RunSpec } from '../report.ts';
import { runSeed } from '../run-seed.ts';
import type { FollowedEtcd, History } from './followed-etcd.ts';
import { FOLLOWER_FAULTS, pushOutBackups } from './follower-faults.ts';
import { FollowerWorld } from './follower-world.ts';
import { FOLLOWER_MUTANTS } from './mutants.ts';

interface Change {
  readonly name: string;
  readonly epoch: number;
  /** Returns what the members serve after their restart. */
  readonly apply: (etcd: FollowedEtcd) => History;
}

const CHANGES: readonly Change[] = [
  {
    name: 'a restart or --force-new-cluster',
    epoch: 1,
    apply: ({ current }) => Object.assign(current, { term: current.term + 1, index: current.index + 3 }),
  },
  { name: 'a restore', epoch: 2, apply: (etcd) => etcd.createRestored(6) },
  {
    name: 'a restore and other writes',
    epoch: 2,
    apply: (etcd) => {
      const history = etcd.createRestored(6);
      etcd.write(8, history);
      return history;
    },
  },
  {
    name: 'a restore with --bump-revision',
    epoch: 2,
    apply: (etcd) => {
      const history = etcd.createRestored(6);
      etcd.bump(history);
      return history;
    },
  },
  { name: 'a deleted data directory', epoch: 2, apply: (etcd) => etcd.createEmpty() },
];

describe.each(['running', 'stopped'])('with a %s follower', (state) => {
  test.each(CHANGES)('$name leads to epoch $epoch, and loses no write', async ({ epoch, apply }) => {
    const world = new FollowerWorld({ seed: 1, members: 1, followers: 1, hasCopy: false });
    const { etcd, checks } = world;
    world.startAll();
    await world.run(3_000, 11);
    const writer = await world.awaitWriter();

    if (state === 'stopped') {
      writer.stop();
      await world.runUntil('the follower ends', () => writer.follower === null, 30_000);
    }
    if (epoch > 1) {
      checks.expectPin(etcd.current, 12);
      checks.replacements += 1;
    }
    etcd.serve(apply(etcd));
    writer.start();
    await world.run(5_000, 3);
    await world.awaitWriter();

    expect(writer.follower?.view().epoch).toBe(epoch);
    await checks.assertAtEnd(world.archive, etcd.current);
  });
});

test('a history that has come in behind a compaction goes on after a restore that loses nothing of it', async () => {
  const world = new FollowerWorld({ seed: 1, members: 1, followers: 1, hasCopy: false });
  const { etcd, checks, archive } = world;
  const serveUnseen = async (history: History): Promise<void> => {
    const { term, index } = etcd.current;
    checks.record(archive);
    checks.replacements += 1;
    etcd.serve(Object.assign(history, { term, index: index + 100 }));
    await world.run(5_000, 20);
    await world.awaitWriter();
  };
  world.startAll();
  await world.run(3_000, 11);
  const writer = await world.awaitWriter();

  const compacted = etcd.createEmpty();
  etcd.write(40, compacted);
  etcd.compact(41, compacted);
  await serveUnseen(compacted);
  await serveUnseen(etcd.createRestored(etcd.revision));
  await pushOutBackups(world);

  expect(writer.follower?.view().epoch).toBe(1);
  await checks.assertAtEnd(archive, etcd.current);
});

test('an etcd that is emptied again and again gets ever fewer epochs', async () => {
  const world = new FollowerWorld({ seed: 1, members: 1, followers: 1, hasCopy: false });
  world.startAll();

  for (let times = 0; times < 30; times += 1) {
    world.etcd.write(3);
    await world.run(4_000);
    world.etcd.serve(world.etcd.createEmpty());
  }
  const writer = await world.awaitWriter();

  expect(writer.follower?.view().epoch).toBeLessThan(10);
});

/** `chosen.test.ts` runs the faults that expose a planted bug. */
const OTHER_FAULTS = Object.keys(FOLLOWER_FAULTS).filter((name) =>
  FOLLOWER_MUTANTS.every(({ fault }) => fault !== name),
);

test.each(OTHER_FAULTS)('two followers keep the histories apart: %s', async (fault) => {
  const spec: RunSpec = { seed: 2, scenario: 'follower', fault, storage: 'persistent', mutant: null };
  const report = await runSeed(spec);

  expect(report.failure, explain(report)).toBeNull();
});
