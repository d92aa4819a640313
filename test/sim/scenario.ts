import { assert } from '../../src/base/assert.ts';
import { crashLoopScriptOf } from './crash-loop-run.ts';
import { describeCrash } from './crash-point.ts';
import { cureScriptOf } from './cure-run.ts';
import { damageScriptOf } from './damage-run.ts';
import { FAULTS, faultsIn, losesData } from './faults.ts';
import { ARCHIVE_THEME, startWithUnusableArchive } from './faults-of-archives.ts';
import { startMessageFaults } from './faults-of-network.ts';
import { harmScriptOf } from './harm-run.ts';
import { noObstacles } from './liveness-check.ts';
import { moveScriptOf } from './move-run.ts';
import { obstaclesScriptOf } from './obstacles-run.ts';
import { outvotingScriptOf } from './outvoting-run.ts';
import { type Chance, createChance, type RandomStream } from './prng.ts';
import {
  endWithDisaster,
  forgetRecovery,
  runComplicatedDisaster,
  runPlainDisaster,
  strikeWithoutStore,
  worldFor,
} from './recovery/disaster-run.ts';
import { MEMBER_SIZES, OLD_DATA_DISASTERS } from './recovery/old-data-disasters.ts';
import { loseLaunches, returnAfterLostEpoch, worldOfLostEpoch } from './recovery/returning-disks.ts';
import { secondSiteScriptOf } from './recovery/second-site.ts';
import { scaleDownScriptOf } from './scale-down-run.ts';
import { DISASTER_NAMES, type DisasterName, type ScenarioName } from './scenario-names.ts';
import { awaitLiveness, formCluster, isHealthy, settle } from './settling.ts';
import type { SimStorage } from './sim-config.ts';
import { sparesScriptOf } from './spares-run.ts';
import { leaveStrayReservation } from './stray-reservation.ts';
import { tlsScriptOf } from './tls-run.ts';
import { waitsScriptOf } from './waits-run.ts';
import { createWorld, type World, type WorldOptions } from './world.ts';

/** The result of one seeded run. A cluster forms, faults are injected and undone, and the cluster must recover. */
export interface Outcome {
  readonly seed: number;
  /** Hash of everything that happened. */
  readonly hash: string;
  /** Descriptions of the scenario's actions. */
  readonly plan: readonly string[];
  /** Names of the injected faults. */
  readonly faults: readonly string[];
  /** `null` if everything passed. */
  readonly failure: string | null;
  readonly story: readonly string[];
  /** Virtual time that has passed. */
  readonly virtualMs: number;
  readonly steps: number;
  /** The kinds of calls that the scheduler made. */
  readonly calls: ReadonlySet<string>;
  readonly crashes: readonly string[];
}

export interface ScenarioOptions {
  readonly seed: number;
  /** Default: `faults`. */
  readonly scenario?: ScenarioName;
  /** Default: `persistent`. With `sandbox`, data does not outlive its task, so more faults count as data loss. */
  readonly storage?: SimStorage;
  /**
   * A fault name prefix. Half of the injected faults are chosen from the matching ones. Defaults to the archive faults
   * if the run has an archive.
   */
  readonly theme?: string;
  /**
   * The name of the only fault to inject. The run then has two schedulers and three members, or one member with every
   * third seed. For a fault of the archive it also has an archive, which is unusable at first.
   */
  readonly fault?: string | undefined;
  /** For `disasters`: keeps a seed's disaster when others are added to the list. */
  readonly disaster?: DisasterName | undefined;
  /** Gives the network other delays once the cluster has formed. That finds a situation again which a seed has begun to miss. */
  readonly skippedDraws?: number | undefined;
  readonly debug?: boolean;
  readonly onLine?: (line: string) => void;
}

