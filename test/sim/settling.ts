import { TLS_VERBS } from '../../src/reconcile/commands/tls-commands.ts';
import { createCopyArbiter } from './damage-operator.ts';
import { resumeAll } from './faults-of-pods.ts';
import { followQuotaAdvice } from './faults-of-quotas.ts';
import { forceDefragmentation } from './faults-of-space.ts';
import { LIVE_WITHIN_MS, livenessProblems, type Obstacles } from './liveness-check.ts';
import type { Stage } from './recovery/disaster.ts';
import { createOperator } from './recovery/operator.ts';
import type { World } from './world.ts';

/* The healthy states with which every run begins and ends. */

export const HEALTHY_WITHIN_MS = 15 * 60_000;
/** Maximum number of scheduler passes in a virtual minute without faults, with a client that writes steadily. */
const PASSES_PER_MINUTE_MAX = 150;

/** Starts the cluster, and lets a client write to it for `writingMs`. */
export async function formCluster(world: World, writingMs: number): Promise<void> {
  world.startScheduler();
  await world.runUntil('the cluster has formed and is healthy', () => isHealthy(world), HEALTHY_WITHIN_MS);
  world.startWriter();
  await world.run(writingMs);
}

/**
 * Undoes all faults. The cluster must then become healthy and stay healthy for `idleMs`.
 * @param options.approves whether an operator approves a recovery if the scheduler asks
 * @param options.patienceMs how long the operator waits before deleting a record that was rolled back
 */
export async function settle(
  run: Stage,
  { approves = false, idleMs = 15_000, patienceMs = 5 * 60_000 } = {},
): Promise<void> {
  const { world } = run;
  const attend = createAttendance(run, { approves, off: [] });
  await world.announceMaintenance([]);
  await heal(world, []);
  const isHealthyAgain = () => {
    attend();
    requestFittingSize(world);
    return isHealthy(world);
  };
  if (world.isRecordRolledBack) await deleteRecord(run, isHealthyAgain, patienceMs);
  await world.runUntil('the cluster is healthy again', isHealthyAgain, HEALTHY_WITHIN_MS);
  await checkIdle(world, idleMs);
  checkStartsKnown(world);
  await awaitCopiedFull(world);
  const problems = await world.archiveProblems();
  if (problems.length > 0) throw new Error(`the archive is invalid: ${problems.join('; ')}`);
}

/**
 * Undoes the passing faults, but leaves the obstacles, the lost hosts and the maintenance schedule. The cluster must then
 * become all that the remaining hosts allow.
 */
export async function awaitLiveness(run: Stage, obstacles: Obstacles): Promise<void> {
  const { world } = run;
  const { off } = obstacles;
  const attend = createAttendance(run, { approves: false, off });
  await heal(world, off);

  const untilMs = world.clock.monotonicMs() + LIVE_WITHIN_MS;
  const isLive = (): boolean => {
    attend();
    world.repeatSizeRequest();
    const problems = livenessProblems(world, obstacles);
    if (problems.length === 0 || world.clock.monotonicMs() < untilMs) return problems.length === 0;

    const waits = world.blocked().map(({ code, message }) => `${code}: ${message}`);
    throw new Error(`liveness violated: ${[...problems, ...waits].join('; ')}`);
  };
  await world.runUntil('the cluster is live', isLive, 2 * LIVE_WITHIN_MS);
}

/** Returns what an operator does regularly while waiting for the cluster. The hosts in `off` stay off. */
function createAttendance(
  run: Stage,
  { approves, off }: { readonly approves: boolean; readonly off: readonly string[] },
): () => void {
  const { world } = run;
  const operator = createOperator(run);
  const arbitrate = createCopyArbiter(world);
  let resumedAtMs = world.clock.monotonicMs();
  return () => {
    // Commands may have been lost, so the operator repeats them.
    if (world.clock.monotonicMs() - resumedAtMs > RESUME_AGAIN_MS && isAnythingPaused(world)) {
      resumedAtMs = world.clock.monotonicMs();
      resumeAll(world);
    }
    if (approves) {
      operator.attend();
      giveUpLaterEpoch(run);
    }
    // The operator may have switched hosts off for a recovery, which is over or was refused.
    if ((world.record()?.outage ?? null) === null) startAgents(world, off);
    operator.tidyUp();
    operator.attendAdoption();
    forceDefragmentation(world);
    followQuotaAdvice(world);
    arbitrate();
    acceptTlsInterruption(world);
    world.forceUpdate();
  };
}

/** A change of TLS waits for consent if the cluster has only one member, even if it had more when the change began. */
function acceptTlsInterruption(world: World): void {
  const record = world.record();
  if (record?.size !== 1 || record.tls?.change?.forced === true) return;

  const advice = world.blocked().find(({ code }) => code === 'tls-waits')?.message ?? '';
  const [, advised, option] = /run etcd-mesos tls (\S+) --(force|interrupt)/.exec(advice) ?? [];
  const verb = TLS_VERBS.find((one) => one === advised);
  if (verb === undefined) return;

  world.send({
    kind: 'tls',
    verb,
    force: option === 'force',
    interrupt: option === 'interrupt',
    by: 'operator',
  });
}

