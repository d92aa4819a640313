import { assert } from '../../src/base/assert.ts';
import type { Chance } from './prng.ts';
import { destroy, replaceHardware, type Stage, switchOff, switchOn, waitFor } from './recovery/disaster.ts';
import { type DisasterRun, endWithDisaster, worldFor } from './recovery/disaster-run.ts';
import { formCluster, HEALTHY_WITHIN_MS, isHealthy, settle } from './settling.ts';
import type { World, WorldOptions } from './world.ts';

/*
 * The scenario `scale-down`. Five members without a spare agent become three, chosen by health and placement (rule H14).
 * The cluster then has to live with the gap in its names.
 */

type Play = (run: DisasterRun) => Promise<void>;

const ZONES = ['a', 'a', 'b', 'b', 'c'];
/** Time enough to notice the dead and to remove two members. Nobody is replaced, because there is no spare. */
const SHRUNK_WITHIN_MS = 90_000;

const BEGINNINGS: readonly Play[] = [twoDead, deadMeanwhile, restartMeanwhile, oneDead];
const SEQUELS: readonly Play[] = [loseRecord, loseRecordAndPower, endWithDisaster, restore, fillGap];

export function scaleDownScriptOf(
  seed: number,
  chance: Chance,
): { readonly world: Omit<WorldOptions, 'seed' | 'debug'>; readonly play: Play } {
  const random = chance.stream('scale-down');
  const usual = worldFor('restore', random);
  const tls = { isRequired: random.chance(0.3), lifetimeMs: 24 * 3_600_000 };
  const shape = { size: 5, hosts: 5, zones: random.shuffle(ZONES), mastersFail: false };

  return {
    world: { ...usual, ...shape, hasTls: tls.isRequired, spec: { ...usual.spec, tls } },
    play: async (run) => {
      await formCluster(run.world, random.between(3_000, 8_000));
      await BEGINNINGS[seed % BEGINNINGS.length]?.(run);
      await SEQUELS[seed % SEQUELS.length]?.(run);
    },
  };
}

async function twoDead(run: Stage): Promise<void> {
  const { world, random } = run;
  const dead = [hostOf(world, 'etcd-0'), hostOf(world, random.pick(['etcd-1', 'etcd-2', 'etcd-4']))];
  if (random.chance(0.5)) await destroy(run, dead);
  else switchOff(run, dead);
  await world.run(random.between(0, 20_000));

  requestThree(run);
  await expectVoters(run, (hosts) => dead.every((host) => !hosts.includes(host)), 'the dead still vote');
}

/** One of the members that were to stay dies, just when the first of the others has left. */
async function deadMeanwhile(run: Stage): Promise<void> {
  const { world, random } = run;
  requestThree(run);
  assert(await waitFor(world, () => votingHosts(world).length === 4, SHRUNK_WITHIN_MS), 'no member leaves');
  const dead = hostOf(world, random.pick(world.record()?.slots ?? ['etcd-0', 'etcd-1', 'etcd-2']));
  const before = votingMembers(world);
  switchOff(run, [dead]);

  // A replacement could use the agent that has become free, but would have to copy the data.
  const isSurvivor = (): boolean => [...votingMembers(world).keys()].every((id) => before.has(id));
  await expectVoters(run, (hosts) => !hosts.includes(dead) && isSurvivor(), 'a living member has left');
}

async function restartMeanwhile(run: Stage): Promise<void> {
  const { world, say } = run;
  const slot = world.record()?.seats.find(({ zone }) => zone === 'c')?.slot ?? '';
  say(`${slot}, the only member of its zone, is restarted`);
  world.send({ kind: 'pod', verb: 'restart', slot, by: 'operator', force: false });
  assert(await waitFor(world, () => world.record()?.disruption?.begun === true, 30_000), 'nothing restarts');

  world.scale(3);
  await expectEveryZone(run);
}

/** The first three members are placed in three zones, so only a death makes the choice among the others matter. */
async function oneDead(run: Stage): Promise<void> {
  const { world } = run;
  const seats = world.record()?.seats.filter(({ zone }) => zone !== 'c') ?? [];
  const [first = ''] = seats.map(({ slot }) => slot).sort();
  await destroy(run, [hostOf(world, first)]);
  await world.run(15_000);

  requestThree(run);
  await expectEveryZone(run);
}