/** The fraction of runs that have two schedulers. */
const ELECTED_FRACTION = 0.3;
/** The fraction of runs that have an archive. */
const ARCHIVED_FRACTION = 0.3;
/** Among complicated disasters with an archive, the fraction in which it has a copy. */
const COPIED_FRACTION = 0.3;
/** Among runs with an archive, the fraction that start with an unreachable or non-empty archive. */
const UNUSABLE_ARCHIVE_FRACTION = 0.3;
/** The fraction of runs in which masters may fail. */
const MASTERS_FAIL_FRACTION = 0.25;
/** The fraction of runs in which wall clocks jump. */
const CLOCK_JUMP_FRACTION = 0.2;
/** The fraction of runs that end with a disaster. */
const DISASTER_FRACTION = 0.06;
const FIRST_MESSAGE_FAULTS_MS = 60_000;
const HOUR_MS = 3_600_000;

export async function runScenario(options: ScenarioOptions): Promise<Outcome> {
  const chance = createChance(options.seed);
  const random = chance.stream('scenario');
  const script = scriptOf(options, chance);
  const world = createWorld({
    ...script.world,
    seed: options.seed,
    skippedDraws: options.skippedDraws,
    ...(options.storage === undefined ? {} : { storage: options.storage }),
    debug: options.debug === true,
    ...(options.onLine === undefined ? {} : { onLine: options.onLine }),
  });
  const plan: string[] = [];
  const faults: string[] = [];
  let failure: string | null = null;
  const { stackTraceLimit } = Error;
  // A run creates thousands of errors. Capturing their stack traces is slow and only useful in a replay.
  if (options.onLine === undefined) Error.stackTraceLimit = 0;
  try {
    const say = (text: string) => {
      plan.push(text);
      world.story.add('scenario', text);
    };
    const storage = options.storage ?? 'persistent';
    const { theme = world.archive === null ? null : ARCHIVE_THEME } = options;
    const elected = world.zooKeeperHost === null ? '' : ', two schedulers';
    const hasArchive =
      world.archive === null ? '' : `, an archive${world.archive.copy ? ' with a copy' : ''}`;
    say(`${world.size} members on ${world.hosts.length} hosts${elected}${hasArchive}`);
    await script.play({
      world,
      random,
      jumps: chance.stream('clock jumps'),
      endings: chance.stream('endings'),
      archived: chance.stream('archived'),
      storage,
      theme,
      fault: options.fault,
      faults,
      say,
    });
  } catch (error) {
    failure = error instanceof Error ? (error.stack ?? error.message) : String(error);
  } finally {
    world.end();
    Error.stackTraceLimit = stackTraceLimit;
  }
  return {
    seed: options.seed,
    hash: world.story.hash(),
    plan,
    faults,
    failure,
    story: world.story.lines(),
    virtualMs: world.clock.monotonicMs(),
    steps: world.steps,
    calls: world.calls,
    crashes: world.crashes,
  };
}

interface Run {
  readonly world: World;
  readonly random: RandomStream;
  readonly jumps: RandomStream;
  readonly endings: RandomStream;
  readonly archived: RandomStream;
  readonly storage: SimStorage;
  readonly theme: string | null;
  readonly fault: string | undefined;
  /** Names of the injected faults. */
  readonly faults: string[];
  say(text: string): void;
}

interface Script {
  readonly world: Omit<WorldOptions, 'seed' | 'debug'>;
  play(run: Run): Promise<void>;
}

