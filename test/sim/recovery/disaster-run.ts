import { assert } from '../../../src/base/assert.ts';
import { DAY_MS } from '../../../src/base/duration.ts';
import { RECOVERY_SPEC } from '../../reconcile/recovery-spec.ts';
import type { EtcdProcess } from '../model-etcd.ts';
import type { RandomStream } from '../prng.ts';
import type { DisasterName } from '../scenario-names.ts';
import { formCluster, HEALTHY_WITHIN_MS, isHealthy, settle } from '../settling.ts';
import type { World, WorldOptions } from '../world.ts';
import { CIRCUMSTANCES, complicate } from './complications.ts';
import { type Ending, replaceHardware, type Stage, sceneOf, waitFor } from './disaster.ts';
import { DISASTERS } from './disasters.ts';
import { createOperator, PATIENCE_MS } from './operator.ts';

export interface DisasterRun extends Stage {
  /** Collects the names of everything that goes wrong. */
  readonly faults: string[];
}

/** Chooses a world in which the disaster can happen. Its timeouts are short, so that a run is cheap. */
export function worldFor(name: DisasterName, random: RandomStream): Omit<WorldOptions, 'seed' | 'debug'> {
  const { sizes = [1, 3, 3, 5], needs, options } = DISASTERS[name];
  const size = random.pick(sizes);
  // A seat is abandoned before its host is fenced, and the checks allow that only after --unreachable-timeout.
  const timeouts = { reseedTimeoutMs: 21_000, prepareTimeoutMs: 8_000 };
  return {
    size,
    hosts: size + random.integer(1, size),
    latencyMs: random.pick([0.3, 1, 5]),
    mastersFail: random.chance(0.5),
    isElected: random.chance(0.4),
    isArchived: random.chance(0.5),
    spec: {
      volumeTimeoutMs: 25_000,
      ...(needs?.hasTls && { tls: { isRequired: true, lifetimeMs: 365 * DAY_MS } }),
      recovery: {
        ...RECOVERY_SPEC,
        ...timeouts,
        hasFenceCommand: random.chance(0.3),
        hasPowerCheck: random.chance(0.4),
        ...options,
      },
    },
    ...needs,
  };
}

/** Runs a disaster without complications. It must end in the expected way. */
export async function runPlainDisaster(run: DisasterRun, name: DisasterName): Promise<void> {
  await formCluster(run.world, run.random.between(3_000, 8_000));
  const ending = await strike({ ...run, isPlain: true }, name);
  const expected = [DISASTERS[name].ends].flat();
  if (!expected.includes(ending))
    throw new Error(`${name} ended as "${ending}" instead of "${expected.join('" or "')}"`);
  if (ending !== 'stuck') await repair(run);
}

/** The fraction of complicated disasters in which the scheduler's store fails. */
const STORE_FAILS_FRACTION = 0.15;

/**
 * Runs a disaster with random complications before, during and after the recovery.
 * @param store decides whether and when the store fails
 */
export async function runComplicatedDisaster(
  run: DisasterRun,
  name: DisasterName,
  store: RandomStream,
): Promise<void> {
  const { world, random } = run;
  const calm = new AbortController();
  const complications = random.pick([1, 2, 3, 4, 6]);
  for (let count = 0; count < complications; count += 1) void complicate(run, calm.signal);
  if (name === 'initial-snapshot') {
    // This cluster forms by a recovery, so the complications may keep it from becoming healthy without help.
    world.startScheduler();
    world.startWriter();
    await waitFor(world, () => isHealthy(world), PATIENCE_MS);
  } else await leadUp(run);
  const processes = [...world.etcd.running];
  if (store.chance(STORE_FAILS_FRACTION))
    void failStore({ ...run, random: store }, store.pick([0, store.between(0, 30_000)]));
  if ((await strike(run, name)) === 'stuck') return;
  if (random.chance(0.15) && (await strike(run, random.pick(UNIVERSAL_DISASTERS))) === 'stuck') return;
  calm.abort();
  if (random.chance(0.3)) await reviveOldProcess(run, processes);
  if (world.epochs.recoveries > 0 && random.chance(0.3)) {
    // Otherwise the old disks return to a scheduler that has forgotten the recovery.
    if (random.chance(0.5)) await repair(run);
    await loseRecord(run);
  }
  await repair(run);
}

/** The record is lost or rolled back after a recovery. Then disks return that hold writes which were not recovered. */
export async function forgetRecovery(run: DisasterRun): Promise<void> {
  await formCluster(run.world, 3_000);
  await strike(run, 'partition-fenced');
  await loseRecord(run);
  await repair(run);
}

/** The store fails, and then the quorum is lost. */
export async function strikeWithoutStore(run: DisasterRun): Promise<void> {
  await formCluster(run.world, 3_000);
  void failStore(run, 0);
  await run.world.run(run.random.between(1, 3_000));
  await strike(run, 'disks-lost');
  await repair(run);
}

