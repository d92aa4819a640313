import type { ClusterRecord } from '../../src/protocol/record/cluster-record.ts';
import { type Fault, type Injection, ON_VOLUMES } from './fault.ts';
import type { RandomStream } from './prng.ts';
import type { World } from './world.ts';

/** Failures timed to occur during a membership change, which randomly timed faults would rarely hit. */
export const MOVE_FAULTS: readonly Fault[] = [
  { name: 'record lost around a move', on: ON_VOLUMES, inject: loseRecord },
  { name: 'hosts cut off in a move', inject: cutHostsOff },
];

/**
 * Loses the cluster record, so that the scheduler no longer knows which of a slot's two seats holds the member. The old
 * seat's host comes back during or after the move. Only etcd's member list then shows that the old member was removed.
 */
async function loseRecord({ world, random, host, say }: Injection): Promise<void> {
  const isAfterMove = random.chance(0.6);
  const isOld = isAfterMove && random.chance(0.6);
  const moment = isAfterMove ? 'was' : 'is being';
  const loss = isOld ? 'an older record is restored' : 'the record is lost';
  say(`${host} is down until its member ${moment} replaced, then ${loss} and the host is back`);
  // The scheduler does not adopt a cluster while its only reported tasks are on lost agents.
  await world.markWipedGone();
  world.reboot(host);
  const limitMs = world.unreachableTimeoutMs + 40_000;
  await waitFor({ world, random, limitMs }, (record) => record.intent?.committed === true);
  if (isAfterMove) await waitFor({ world, random, limitMs }, (record) => record.intent === null);
  world.killScheduler('together with its record', 10_000, 'all');
  await world.run(random.between(0, 5_000));
  if (isOld) world.rollBackRecord(random.integer(2, 15));
  else await world.wipeRecord();
  // The host returns either immediately or after the other members have been adopted.
  if (isAfterMove) await world.run(random.between(0, 45_000));
  world.startAgent(host);
  await world.run(random.between(0, 10_000));
}

/**
 * Isolates the new learner and another voter. The learner reconnects first and catches up while the voter is cut off.
 */
async function cutHostsOff({ world, random, host, seats, say, undoAfter }: Injection): Promise<void> {
  const others = seats.filter((other) => other !== host);
  if (others.length === 0) return;
  const other = random.pick(others);
  say(`maintenance of ${host} is announced; while its member moves, the new member and ${other} are cut off`);
  await world.announceMaintenance([{ host, inMs: random.between(0, 30_000) }]);
  const isListed = ({ intent }: ClusterRecord) => intent?.add != null && intent.add.memberId !== null;
  if (!(await waitFor({ world, random, limitMs: 60_000 }, isListed))) return;
  const learner = learnerHost(world.record());
  if (learner !== null) world.network.isolate(learner);
  world.network.isolate(other);
  await world.run(random.between(6_000, 10_000));
  if (learner !== null) world.network.heal(learner);
  await undoAfter(random.between(5_000, 15_000), () => world.network.heal(other));
}

function learnerHost(record: ClusterRecord | null): string | null {
  return record?.seats.find(({ id }) => id === record.intent?.add?.seat)?.host ?? null;
}

/** Polls the stored cluster record until `condition` holds. Returns `false` on timeout. */
async function waitFor(
  {
    world,
    random,
    limitMs,
  }: { readonly world: World; readonly random: RandomStream; readonly limitMs: number },
  condition: (record: ClusterRecord) => boolean,
): Promise<boolean> {
  const untilMs = world.clock.monotonicMs() + limitMs;
  while (world.clock.monotonicMs() < untilMs) {
    const record = world.record();
    if (record !== null && condition(record)) return true;
    await world.run(random.between(20, 300));
  }
  return false;
}
