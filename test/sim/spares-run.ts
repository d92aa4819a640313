import { assert } from '../../src/base/assert.ts';
import type { Seat } from '../../src/protocol/record/seat.ts';
import type { PeerPort } from './model-peer-ports.ts';
import type { Stage } from './recovery/disaster.ts';
import { formCluster, HEALTHY_WITHIN_MS, isHealthy, settle } from './settling.ts';
import type { World, WorldOptions } from './world.ts';

/* The scenario `spares`. The free agents have a firewall, a slow link or maintenance of their own (rule H14). */

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
/** One learner's wait, and two starts. */
const REPLACED_WITHIN_MS = 2 * MINUTE_MS;

const COURSES: readonly { readonly spares: number; readonly play: (stage: Stage) => Promise<void> }[] = [
  { spares: 2, play: (stage) => avoidFirewall(stage, 'drops-incoming') },
  { spares: 2, play: (stage) => avoidFirewall(stage, 'drops-all') },
  { spares: 1, play: mendOnlySpare },
  { spares: 2, play: awaitSlowSnapshot },
  { spares: 1, play: rollThroughFleet },
  { spares: 1, play: ignoreDistantWindow },
];

export function sparesScriptOf(seed: number): {
  readonly world: Omit<WorldOptions, 'seed' | 'debug'>;
  readonly play: (stage: Stage) => Promise<void>;
} {
  // Consecutive seeds take the courses in turn.
  const course = COURSES[seed % COURSES.length];
  assert(course !== undefined, 'a seed is not negative');

  // An agent has room for one member, so a seat that is not released keeps the next one out.
  const spec = { resources: { cpus: 3, memMb: 512, diskMb: 2048 }, volumeTimeoutMs: 15 * MINUTE_MS };
  const play = async (stage: Stage): Promise<void> => {
    await formCluster(stage.world, 6_000);
    await course.play(stage);
    await settle(stage, { idleMs: 3_000 });
  };
  return { world: { size: 3, hosts: 3 + course.spares, latencyMs: 1, spec }, play };
}

function sparesOf(world: World): string[] {
  return world.hosts.filter((host) => !world.seatHosts().includes(host) && !world.isGone(host));
}

/** Loses a member, and gives the spare that takes its learner this port. Returns the learner's seat. */
async function placeLearnerBehind({ world, random, say }: Stage, port: PeerPort): Promise<Seat> {
  const spares = sparesOf(world);
  await world.markGone(world.loseHost(random.pick(world.seatHosts())));

  const placed = (): Seat | undefined => world.record()?.seats.find(({ host }) => spares.includes(host));
  await world.runUntil('a spare is chosen', () => placed() !== undefined, REPLACED_WITHIN_MS);
  const seat = placed() as Seat;
  assert(seat.data?.started !== true, 'the learner has not started yet');

  say(`the peer port of ${seat.host}: ${port.kind}`);
  world.etcd.peerPorts.set(seat.host, port);
  return seat;
}

async function avoidFirewall(stage: Stage, kind: 'drops-incoming' | 'drops-all'): Promise<void> {
  const { world, random } = stage;
  const { ports } = await placeLearnerBehind(stage, { kind });

  const isNamed = (): boolean =>
    world.blocked().some(({ message }) => message.includes(`port ${ports.peer}`));
  await world.runUntil('the peer port is named', isNamed, MINUTE_MS);

  if (random.chance(0.5)) world.killScheduler('while the learner waits', 1_000, 'all');
  await world.runUntil('the sound spare has the member', () => isHealthy(world), REPLACED_WITHIN_MS);
}

async function mendOnlySpare(stage: Stage): Promise<void> {
  const { world, random, say } = stage;
  const kind = random.pick(['drops-incoming', 'drops-all'] as const);
  const { host } = await placeLearnerBehind(stage, { kind });
  await world.run(random.between(1, 5) * MINUTE_MS);

  say(`the firewall of ${host} is opened`);
  world.etcd.peerPorts.set(host, { kind: 'open' });
  await world.runUntil('the mended spare has the member', () => isHealthy(world), HEALTHY_WITHIN_MS);
}

async function awaitSlowSnapshot(stage: Stage): Promise<void> {
  const { world, random } = stage;
  const snapshotMs = random.between(3, 12) * MINUTE_MS;
  const { id } = await placeLearnerBehind(stage, { kind: 'slow', snapshotMs });

  await world.run(snapshotMs / 2);
  world.killScheduler('while the snapshot is on its way', 1_000, 'all');
  await world.runUntil('the snapshot has arrived', () => isHealthy(world), snapshotMs);
  assert(
    world.record()?.seats.some((seat) => seat.id === id) === true,
    'H14 violated: a slow learner was given up',
  );
}

/** The operator takes each agent down once Mesos shows that the framework has left it. */
async function rollThroughFleet({ world, random, say }: Stage): Promise<void> {
  const order = random.shuffle(world.hosts);
  const durationMs = random.pick([HOUR_MS / 2, null]);
  const windows = order.map((host, at) => ({ host, inMs: (at + 1) * HOUR_MS, durationMs }));
  say(`maintenance of ${order.join(', ')} is announced, an hour apart`);

  for (const [at, host] of order.entries()) {
    await world.announceMaintenance(windows.slice(at));
    const isFree = (): boolean => !world.seatHosts().includes(host) && world.health()?.healthyVoters === 3;
    await world.runUntil(`${host} is free, and three members vote`, isFree, REPLACED_WITHIN_MS);
    await world.run(random.between(5_000, 30_000));

    say(`${host} is taken down`);
    assert(isFree(), `H14 violated: a member has moved to ${host}, whose turn is next`);
    world.reboot(host);
    await world.run(random.between(10_000, 90_000));
    world.startAgent(host);
  }
}

async function ignoreDistantWindow({ world, random, say }: Stage): Promise<void> {
  const [spare = ''] = sparesOf(world);
  const host = random.pick(world.seatHosts());
  const inMs = random.pick([-48 * HOUR_MS, 2_000 * HOUR_MS]);
  say(`maintenance of ${host} is announced, and that of the spare is ${inMs < 0 ? 'over' : 'months away'}`);

  await world.announceMaintenance([
    { host, inMs: -MINUTE_MS, durationMs: null },
    { host: spare, inMs },
  ]);
  await world.runUntil('the member has moved', () => !world.seatHosts().includes(host), REPLACED_WITHIN_MS);
}