function scriptOf(
  { scenario = 'faults', seed, storage, fault, disaster }: ScenarioOptions,
  chance: Chance,
): Script {
  assert(scenario !== 'follower' && scenario !== 'slow-store', 'that scenario has a world of its own');
  const random = chance.stream('scenario');
  const worldOf = (name: DisasterName): Script['world'] => {
    const world = worldFor(name, random);
    if (!(name in OLD_DATA_DISASTERS) || storage !== 'persistent') return world;
    return { ...world, spec: { ...world.spec, resources: random.pick(MEMBER_SIZES) } };
  };
  if (scenario === 'tls') {
    const { world, play } = tlsScriptOf(seed, chance);
    return {
      world: { ...world, isArchived: chance.stream('archived').chance(ARCHIVED_FRACTION) },
      play: (run) =>
        play({ ...run, disturb: () => inject(run, { lost: 0 }), strike: () => endWithDisaster(run) }),
    };
  }
  if (scenario === 'crash-loop') return crashLoopScriptOf(seed, chance);
  if (scenario === 'waits') return waitsScriptOf(seed, chance);
  if (scenario === 'cure') return cureScriptOf(seed, chance);
  if (scenario === 'spares') return sparesScriptOf(seed);
  if (scenario === 'obstacles') return obstaclesScriptOf(seed, chance);
  if (scenario === 'damage') return damageScriptOf(seed, chance);
  if (scenario === 'outvoting') return outvotingScriptOf(seed, chance);
  if (scenario === 'scale-down') return scaleDownScriptOf(seed, chance);
  if (scenario === 'launches-lost') return { world: { size: 3, hosts: 3, latencyMs: 1 }, play: loseLaunches };
  if (scenario === 'old-majority-returns')
    return { world: worldOfLostEpoch(seed), play: returnAfterLostEpoch };
  if (scenario === 'second-site') return secondSiteScriptOf(seed, chance);
  if (scenario === 'move-in') return moveScriptOf(seed, chance);
  if (scenario === 'harm') return harmScriptOf(seed, chance);
  if (scenario === 'stray-reservation')
    return { world: { size: 3, hosts: 4, latencyMs: 1 }, play: leaveStrayReservation };
  if (scenario === 'recovery-forgotten')
    return { world: worldFor('partition-fenced', random), play: forgetRecovery };
  if (scenario === 'store-fails') return { world: worldFor('disks-lost', random), play: strikeWithoutStore };
  if (scenario === 'disasters') {
    // Consecutive seeds take the disasters in turn, so that a few dozen seeds cover them all.
    const name = disaster ?? DISASTER_NAMES[seed % DISASTER_NAMES.length] ?? 'disks-lost';
    const hasCopy = chance.stream('copied').chance(COPIED_FRACTION);
    return {
      world: { hasCopy, ...worldOf(name) },
      play: (run) => runComplicatedDisaster(run, name, chance.stream('store')),
    };
  }
  if (scenario !== 'faults')
    return { world: worldOf(scenario), play: (run) => runPlainDisaster(run, scenario) };
  if (fault !== undefined) {
    assert(
      FAULTS.some(({ name }) => name === fault),
      `there is no fault '${fault}'`,
    );
    const isArchived = fault.startsWith(ARCHIVE_THEME);
    return {
      world: { size: seed % 3 === 0 ? 1 : 3, hosts: 5, latencyMs: 1, isElected: true, isArchived },
      play: runFaults,
    };
  }
  const size = random.pick([1, 3, 3, 3, 5]);
  const world = {
    size,
    hosts: size + random.integer(1, 3),
    latencyMs: random.pick([0.3, 1, 5]),
    mastersFail: chance.stream('masters').chance(MASTERS_FAIL_FRACTION),
    isElected: chance.stream('schedulers').chance(ELECTED_FRACTION),
    isArchived: storage !== 'sandbox' && chance.stream('archived').chance(ARCHIVED_FRACTION),
  };
  return { world, play: runFaults };
}

