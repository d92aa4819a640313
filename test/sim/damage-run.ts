import { createDamageChecks, type DamageChecks } from './damage-checks.ts';
import { createDamageOperator, reportOf } from './damage-operator.ts';
import { isBlamedBy, loseLastWrite, rot } from './model-corruption.ts';
import type { EtcdProcess } from './model-etcd.ts';
import type { Chance } from './prng.ts';
import { destroy, type Stage, switchOff, switchOn } from './recovery/disaster.ts';
import { createOperator } from './recovery/operator.ts';
import { formCluster, HEALTHY_WITHIN_MS, isHealthy, settle } from './settling.ts';
import type { World, WorldOptions } from './world.ts';

/* The scenario `damage`. Members run with wrong data, and something brings that to light (rule E8). */

interface Scene extends Stage {
  readonly checks: DamageChecks;
  readonly damaged: readonly string[];
  readonly intact: readonly string[];
  /** Lets time pass under the checks, while no operator acts. It ends early once `isOver` holds. */
  wait(durationMs: number, isOver?: () => boolean): Promise<void>;
}

/** The scheduler compares the members a minute after its start, and reports a difference that it finds twice. */
const COMPARED_MS = 70_000;
/** Longer than a member may serve wrong data. */
const UNATTENDED_MS = 25_000;

const DISCOVERIES: readonly ((scene: Scene) => Promise<void>)[] = [
  (scene) => restart(scene, scene.intact.slice(0, 1)),
  (scene) => restart(scene, scene.damaged),
  (scene) => restart(scene, scene.random.pick([scene.intact, [...scene.intact, ...scene.damaged]])),
  raiseAlarm,
  // The difference is known before a new member is needed.
  async (scene) => {
    scene.world.killScheduler('so that the next one compares the members', 100);
    await scene.wait(COMPARED_MS * scene.random.pick([1, 1, 2]));
    scene.checks.differenceKnown();
    await loseIntact(scene);
  },
  // Nothing is known yet, so the new member may be a copy of a damaged leader.
  async (scene) => {
    await loseIntact(scene);
    await scene.wait(scene.random.between(0, 20_000));
    await restart(scene, scene.intact.slice(1, 2));
  },
];

export function damageScriptOf(
  seed: number,
  chance: Chance,
): { readonly world: Omit<WorldOptions, 'seed' | 'debug'>; readonly play: (stage: Stage) => Promise<void> } {
  const options = chance.stream('damage');
  const [size, logsRefusedHash] = [options.pick([3, 3, 5]), options.chance(0.6)];
  const play = async (stage: Stage): Promise<void> => {
    const { world, random } = stage;
    const scene = await damageMembers(stage);
    // Consecutive seeds take the discoveries in turn.
    await DISCOVERIES[seed % DISCOVERIES.length]?.(scene);
    await scene.wait(random.between(0, 8_000));
    if (random.chance(0.3)) world.killScheduler('while the data is in doubt', random.between(100, 3_000));
    const isHealed = (): boolean => isHealthy(world) && !isReported(world);
    await scene.wait(10_000, isHealed);
    // etcd does not notice every difference, and the next routine comparison is an hour away.
    if (!isReported(world) && world.record()?.space === null && !isHealthy(world)) await raiseAlarm(scene);
    await scene.wait(UNATTENDED_MS, isHealed);
    const attend = createDamageOperator(world, scene.intact, scene.checks.operatorDecided);
    const operator = createOperator(stage);
    const isOver = (): boolean => {
      scene.checks.check();
      attend();
      // Outvoted volumes stay until they are discarded (rule E9).
      if (!isReported(world)) operator.tidyUp();
      return isHealed();
    };
    await world.runUntil('every member has the right data', isOver, HEALTHY_WITHIN_MS);
    await scene.wait(3_000);
    await settle(stage, { idleMs: 3_000 });
  };
  return { world: { size, hosts: size + 4, latencyMs: 1, logsRefusedHash }, play };
}

async function damageMembers(stage: Stage): Promise<Scene> {
  const { world, random, say } = stage;
  await formCluster(world, 3_000);
  if (random.chance(0.6)) {
    say('nobody writes any more');
    world.stopWriter();
  }
  // After a minute, the supervisors have the hashes of the routine comparison.
  await world.run(random.pick([1_000, 1_000, 1_000, COMPARED_MS]));
  const members = random.shuffle([...world.etcd.running]);
  if (random.chance(0.5)) members.sort((one, other) => Number(leads(other)) - Number(leads(one)));
  const victims = members.slice(0, random.chance(0.25) ? 2 : 1);
  for (const victim of victims) {
    const { revision, compactRevision } = victim.data.store;
    const lacks = victim === victims[0] && random.chance(0.35) && revision > compactRevision;
    const what = lacks ? 'lacks its last write' : 'has a wrong value';
    say(`the ${leads(victim) ? 'leader' : 'follower'} on ${victim.host} ${what}`);
    if (lacks) loseLastWrite(victim.data.store);
    else rot(victim.data.store, victim.host);
  }
  const checks = createDamageChecks(world);
  const wait = async (durationMs: number, isOver = () => false): Promise<void> => {
    for (const untilMs = world.clock.monotonicMs() + durationMs; world.clock.monotonicMs() < untilMs; ) {
      checks.check();
      if (isOver()) return;
      await world.run(500);
    }
  };
  const [damaged, intact] = [hostsOf(victims), hostsOf(members.slice(victims.length))];
  return { ...stage, checks, damaged, intact, wait };
}

const leads = ({ node }: EtcdProcess): boolean => node?.role === 'leader';
const hostsOf = (members: readonly EtcdProcess[]): string[] => members.map(({ host }) => host);

async function restart(scene: Scene, hosts: readonly string[]): Promise<void> {
  const { world, random, say } = scene;
  if (random.chance(0.5)) {
    say(`etcd is killed on ${hosts.join(', ')}`);
    for (const host of hosts) world.killEtcd(host);
    return;
  }
  switchOff(scene, hosts);
  await scene.wait(random.between(0, 10_000));
  switchOn(scene, hosts);
}

/** If the leader's check finds nothing, a client has seen the wrong data and raises the alarm. */
async function raiseAlarm({ world, say, damaged }: Scene): Promise<void> {
  const members = [...world.etcd.running];
  const leader = members.find(leads)?.data.store;
  const blamed =
    members.find(({ data }) => leader !== undefined && isBlamedBy(leader, data.store)) ??
    members.find(({ host }) => damaged.includes(host));
  say(`the alarm CORRUPT is raised for ${blamed?.host}`);
  const client = world.client();
  void client
    ?.raiseAlarm(blamed?.data.memberId ?? '0', 'CORRUPT', new AbortController().signal)
    .finally(client.close);
  await world.run(100);
}

/** The last intact member is spared, because nothing could bring its data back. */
async function loseIntact(scene: Scene): Promise<void> {
  const lost = scene.intact.slice(0, Math.min(1, scene.intact.length - 1));
  for (const host of lost) scene.checks.excuse(host);
  await destroy(scene, lost);
}

const isReported = (world: World): boolean => reportOf(world) !== '';
