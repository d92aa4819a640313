import { assess } from '../../src/assessment/assess.ts';
import { assert } from '../../src/base/assert.ts';
import type { ClusterRecord } from '../../src/protocol/record/cluster-record.ts';
import type { MoveCommand } from '../../src/reconcile/commands/move-commands.ts';
import { alarmsOf, applyToStore } from './model-store.ts';
import { MoveChecks } from './move-checks.ts';
import { type MoveProxy, startMoveProxy } from './move-proxy.ts';
import { createOldEtcd, OLD_URLS, type OldEtcd } from './old-etcd.ts';
import type { Chance } from './prng.ts';
import type { Stage } from './recovery/disaster.ts';
import { isHealthy } from './settling.ts';
import { isOnTrial } from './sim-disk.ts';
import type { World, WorldOptions } from './world.ts';

/* The scenario `move-in`. One fault strikes at one step of a rehearsal or a cut-over, and an operator then tries until it is done. */

interface Scene extends Stage {
  readonly old: OldEtcd;
  readonly proxies: readonly [MoveProxy, MoveProxy];
  readonly checks: MoveChecks;
  /** Runs this after some time, while the run goes on. */
  later(fromMs: number, toMs: number, act: () => void): void;
  until(what: string, condition: () => boolean, limitMs?: number): Promise<void>;
}

const CUT_OVER_STEPS = ['hold', 'quiet', 'fence', 'build', 'fetch', 'write-drafts', 'compare', 'committed'];
/** A rehearsal's last step has moments that the record does not show. */
const TRIAL_MOMENTS: Readonly<Record<string, (world: World) => boolean>> = {
  'a trial’s first etcd': ({ etcd }) => [...etcd.running].some(isOnTrial),
  'a trial’s quorum': ({ etcd }) =>
    [...etcd.running].some((process) => isOnTrial(process) && process.serving),
};
const STEPS = [
  ...CUT_OVER_STEPS,
  ...['compare', 'build', 'fetch', 'start', 'discard'].map((step) => `a rehearsal’s ${step}`),
  ...Object.keys(TRIAL_MOMENTS),
];
const BY = { kind: 'move-in', by: 'operator' } as const;
const PAUSE_MS_MAX = 15_000;
/** Every fault has ended by then. */
const FAULT_MS_MAX = 40_000;

const FAULTS: Readonly<Record<string, (scene: Scene) => void>> = {
  nothing: () => undefined,
  'the scheduler is killed': ({ world, random }) =>
    world.killScheduler('in a move', random.between(100, 25_000)),
  'a proxy is killed': ({ proxies, random }) => proxies[0].restart(random.between(100, 8_000)),
  'a write of the record has an unknown result': ({ world, later }) => {
    world.sickHost.store = 'hides-result';
    later(500, 20_000, () => Object.assign(world.sickHost, { store: 'works' }));
  },
  'the record cannot be written': ({ world, later }) => {
    world.sickHost.store = 'refuses';
    later(PAUSE_MS_MAX, 25_000, () => Object.assign(world.sickHost, { store: 'works' }));
  },
  'the raising of the alarm arrives late': ({ old, random }) => {
    old.lateMs.raise = random.between(3_000, 20_000);
  },
  'the operator aborts, and the lift arrives late': ({ old, world, random }) => {
    old.lateMs.lift = random.between(30_000, 50_000);
    world.send({ ...BY, verb: 'abort' });
  },
  'the old quorum is lost': ({ old, later }) => {
    old.hasQuorum = false;
    later(1_000, 30_000, () => Object.assign(old, { hasQuorum: true }));
  },
  'the operator aborts': ({ world }) => world.send({ ...BY, verb: 'abort' }),
  'somebody lifts the alarm': (scene) => scene.later(0, 300, () => liftAndWrite(scene)),
  'somebody lifts the alarm for one write': (scene) =>
    scene.later(0, 300, () => {
      for (const { memberId } of liftAndWrite(scene)) scene.old.setAlarm(memberId, 'CORRUPT', true);
    }),
  'somebody writes past the proxies': ({ old, checks, later }) => {
    for (let atMs = 0; atMs < 10_000; atMs += 250)
      later(atMs, atMs, () => void checks.write(old, OLD_URLS[0] ?? ''));
  },
  'the old cluster raises an alarm of its own': ({ old, later }) => {
    old.setAlarm('a', 'CORRUPT', true);
    later(10_000, 30_000, () => old.setAlarm('a', 'CORRUPT', false));
  },
  'the scheduler dies at the commit, and the operator goes back': (scene) => {
    scene.world.planCrash({ kind: 'order start-draft', nth: 1, when: 'before', downMs: 30_000 });
    scene.later(15_000, 20_000, () => liftAndWrite(scene));
  },
  'a supervisor is killed': ({ world, random }) =>
    world.killSupervisor(random.pick(world.seatHosts()), { orphan: false }),
  'the service is uninstalled': ({ world }) => world.uninstall('operator'),
  'the record is lost': ({ world }) => void world.wipeRecord(),
};
export const MOVE_FAULTS = Object.keys(FAULTS);
/** Consecutive seeds take all faults at all steps in turn. */
export const MOVE_CASES = MOVE_FAULTS.length * STEPS.length;