/** Until the final disaster, at most a minority of the voters lose their data between two healthy states. */
async function runFaults(run: Run): Promise<void> {
  const { world, random, jumps, endings, archived, storage, say } = run;
  if (random.chance(0.5)) planCrash(world, random, say);
  const faultsEnded = new AbortController();
  if (jumps.chance(CLOCK_JUMP_FRACTION)) void jumpWallClocks(run, faultsEnded.signal);
  if (random.chance(0.1)) {
    startMessageFaults(run);
    void world.clock.sleep(FIRST_MESSAGE_FAULTS_MS).then(() => world.network.setMessageFaults(null));
  }
  if (world.archive !== null && (run.fault !== undefined || archived.chance(UNUSABLE_ARCHIVE_FRACTION)))
    await startWithUnusableArchive(world, archived, say);
  await formCluster(world, random.between(0, 20_000));
  const budget = { lost: 0 };
  const times = random.integer(1, 4);
  for (let count = 0; count < times; count += 1) {
    await inject(run, budget);
    await world.run(random.chance(0.4) ? random.between(0, 2_000) : random.between(0, 30_000));
    if (isHealthy(world)) budget.lost = 0;
  }
  say('no more faults');
  faultsEnded.abort();
  // A scheduler may refuse to act on an old record, and `settle` has the operator's answer to that.
  if (!world.isRecordRolledBack) await awaitLiveness(run, noObstacles());
  await settle(run);
  if (storage !== 'sandbox' && endings.chance(DISASTER_FRACTION))
    await endWithDisaster({ ...run, random: endings });
}

/** Makes the wall clocks jump at random times until the faults end. */
async function jumpWallClocks({ world, jumps, say }: Run, signal: AbortSignal): Promise<void> {
  for (;;) {
    await world.clock.sleep(jumps.pick([jumps.between(0, 5_000), jumps.between(0, 60_000)]), signal);
    if (signal.aborted) return;
    const jumpMs = jumps.pick([jumps.integer(-6 * HOUR_MS, 6 * HOUR_MS), jumps.integer(-90_000, 90_000)]);
    say(`the wall clocks jump by ${(jumpMs / 60_000).toFixed(1)} minutes`);
    world.clock.jumpWall(jumpMs);
  }
}

function planCrash(world: World, random: RandomStream, say: (text: string) => void): void {
  const kinds = ['any', 'any', 'save', 'call ACCEPT', 'call ACKNOWLEDGE', 'call KILL', ...ORDERS];
  const kind = random.pick(kinds);
  const plan = {
    kind,
    nth: kind === 'any' ? random.integer(1, 60) : random.integer(1, 3),
    when: random.pick(['before', 'sent', 'after'] as const),
    downMs: random.chance(0.8) ? random.between(10, 2_000) : random.between(2_000, 40_000),
  };
  say(describeCrash(plan));
  world.planCrash(plan);
}
const ORDERS = ['fence', 'prepare', 'start', 'member-add', 'member-remove', 'member-promote'].map(
  (kind) => `order ${kind}`,
);

interface Budget {
  /** Number of voters that have lost their data since the cluster was last healthy. */
  lost: number;
}

async function inject(run: Run, budget: Budget): Promise<void> {
  const { world, random, storage, say } = run;
  const seats = world.seatHosts();
  const host = random.pick(seats.length === 0 ? world.hosts : seats);
  const mayLose =
    budget.lost < Math.floor((world.size - 1) / 2) &&
    world.canLose(host) &&
    world.hosts.filter((other) => !world.isGone(other)).length > world.size;
  const all = faultsIn(world, storage);
  const harmful = all.filter((fault) => losesData(fault, storage));
  const harmless = all.filter((fault) => !losesData(fault, storage));
  const { theme } = run;
  const themed = theme === null ? [] : harmless.filter(({ name }) => name.startsWith(theme));
  const usual = mayLose ? [...harmless, ...harmless, ...harmful, ...harmful] : harmless;
  const fault =
    run.fault === undefined
      ? random.pick(themed.length > 0 && random.chance(0.5) ? themed : usual)
      : usual.find(({ name }) => name === run.fault);
  if (fault === undefined) return;
  run.faults.push(fault.name);
  if (random.chance(0.5)) planCrash(world, random, say);
  if (losesData(fault, storage)) budget.lost += 1;
  await fault.inject({
    world,
    random,
    storage,
    host,
    seats,
    say,
    undoAfter: async (durationMs, undo) => {
      if (random.chance(0.5)) {
        void world.clock.sleep(durationMs).then(undo);
        return;
      }
      await world.run(durationMs);
      undo();
    },
  });
}
