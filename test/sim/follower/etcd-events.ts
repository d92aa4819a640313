import type { History } from './followed-etcd.ts';
import type { FollowerProcess } from './follower-process.ts';
import type { FollowerWorld } from './follower-world.ts';

/* The steps that the faults of the scenario `follower` share. */

/** It begins when `writer` has caught up. What it leaves stopped, frozen or cut off is mended after it. */
export type Fault = (world: FollowerWorld, writer: FollowerProcess) => Promise<void>;

/** A standby takes over after 45 s without a sign of life. */
export const TAKEOVER_MS_MAX = 120_000;
/** Long enough for a writer to store its Raft position, even in a bucket. */
export const RENEW_MS = 25_000;
export const SPOOL_MS = 25_000;

export function replaceHistory(world: FollowerWorld, history: History, how: string): void {
  world.say(`${how}: ${history.name} begins at revision ${history.store.revision}`);
  world.checks.replacements += 1;
  world.etcd.serve(history);
}

/** Restores a cluster so young that its new Raft position has caught up before any follower looks. */
export function restoreUnseen(world: FollowerWorld, revision: number, writes: number): void {
  const { etcd } = world;
  const { term, index } = etcd.current;

  replaceHistory(world, Object.assign(etcd.createRestored(revision), { term, index }), 'an unseen restore');
  etcd.write(writes);
}

export function emptyEtcd(world: FollowerWorld): void {
  const { etcd, checks } = world;
  checks.expectPin(etcd.current, etcd.revision);
  replaceHistory(world, etcd.createEmpty(), 'the data directories are deleted');
}

export function compact(world: FollowerWorld, revision: number): void {
  if (revision > world.etcd.revision) return;

  world.say(`a compaction at revision ${revision} of ${world.etcd.revision}`);
  world.etcd.compact(revision);
}

/** What can happen to etcd as a whole. */
export const EVENTS: readonly ((world: FollowerWorld, snapshot: number) => void)[] = [
  (world) => {
    const { current } = world.etcd;
    world.say('a restart, or --force-new-cluster');
    current.term += 1;
    current.index += 3;
    world.etcd.serve(current);
  },
  (world, snapshot) => replaceHistory(world, world.etcd.createRestored(snapshot), 'a restore'),
  (world, snapshot) => restoreUnseen(world, snapshot, world.random.integer(0, 20)),
  (world, snapshot) => {
    const history = world.etcd.createRestored(snapshot);
    world.etcd.bump(history);
    replaceHistory(world, history, 'a restore with --bump-revision');
  },
  (world) => replaceHistory(world, world.etcd.createEmpty(), 'the data directories are deleted'),
];

/** Lets a standby take over from a writer that is away, if there is one. */
export async function awaitTakeover(world: FollowerWorld, writer: FollowerProcess): Promise<void> {
  if (world.followers.length === 1) return;

  const hasTakenOver = (): boolean => world.writers.some((other) => other !== writer);
  await world.runUntil('F4: a standby takes over', hasTakenOver, TAKEOVER_MS_MAX);
  await world.run(5_000);
}
