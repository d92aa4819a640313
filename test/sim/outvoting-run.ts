import { assess } from '../../src/assessment/assess.ts';
import { assert } from '../../src/base/assert.ts';
import { rot } from './model-corruption.ts';
import type { DataDirectory } from './model-raft.ts';
import type { Chance } from './prng.ts';
import { destroy, replaceHardware, type Stage, switchOff, switchOn } from './recovery/disaster.ts';
import { MEMBER_SIZES } from './recovery/old-data-disasters.ts';
import { createOperator } from './recovery/operator.ts';
import { formCluster, HEALTHY_WITHIN_MS, settle } from './settling.ts';
import type { World, WorldOptions } from './world.ts';

/* The scenario `outvoting`. A majority has other data than one member, whose volume must stay (rule E9). */

interface Scene extends Stage {
  /** The host of the member that differs from the other two, and its data. */
  readonly host: string;
  readonly data: DataDirectory;
}

interface Course {
  readonly world: Partial<WorldOptions>;
  readonly play: (stage: Stage) => Promise<void>;
}

/** Longer than the scheduler takes to condemn a member, or to read and release a volume. */
const UNATTENDED_MS = 45_000;
const [, LACKS_CPUS, LACKS_DISK] = MEMBER_SIZES;

const COURSES: readonly Course[] = [
  { world: {}, play: copyIsNoWitness },
  { world: { logsSnapshots: false }, play: intactMemberIsKept },
  { world: {}, play: (stage) => keptThrough(stage, loseRecord) },
  { world: {}, play: (stage) => keptThrough(stage, loseRecordWhileHostIsOff) },
  { world: { isArchived: true, hosts: 7 }, play: (stage) => keptThrough(stage, loseQuorum) },
  { world: { hosts: 3, spec: { resources: LACKS_CPUS } }, play: (stage) => keptThrough(stage, loseRecord) },
  { world: { hosts: 3, spec: { resources: LACKS_DISK } }, play: discardMakesRoom },
];

export function outvotingScriptOf(
  seed: number,
  chance: Chance,
): { readonly world: Omit<WorldOptions, 'seed' | 'debug'>; readonly play: Course['play'] } {
  const { world, play } = COURSES[seed % COURSES.length] as Course;
  const logsRefusedHash = chance.stream('outvoting').chance(0.6);
  return { world: { size: 3, hosts: 5, latencyMs: 1, logsRefusedHash, ...world }, play };
}

async function copyIsNoWitness(stage: Stage): Promise<void> {
  const { world, data, host } = await spreadDamage(stage);
  await world.run(UNATTENDED_MS);
  const isListed = world.etcd.leaderOf(data.clusterId)?.data.members.has(data.memberId) !== false;
  assert(isListed, `E9 violated: a copy has helped to outvote the intact member on ${host}`);
  assert(statusOf(world).includes('leader move --to'), 'status does not ask an operator to decide');
}

/** Nobody can tell that the follower is a copy, so its vote counts. */
async function intactMemberIsKept(stage: Stage): Promise<void> {
  const scene = await spreadDamage(stage);
  await awaitReplacement(scene);
  await expectKept(scene);
}

async function keptThrough(stage: Stage, event: (scene: Scene) => Promise<void>): Promise<void> {
  const scene = await damageFollower(stage);
  await awaitReplacement(scene);
  await scene.world.run(scene.random.between(0, 10_000));
  await event(scene);
  await expectKept(scene);
  await settle(stage, { idleMs: 3_000 });
}

async function discardMakesRoom(stage: Stage): Promise<void> {
  const scene = await damageFollower(stage);
  await expectKept(scene);
  await loseRecord(scene);
  await expectKept(scene);
  // The short form of `status` shows only the code of a warning, but all that blocks.
  const isAdvised = stage.world.blocked().some(({ message }) => message.includes('recovery discard'));
  assert(isAdvised, 'status does not say what makes room');
  await settle(stage, { idleMs: 3_000 });
}