async function failStore(run: DisasterRun, afterMs: number): Promise<void> {
  const { world, random } = run;
  if (afterMs > 0) await world.clock.sleep(afterMs);
  world.sickHost.store = random.pick(['refuses', 'hangs'] as const);
  note(run, `store ${world.sickHost.store}`);
  await world.clock.sleep(random.between(25_000, 50_000));
  run.say('the store works again');
  world.sickHost.store = 'works';
}

async function leadUp(run: DisasterRun): Promise<void> {
  const { world, random } = run;
  // Some clusters run long enough to have compacted their history.
  await formCluster(world, random.chance(0.1) ? random.between(60_000, 90_000) : random.between(0, 8_000));
  if (random.chance(0.5)) {
    const [circumstance, begin] = random.pick(Object.entries(CIRCUMSTANCES));
    note(run, circumstance);
    await begin(run);
    await world.run(random.pick([random.between(0, 50), random.between(0, 6_000)]));
  }
}

/** The disasters that can happen in any world. */
const UNIVERSAL_DISASTERS: readonly DisasterName[] = [
  'disks-lost',
  'hosts-rebuilt',
  'everything-lost',
  'nobody-vouches',
];

/** Ends a run of random faults with a disaster. */
export async function endWithDisaster(run: DisasterRun): Promise<void> {
  if ((await strike(run, run.random.pick(UNIVERSAL_DISASTERS))) !== 'stuck') await repair(run);
}

function note({ faults, say }: DisasterRun, name: string): void {
  faults.push(name);
  say(name);
}

/** Causes the disaster, and waits until the cluster serves again or has nothing left to recover from. */
async function strike(run: DisasterRun, name: DisasterName): Promise<Ending> {
  const { world } = run;
  const { recoveries } = world.epochs;
  note(run, name);
  await DISASTERS[name].strike(sceneOf(run));
  const operator = createOperator(run, run.random.pick(OVERRIDES));
  let troubleAtMs = world.clock.monotonicMs();
  const isOver = () => {
    const nowMs = world.clock.monotonicMs();
    operator.attend();
    operator.attendAdoption();
    if (!isServing(world)) troubleAtMs = nowMs;
    return operator.hasGivenUp || nowMs - troubleAtMs >= STEADY_MS;
  };
  await world.runUntil('the cluster serves again', isOver, HEALTHY_WITHIN_MS);
  if (operator.hasGivenUp) {
    const verdict = world.outlook()?.message;
    assert(!world.hasDisk(world.epochs.clusterId), `advice violated: a disk is left, but ${verdict}`);
    assert((await world.archivedRevision()) === 0, `advice violated: the archive has data, but ${verdict}`);
    return 'stuck';
  }
  if (world.epochs.recoveries === recoveries) return 'resumed';
  return world.record()?.recoveries.findLast(({ result }) => result !== null)?.by === null
    ? 'automatic'
    : 'approved';
}
const STEADY_MS = 3_000;
/** In a quarter of the disasters, the first approval names a source that may not be the best. */
const OVERRIDES = [null, null, null, null, null, null, 'disks', 'archive'] as const;

/** Whether the recorded cluster has a leader that the scheduler can see. */
function isServing(world: World): boolean {
  const record = world.record();
  const leader = world.etcd.leaderOf(record?.epoch.clusterId ?? '');
  return (
    leader !== null && world.responds(leader.host) && record?.outage === null && record.recovery === null
  );
}

async function repair(run: DisasterRun): Promise<void> {
  const { world } = run;
  // Members cannot be added while authentication is enabled.
  if (world.epochs.hasAuthentication) world.requireUser('no');
  replaceHardware(run);
  // Members that have outlived their agents may be the last copies, so they are ended only once they have a successor.
  await waitFor(world, () => world.hasDisk(world.epochs.clusterId) || !isServing(world), PATIENCE_MS);
  await settle(run, { approves: true, idleMs: 3_000, patienceMs: PATIENCE_MS });
}

/** Somebody starts an etcd of the old epoch by hand, on its old data and ports. */
async function reviveOldProcess(run: DisasterRun, processes: readonly EtcdProcess[]): Promise<void> {
  const { world, random } = run;
  const old = processes.find(
    ({ host, data, commandLine }) =>
      world.epochs.isOld(data.clusterId) &&
      data.members.size > 2 &&
      world.isOff(host) &&
      world.etcd.hasData(host, commandLine.dataDirectory),
  );
  if (old === undefined) return;
  note(run, 'old process returns');
  world.epochs.revived.add(old.data.memberId);
  world.network.heal(old.host);
  const process = await world.clock.during(world.etcd.processes(old.host).start(old.spec));
  await world.run(random.between(1_000, 10_000));
  if (!world.isMarkedGone(old.host)) world.startAgent(old.host);
  await waitFor(world, () => isHealthy(world), 10_000);
  process.signal('SIGKILL');
}

async function loseRecord(run: DisasterRun): Promise<void> {
  const { world, random } = run;
  const isRolledBack = random.chance(0.6);
  note(run, isRolledBack ? 'record rolled back' : 'record lost');
  world.killScheduler('together with its record', 3_000, 'all');
  await world.run(2_000);
  if (isRolledBack) world.rollBackRecord(random.integer(3, 50));
  else await world.wipeRecord();
  await world.run(random.between(0, 30_000));
}