async function expectEveryZone(run: Stage): Promise<void> {
  const zoneOf = (host: string): unknown =>
    run.world.record()?.seats.find((seat) => seat.host === host)?.zone;
  await expectVoters(run, (hosts) => new Set(hosts.map(zoneOf)).size === 3, 'a zone has no member');
}

function requestThree({ world, random, say }: Stage): void {
  say('an operator wants 3 members');
  if (random.chance(0.5)) world.scale(3);
  else world.startWithSize(3);
}

async function expectVoters(
  { world }: Stage,
  areRight: (hosts: readonly string[]) => boolean,
  problem: string,
): Promise<void> {
  const isShrunk = (): boolean => {
    world.repeatSizeRequest();
    return votingHosts(world).length === 3 && world.record()?.scaling === null;
  };
  const hasShrunk = await waitFor(world, isShrunk, SHRUNK_WITHIN_MS);
  assert(hasShrunk && areRight(votingHosts(world)), `H14 violated: ${problem}`);
}

/** The hosts that were off return only afterwards, with the volumes of removed members. */
async function loseRecord(run: Stage): Promise<void> {
  run.say('the record is lost');
  await keepsVoters(run, () => run.world.wipeRecord());
}

async function loseRecordAndPower(run: Stage): Promise<void> {
  const { world, say } = run;
  await settle(run, { idleMs: 3_000 });

  await keepsVoters(run, async () => {
    const hosts = votingHosts(world);
    switchOff(run, hosts);
    say('the record is lost');
    await world.wipeRecord();
    switchOn(run, hosts);
  });
}

async function keepsVoters(run: Stage, event: () => Promise<void>): Promise<void> {
  const { world } = run;
  const votersOf = (): string => [...votingMembers(world).keys()].sort().join();
  const before = votersOf();

  await event();
  await waitFor(world, () => world.record()?.epoch.phase === 'formed', HEALTHY_WITHIN_MS);
  // The size is a guess until a quorum has listed the members.
  const isThree = await waitFor(world, () => world.record()?.size === 3, SHRUNK_WITHIN_MS);
  assert(isThree, `H14 violated: 3 members are adopted as ${world.record()?.size}`);
  await settle(run, { idleMs: 3_000 });
  assert(votersOf() === before, 'H14 violated: the adoption has replaced a healthy member');
}

async function restore(run: Stage): Promise<void> {
  const { world, say } = run;
  await settle(run, { idleMs: 3_000 });
  const { epoch, slots } = world.record() ?? {};
  const number = epoch?.number ?? 1;

  say('an operator restores the archive');
  const point = { epoch: number, target: String(await world.archivedRevision()) };
  world.send({
    kind: 'restore',
    by: 'operator',
    point,
    replaces: number,
    hostsOff: [],
    mayDropAuthentication: false,
  });
  const isRestored = (): boolean => world.record()?.epoch.number !== number && isHealthy(world);
  await world.runUntil('the archive is restored', isRestored, HEALTHY_WITHIN_MS);
  assert(String(world.record()?.slots) === String(slots), 'the restore has renamed members');
}

async function fillGap(run: Stage): Promise<void> {
  const { world, say } = run;
  replaceHardware(run);
  say('an operator wants 5 members again');
  world.scale(5);
  await settle(run, { idleMs: 3_000 });

  const slots = world.record()?.seats.map(({ slot }) => slot.at(-1));
  assert(slots?.sort().join('') === '01234', `H14 violated: five members have the numbers ${slots}`);
}

function hostOf(world: World, slot: string): string {
  return world.record()?.seats.find((seat) => seat.slot === slot)?.host ?? '';
}

/** Returns the host of each voter by its ID, as the model's leader lists them. */
function votingMembers(world: World): ReadonlyMap<string, string> {
  const members = world.etcd.leaderOf(world.epochs.clusterId ?? '')?.data.members ?? [];
  const voters = [...members].filter(([, { isLearner }]) => !isLearner);
  return new Map(voters.map(([id, { peerUrl }]) => [id, new URL(peerUrl).hostname]));
}

function votingHosts(world: World): readonly string[] {
  return [...votingMembers(world).values()];
}