function liftAndWrite({ old, checks }: Scene): ReturnType<typeof alarmsOf> {
  const alarms = alarmsOf(old.store);
  for (const { memberId } of alarms) old.setAlarm(memberId, 'CORRUPT', false);
  if (alarms.length > 0) checks.liftedByHand();
  void checks.write(old, OLD_URLS[0] ?? '');
  return alarms;
}

export function moveScriptOf(
  seed: number,
  chance: Chance,
): { readonly world: Omit<WorldOptions, 'seed' | 'debug'>; readonly play: (stage: Stage) => Promise<void> } {
  const options = chance.stream('move');
  const [size, isElected] = [options.pick([1, 3, 3, 3]), options.chance(0.3)];
  const fault = MOVE_FAULTS[seed % MOVE_FAULTS.length] ?? '';
  const step = STEPS[Math.floor(seed / MOVE_FAULTS.length) % STEPS.length] ?? '';
  let old: OldEtcd | undefined;
  const play = async (stage: Stage): Promise<void> => {
    const scene = sceneOf(stage, chance);
    old = scene.old;
    const { world, say, checks } = scene;
    if (options.chance(0.3)) old.damaged = options.pick(OLD_URLS);
    old.isBehind = options.chance(0.5);
    world.startScheduler();
    await scene.until('clients write through the proxies', () => checks.count('old') > 10);
    applyToStore(old.store, { kind: 'compact', revision: 5 });
    let struckAtMs = Number.POSITIVE_INFINITY;
    void reached(world, step).then(() => {
      say(`at ${step}: ${fault}`);
      struckAtMs = world.clock.monotonicMs();
      FAULTS[fault]?.(scene);
    });
    const attend = operatorOf(scene);
    await scene.until(`the step ${step}`, () => struckAtMs < Number.POSITIVE_INFINITY || attend());
    await scene.until('the fault has ended', () => world.clock.monotonicMs() > struckAtMs + FAULT_MS_MAX);
    world.planCrash(null);
    await judge(scene, attend);
    assert(fault !== 'nothing' || checks.failedWrites === 0, 'a write has failed in an undisturbed move');
    for (const proxy of scene.proxies) proxy.stop();
  };
  const oldMember = async (url: string) =>
    old?.member(url) ?? Promise.reject(new Error('the run has not begun'));
  return {
    world: { size, hosts: 4, latencyMs: 1, isElected, oldMember, spec: { moveFrom: OLD_URLS } },
    play,
  };
}

async function reached(world: World, step: string): Promise<void> {
  const isNow = TRIAL_MOMENTS[step];
  if (isNow === undefined) await world.recordWhere((record) => stepOf(record) === step);
  else while (!isNow(world)) await world.clock.sleep(5);
}