/** The copy works in rounds. One round may copy a gap, and only the next one the full backup that follows the gap. */
async function awaitCopiedFull(world: World): Promise<void> {
  const revision = BigInt(world.view()?.archive?.lastFull?.revision ?? 0);
  const isCopied = (): boolean => BigInt(world.view()?.archive?.copy?.copiedRevision ?? revision) >= revision;
  await world.runUntil('the copy has reached the last full backup', isCopied, COPIED_WITHIN_MS);
}
const COPIED_WITHIN_MS = 60_000;

/**
 * A scheduler may detect that its cluster record is stale and refuse to act. If the cluster does not recover, the
 * operator removes the framework and the record, so that the next scheduler adopts the cluster.
 */
async function deleteRecord(
  { world, say }: Stage,
  isHealthyAgain: () => boolean,
  patienceMs: number,
): Promise<void> {
  const untilMs = world.clock.monotonicMs() + patienceMs;
  let isHealthyNow = false;
  const isOver = () => {
    isHealthyNow = isHealthyAgain();
    return isHealthyNow || world.clock.monotonicMs() >= untilMs;
  };
  await world.runUntil('the cluster is healthy, or an operator gives up waiting', isOver, patienceMs + 1_000);
  if (isHealthyNow) return;
  say('an operator deletes the record');
  world.killScheduler('together with its record', 10_000, 'all');
  await world.tearDown();
  await world.run(5_000);
  await world.wipeRecord();
}

/** Every agent that will return has, so the operator does what `status` advises for the lost members of a later epoch. */
function giveUpLaterEpoch({ world, say }: Stage): void {
  const isAdvised = world.blocked().some(({ message }) => /has reached epoch/.test(message));
  if (!isAdvised || world.site.bootstrap === 'restore') return;
  say('the schedulers restart with --bootstrap=restore');
  world.site.bootstrap = 'restore';
  world.killScheduler('to change an option', 1_000, 'all');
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
export function isHealthy(world: World): boolean {
  return world.schedulerRuns && world.problems().length === 0;
}

/** The cluster must stay healthy, and the scheduler must have nothing to do. */
async function checkIdle(world: World, idleMs: number): Promise<void> {
  const before = world.passes();
  const requestsBefore = world.masterRequests();
  await world.run(idleMs);
  const problems = world.problems();
  if (problems.length > 0) throw new Error(`the cluster did not stay healthy: ${problems.join('; ')}`);
  const requests = world.masterRequests() - requestsBefore;
  if (requests > IDLE_REQUESTS_MAX) throw new Error(`${requests} calls to the master while idle`);
  const passes = ((world.passes() - before) * 60_000) / idleMs;
  // The limit scales with the cluster size, because each member's report of a write triggers a separate pass.
  if (passes > PASSES_PER_MINUTE_MAX * (1 + world.size)) {
    throw new Error(`the scheduler spins: ${Math.round(passes)} passes per minute while idle`);
  }
}

/** Otherwise the member's data is not protected, and no rolling restart includes it. */
function checkStartsKnown(world: World): void {
  for (const { host, serving } of world.etcd.running) {
    const seat = world.record()?.seats.find((one) => one.host === host);
    if (serving && seat !== undefined && seat.data?.started !== true)
      throw new Error(`S5 violated: etcd serves on ${host}, but the record says that it has never started`);
  }
}

/** The maximum number of calls to the master during {@link checkIdle}. Allows for a resubscription. */
const IDLE_REQUESTS_MAX = 60;

/** Undoes all faults that can be undone, except that the hosts in `off` stay off. */
async function heal(world: World, off: readonly string[]): Promise<void> {
  world.planCrash(null);
  for (const host of world.hosts) if (!world.isGone(host)) await world.reactivate(host);
  world.network.healAll();
  world.archive?.heal();
  world.deny([]);
  world.endAbandoned();
  for (const host of world.hosts) world.slowDisk(host, 0);
  startAgents(world, off);
  world.startScheduler();
  resumeAll(world);
  await world.run(1);
}

function startAgents(world: World, off: readonly string[]): void {
  for (const host of world.hosts) if (!world.isGone(host) && !off.includes(host)) world.startAgent(host);
}

/** Retries an unanswered resize request. If there are too few hosts for that size, requests a size that fits. */
function requestFittingSize(world: World): void {
  const hosts = world.hosts.filter((host) => !world.isGone(host)).length;
  const fits = world.requestedSize <= hosts ? undefined : ([5, 3, 1].find((size) => size <= hosts) ?? 1);
  world.repeatSizeRequest(fits);
}
