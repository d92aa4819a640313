import { describeCrash } from './crash-point.ts';
import { faultsIn, losesData } from './faults.ts';
import { ARCHIVE_THEME, startWithUnusableArchive } from './faults-of-archives.ts';
import { startMessageFaults } from './faults-of-network.ts';
import { resumeAll } from './faults-of-pods.ts';
import { forceDefragmentation } from './faults-of-space.ts';
import { loseMajority } from './majority-lost.ts';
import { createChance, type RandomStream } from './prng.ts';
import type { SimStorage } from './sim-config.ts';
import { createWorld, type World, type WorldOptions } from './world.ts';

/**
 * The result of one seeded run. A cluster forms, faults are injected and undone, and the cluster must recover. At most
 * a minority of the voters permanently lose their data between two healthy states.
 */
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
  /** Default: `persistent`. With `sandbox`, data does not outlive its task, so more faults count as data loss. */
  readonly storage?: SimStorage;
  /**
   * A fault name prefix. Half of the injected faults are chosen from the matching ones. Defaults to the archive faults
   * if the run has an archive.
   */
  readonly theme?: string;
  readonly debug?: boolean;
  readonly onLine?: (line: string) => void;
  /** Replaces components of the simulation with faulty ones. */
  readonly faultyParts?: WorldOptions['faultyParts'];
}

/** The fraction of runs that have two schedulers. */
const ELECTED_FRACTION = 0.3;
/** The fraction of runs that have an archive. */
const ARCHIVED_FRACTION = 0.3;
/** Among runs with an archive, the fraction that start with an unreachable or non-empty archive. */
const UNUSABLE_ARCHIVE_FRACTION = 0.3;
/** The fraction of runs in which masters may fail. */
const MASTERS_FAIL_FRACTION = 0.25;
/** The fraction of runs in which wall clocks jump. */
const CLOCK_JUMP_FRACTION = 0.2;
/** The fraction of runs that end by destroying a majority of the members. */
const MAJORITY_LOST_FRACTION = 0.06;
const FIRST_MESSAGE_FAULTS_MS = 60_000;
const HEALTHY_WITHIN_MS = 15 * 60_000;
const IDLE_MS = 15_000;
const HOUR_MS = 3_600_000;
/** Maximum number of scheduler passes in a virtual minute without faults, with a client that writes steadily. */
const PASSES_PER_MINUTE_MAX = 150;