function stepOf({ recovery, move }: ClusterRecord): string | undefined {
  if (recovery !== null)
    return recovery.kind === 'move-in' ? recovery.step : `a rehearsal’s ${recovery.step}`;
  return move?.state === 'waiting' && move.rehearsal !== null ? 'a rehearsal’s discard' : move?.state;
}

function sceneOf(stage: Stage, chance: Chance): Scene {
  const { world, random } = stage;
  const checks = new MoveChecks(world);
  const old = createOldEtcd(world.clock, chance.stream('old'), (request) => checks.requested(request));
  const write = async (url: string): Promise<void> => {
    if (!(await checks.write(old, url))) checks.failedWrites += 1;
  };
  const proxyOf = (name: string): MoveProxy => startMoveProxy({ world, old, name, write });
  return {
    ...{ ...stage, old, checks, proxies: [proxyOf('proxy-a'), proxyOf('proxy-b')] },
    later: (fromMs, toMs, act) => void world.clock.sleep(random.between(fromMs, toMs)).then(act),
    until: (what, condition, limitMs = 180_000) =>
      world.runUntil(what, () => checks.check() ?? condition(), limitMs),
  };
}

const codesOf = ({ world }: Scene): readonly string[] => {
  const view = world.view();
  return view === null ? [] : assess(view).problems.map(({ code }) => code);
};

/** Returns a function that does what `status` advises, every few seconds. It returns `false`. */
function operatorOf(scene: Scene): () => false {
  const { world, checks } = scene;
  let actedAtMs = 0;
  return () => {
    const { move, recovery } = world.view() ?? {};
    if (move === undefined || recovery?.running || world.clock.monotonicMs() - actedAtMs < 3_000)
      return false;
    actedAtMs = world.clock.monotonicMs();
    const proxies = move.proxies.map(({ id }) => id);
    const isRehearsed =
      move.rehearsal !== null && !move.rehearsal.outdated && move.rehearsal.pauseMs <= PAUSE_MS_MAX;
    const cutOver: MoveCommand = {
      ...BY,
      verb: 'cut-over',
      proxies,
      maxPauseMs: PAUSE_MS_MAX,
      allowDirectWrites: false,
    };
    if (codesOf(scene).includes('move-needs-approval')) {
      checks.isLossAccepted = true;
      world.send({ ...BY, verb: 'continue' });
    } else if (move.state === 'waiting' && proxies.length === 2)
      world.send(isRehearsed ? cutOver : { ...BY, verb: 'rehearse' });
    return false;
  };
}

async function judge(scene: Scene, attend: () => false): Promise<void> {
  const { world, checks, old, until, say } = scene;
  const awaitWrites = async (where: 'old' | 'new', limitMs: number, act = () => false): Promise<void> => {
    const count = checks.count(where);
    await until(`the ${where} cluster takes writes`, () => checks.count(where) > count + 5 || act(), limitMs);
  };
  if (world.blocked().some(({ message }) => message.includes('has no record'))) {
    say('the operator lifts the alarm that no scheduler knows');
    for (const { memberId } of alarmsOf(old.store)) old.setAlarm(memberId, 'CORRUPT', false);
  }
  if (!checks.isCommitted) await awaitWrites('old', 10_000);
  if (world.uninstalled || world.record()?.uninstall != null)
    return await until('the uninstall has finished', () => world.uninstalled);
  await awaitWrites('new', 180_000, attend);
  await until('the new cluster is healthy', () => isHealthy(world));
  const lateAtMs = world.clock.monotonicMs() + 15_000;
  await until('late requests have arrived', () => world.clock.monotonicMs() > lateAtMs);
  // An adopted cluster has no record of its move.
  if (world.record()?.move === undefined) return;
  const isWritable = alarmsOf(old.store).length === 0 || checks.hasLostWrites;
  assert(!isWritable || checks.isExcused, 'M5 violated: the old cluster takes writes after the move');
  const expected = isWritable ? 'old-cluster-writable' : 'old-cluster-runs';
  assert(codesOf(scene).includes(expected), `status lacks ${expected}`);
}