/** A follower that was away gets a damaged leader's database. Then etcd refuses to restart the third member. */
async function spreadDamage(stage: Stage): Promise<Scene> {
  const { world, random, say } = stage;
  await formCluster(world, 3_000);
  const members = random.shuffle([...world.etcd.running]);
  const leader = members.find(({ node }) => node?.role === 'leader');
  const [late, intact] = members.filter((member) => member !== leader);
  assert(leader !== undefined && late !== undefined && intact !== undefined, 'three members run');
  for (const { host } of [leader, intact]) world.network.cut(late.host, host);
  await world.run(4_000);
  await world.runUntil('the follower lags', () => late.data.log.length < leader.data.applied, UNATTENDED_MS);
  say(`the leader on ${leader.host} has a wrong value, and drops the entries that ${late.host} lacks`);
  rot(leader.data.store, leader.host);
  leader.data.droppedEntries = leader.data.applied;
  world.network.healAll();
  await world.runUntil('the follower has the damage', () => late.data.store.damage !== null, UNATTENDED_MS);
  await world.run(random.between(0, 15_000));
  if (random.chance(0.5)) world.killScheduler('after the snapshot', 100);
  say(`etcd is killed on ${intact.host}`);
  world.killEtcd(intact.host);
  return { ...stage, host: intact.host, data: intact.data };
}

async function damageFollower(stage: Stage): Promise<Scene> {
  const { world, random, say } = stage;
  await formCluster(world, 3_000);
  const { host, data } = random.pick([...world.etcd.running].filter(({ node }) => node?.role !== 'leader'));
  say(`the follower on ${host} has a wrong value, and is killed`);
  world.killEtcd(host);
  rot(data.store, host);
  return { ...stage, host, data };
}

async function awaitReplacement({ world, data }: Scene): Promise<void> {
  const isReplaced = (): boolean =>
    world.etcd.leaderOf(data.clusterId)?.data.members.has(data.memberId) === false &&
    world.health()?.healthyVoters === 3;
  await world.runUntil('the outvoted member is replaced', isReplaced, HEALTHY_WITHIN_MS);
}

async function expectKept({ world, host, data }: Scene): Promise<void> {
  await world.run(UNATTENDED_MS);
  assert(world.dataOn(host).includes(data), `E9 violated: the outvoted data on ${host} was destroyed`);
  assert(statusOf(world).includes('recovery discard'), 'status does not name the volume that is kept');
}

async function loseRecord({ world, say }: Scene): Promise<void> {
  say('the record is lost');
  await world.wipeRecord();
  await world.runUntil(
    'the cluster is adopted',
    () => world.record()?.epoch.phase === 'formed',
    HEALTHY_WITHIN_MS,
  );
}

async function loseRecordWhileHostIsOff(scene: Scene): Promise<void> {
  switchOff(scene, [scene.host]);
  await scene.world.run(scene.random.between(0, 20_000));
  await loseRecord(scene);
  await scene.world.run(scene.random.between(0, 30_000));
  switchOn(scene, [scene.host]);
}

/** The checks of the new epoch notice if the damaged data is its source. */
async function loseQuorum(scene: Scene): Promise<void> {
  const { world, random, host } = scene;
  const others = world.seatHosts().filter((other) => other !== host);
  await destroy(scene, others.slice(0, random.pick([2, 3])));
  const operator = createOperator(scene);
  const isRecovered = (): boolean => {
    operator.attend();
    return world.record()?.recoveries.at(-1)?.state === 'finished';
  };
  await world.runUntil('the cluster is recovered', isRecovered, HEALTHY_WITHIN_MS);
  replaceHardware(scene);
}

function statusOf(world: World): string {
  const view = world.view();
  return view === null
    ? ''
    : assess(view)
        .problems.map(({ message }) => message)
        .join('\n');
}