export async function runScenario(options: ScenarioOptions): Promise<Outcome> {
  const chance = createChance(options.seed);
  const random = chance.stream('scenario');
  const size = random.pick([1, 3, 3, 3, 5]);
  const world = createWorld({
    seed: options.seed,
    size,
    hosts: size + random.integer(1, 3),
    latencyMs: random.pick([0.3, 1, 5]),
    mastersFail: chance.stream('masters').chance(MASTERS_FAIL_FRACTION),
    isElected: chance.stream('schedulers').chance(ELECTED_FRACTION),
    isArchived: options.storage !== 'sandbox' && chance.stream('archived').chance(ARCHIVED_FRACTION),
    ...(options.storage === undefined ? {} : { storage: options.storage }),
    debug: options.debug === true,
    ...(options.onLine === undefined ? {} : { onLine: options.onLine }),
    ...(options.faultyParts === undefined ? {} : { faultyParts: options.faultyParts }),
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
    await runPhases({
      world,
      random,
      jumps: chance.stream('clock jumps'),
      endings: chance.stream('endings'),
      archived: chance.stream('archived'),
      storage,
      theme,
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
  /** Names of the injected faults. */
  readonly faults: string[];
  say(text: string): void;
}

async function runPhases(run: Run): Promise<void> {
  const { world, random, jumps, endings, archived, storage, say } = run;
  const elected = world.zooKeeperHost === null ? '' : ', two schedulers';
  const hasArchive = world.archive === null ? '' : ', an archive';
  say(`${world.size} members on ${world.hosts.length} hosts${elected}${hasArchive}`);
  if (random.chance(0.5)) planCrash(world, random, say);
  const faultsEnded = new AbortController();
  if (jumps.chance(CLOCK_JUMP_FRACTION)) void jumpWallClocks(run, faultsEnded.signal);
  if (random.chance(0.1)) {
    startMessageFaults(run);
    void world.clock.sleep(FIRST_MESSAGE_FAULTS_MS).then(() => world.network.setMessageFaults(null));
  }
  if (world.archive !== null && archived.chance(UNUSABLE_ARCHIVE_FRACTION))
    await startWithUnusableArchive(world, archived, say);
  world.startScheduler();
  await world.runUntil('the cluster has formed and is healthy', () => isHealthy(world), HEALTHY_WITHIN_MS);
  world.startWriter();
  await world.run(random.between(0, 20_000));
  const budget = { lost: 0 };
  const times = random.integer(1, 4);
  for (let count = 0; count < times; count += 1) {
    await inject(run, budget);
    await world.run(random.chance(0.4) ? random.between(0, 2_000) : random.between(0, 30_000));
    if (isHealthy(world)) budget.lost = 0;
  }
  say('no more faults');
  faultsEnded.abort();
  await heal(world);
  let resumedAtMs = world.clock.monotonicMs();
  const isHealthyAgain = () => {
    // Commands may have been lost, so the operator repeats them.
    if (world.clock.monotonicMs() - resumedAtMs > RESUME_AGAIN_MS && isAnythingPaused(world)) {
      resumedAtMs = world.clock.monotonicMs();
      resumeAll(world);
    }
    requestFittingSize(world);
    forceDefragmentation(world);
    world.forceUpdate();
    return isHealthy(world);
  };
  if (world.isRecordRolledBack) await deleteRecord(run, isHealthyAgain);
  await world.runUntil('the cluster is healthy again', isHealthyAgain, HEALTHY_WITHIN_MS);
  await checkIdle(world);
  const problems = await world.archiveProblems();
  if (problems.length > 0) throw new Error(`the archive is invalid: ${problems.join('; ')}`);
  if (storage !== 'sandbox' && endings.chance(MAJORITY_LOST_FRACTION))
    await loseMajority(world, endings, say);
}

/**
 * A scheduler may detect that its cluster record is stale and refuse to act. If the cluster does not recover, the
 * operator removes the framework and the record, so that the next scheduler adopts the cluster.
 */
async function deleteRecord({ world, say }: Run, isHealthyAgain: () => boolean): Promise<void> {
  const untilMs = world.clock.monotonicMs() + OPERATOR_WAITS_MS;
  let isHealthyNow = false;
  const isOver = () => {
    isHealthyNow = isHealthyAgain();
    return isHealthyNow || world.clock.monotonicMs() >= untilMs;
  };
  await world.runUntil(
    'the cluster is healthy, or an operator gives up waiting',
    isOver,
    OPERATOR_WAITS_MS + 1_000,
  );
  if (isHealthyNow) return;
  say('an operator deletes the record');
  world.killScheduler('together with its record', 10_000, 'all');
  await world.tearDown();
  await world.run(5_000);
  await world.wipeRecord();
}
const OPERATOR_WAITS_MS = 5 * 60_000;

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

const RESUME_AGAIN_MS = 20_000;

/** Whether any plan or pod is paused. */
function isAnythingPaused(world: World): boolean {
  const record = world.record();
  return (
    record !== null && (record.plans.paused.length > 0 || record.seats.some((seat) => seat.paused !== null))
  );
}

/** Whether the cluster and the scheduler are healthy and have finished their work. */
function isHealthy(world: World): boolean {
  return world.schedulerRuns && world.problems().length === 0;
}

/** The cluster must stay healthy, and the scheduler must have nothing to do. */
async function checkIdle(world: World): Promise<void> {
  const before = world.passes();
  const requestsBefore = world.masterRequests();
  await world.run(IDLE_MS);
  const problems = world.problems();
  if (problems.length > 0) throw new Error(`the cluster did not stay healthy: ${problems.join('; ')}`);
  const requests = world.masterRequests() - requestsBefore;
  if (requests > IDLE_REQUESTS_MAX) throw new Error(`${requests} calls to the master while idle`);
  const passes = ((world.passes() - before) * 60_000) / IDLE_MS;
  // The limit scales with the cluster size, because each member's report of a write triggers a separate pass.
  if (passes > PASSES_PER_MINUTE_MAX * (1 + world.size)) {
    throw new Error(`the scheduler spins: ${Math.round(passes)} passes per minute while idle`);
  }
}

/** The maximum number of calls to the master during {@link checkIdle}. Allows for a resubscription. */
const IDLE_REQUESTS_MAX = 60;

/** Undoes all faults that can be undone. */
async function heal(world: World): Promise<void> {
  world.planCrash(null);
  await world.announceMaintenance([]);
  for (const host of world.hosts) if (!world.isGone(host)) await world.reactivate(host);
  world.network.healAll();
  world.archive?.heal();
  world.deny([]);
  world.endAbandoned();
  for (const host of world.hosts) world.slowDisk(host, 0);
  for (const host of world.hosts) if (!world.isGone(host)) world.startAgent(host);
  world.startScheduler();
  resumeAll(world);
  await world.run(1);
}

/** Retries an unanswered resize request. If there are too few hosts for that size, requests a size that fits. */
function requestFittingSize(world: World): void {
  const hosts = world.hosts.filter((host) => !world.isGone(host)).length;
  const fits = world.requestedSize <= hosts ? undefined : ([5, 3, 1].find((size) => size <= hosts) ?? 1);
  world.repeatSizeRequest(fits);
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
  const fault = random.pick(themed.length > 0 && random.chance(0.5) ? themed : usual);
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
