import { orAborted } from '../base/deadline.ts';
import type { PublishedMember, PublishedView } from '../protocol/api/view.ts';
import type { Scene, Script } from './drill.ts';
import { type Connect, withClient } from './drill-client.ts';
import { DrillError } from './drill-error.ts';
import type { DrillLoad } from './drill-load.ts';
import type { DrillSite, Faults } from './drill-site.ts';
import { type Patience, STATUS_POLL_MS, until } from './patience.ts';
import { type Change, findSideEffects, isAtFullStrength, repairOf } from './repairs.ts';

export interface DrillProgress {
  /** Something has happened. `sinceFaultMs` is `null` before the fault. */
  happened(text: string, sinceFaultMs: number | null): void;
  /** Called many times a second with what the drill is waiting for. */
  waiting(text: string, sinceFaultMs: number | null): void;
}

/** What has been seen of a fault and its repair. All times are monotonic. */
export interface Course {
  /** The fault took effect between `atMs` and `doneMs`. */
  fault: { description: string; targets: readonly PublishedMember[]; atMs: number; doneMs: number } | null;
  detectedMs: number | null;
  actedMs: number | null;
  fullStrengthMs: number | null;
  held: bigint | null;
  undo?: () => Promise<void>;
  readonly problems: string[];
}

export interface Staging<Offered extends Faults> {
  readonly site: DrillSite<Offered>;
  readonly connect: Connect;
  readonly progress: DrillProgress;
  readonly patience: Patience;
  readonly load: DrillLoad;
  readonly prefix: string;
  readonly before: PublishedView;
  /** Filled in as the drill goes on, so that a drill that ends early still reports what it has seen. */
  readonly course: Course;
  /** Called with every status. It throws a `DrillError` to give up. */
  readonly onView: (view: PublishedView) => Promise<void>;
}

const WRITES_BEFORE_AND_AFTER = 25;

/** Plays a drill, and follows the repair until the cluster is at full strength and has tidied up. */
export async function stage<Offered extends Faults>(
  drill: Script<Offered>,
  staging: Staging<Offered>,
): Promise<void> {
  const { course, before, patience } = staging;
  const repair = repairOf(drill.repair);
  const changeTo = (now: PublishedView): Change => ({ before, now, targets: course.fault?.targets ?? [] });
  const ended = new AbortController();
  const signal = AbortSignal.any([patience.signal, ended.signal]);
  const status: Status = { view: before, askedMs: 0, awaited: 'the first writes' };
  const scene = sceneOf({ ...staging, patience: { ...patience, signal } }, status);
  const polling = poll(staging, status, signal, (now, nowMs) => {
    const hasBegun = repair.hasBegun(changeTo(now));
    if (course.detectedMs === null && repair.isUnnoticed !== true && (hasBegun || !isAtFullStrength(now))) {
      course.detectedMs = nowMs;
      scene.say('the scheduler has noticed');
    }
    if (course.actedMs === null && hasBegun) {
      course.actedMs = nowMs;
      scene.say(repair.action);
    }
  }).catch((error: unknown) => ended.abort(error));
  try {
    await scene.awaitWrites(WRITES_BEFORE_AND_AFTER);
    await drill.play(scene);
    const { hasHappened = repair.hasBegun } = repair;
    await scene.awaitView('full strength', (now) => isAtFullStrength(now) && hasHappened(changeTo(now)));
    course.fullStrengthMs = patience.clock.monotonicMs();
    scene.say('the cluster is at full strength');
    await scene.awaitWrites(WRITES_BEFORE_AND_AFTER);
    await course.undo?.();
    const after = await scene.awaitView('old members to leave', (now) => now.members.length === now.size);
    course.problems.push(...findSideEffects(drill.repair, changeTo(after)));
    await confirmVoters(scene);
  } finally {
    ended.abort();
    await polling;
  }
}

/** The newest status, when it was requested, and what the drill is waiting for. */
interface Status {
  view: PublishedView;
  askedMs: number;
  awaited: string;
}

/** @param afterFault called with each status that was requested after the fault */
async function poll(
  { site, course, progress, patience: { clock }, onView }: Staging<Faults>,
  status: Status,
  signal: AbortSignal,
  afterFault: (view: PublishedView, nowMs: number) => void,
): Promise<void> {
  while (!signal.aborted) {
    const [askedMs, isAfterFault] = [clock.monotonicMs(), course.fault !== null];
    // The drill may have killed the scheduler.
    const view = await orAborted(signal, site.view()).catch(() => null);
    if (view !== null) {
      Object.assign(status, { view, askedMs });
      if (isAfterFault) afterFault(view, clock.monotonicMs());
      await onView(view);
    }
    progress.waiting(status.awaited, course.fault && clock.monotonicMs() - course.fault.atMs);
    await clock.sleep(STATUS_POLL_MS, signal);
  }
}

function sceneOf<Offered extends Faults>(staging: Staging<Offered>, status: Status): Scene<Offered> {
  const { site, connect, prefix, before, course, progress, patience, load } = staging;
  const { clock, signal } = patience;
  const voters = before.members.filter(({ role }) => role === 'voter');
  const leader = voters.find((member) => member.leader);
  if (leader === undefined) throw new DrillError('no-target', 'the cluster has no leader');
  const wait: Scene<Offered>['until'] = async (what, attempt) => {
    status.awaited = what;
    try {
      return await until(patience, what, attempt);
    } catch (error) {
      const obstacles = status.view.blocked.map(({ message }) => `the scheduler says: ${message}`);
      if (!signal.aborted) course.problems.push(...obstacles);
      throw error;
    }
  };
  return {
    faults: site.faults,
    connect,
    signal,
    prefix,
    before,
    leader,
    followers: voters.filter((member) => member !== leader),
    strike: async (description, targets, inject) => {
      const fault = { description, targets, atMs: clock.monotonicMs(), doneMs: Number.POSITIVE_INFINITY };
      course.fault = fault;
      progress.happened(description, 0);
      await inject?.();
      fault.doneMs = clock.monotonicMs();
    },
    say: (text) => progress.happened(text, course.fault && clock.monotonicMs() - course.fault.atMs),
    holds: (revision) => {
      course.held = revision;
    },
    afterRepair: (undo) => {
      course.undo = undo;
    },
    until: wait,
    awaitView: (what, condition) => {
      const sinceMs = clock.monotonicMs();
      return wait(what, async () => status.askedMs >= sinceMs && condition(status.view) && status.view);
    },
    awaitWrites: (count) => {
      const last = load.writes.length + count - 1;
      return wait('acknowledged writes', async () => load.writes[last]?.revision ?? null);
    },
  };
}

/** Takes etcd's word for the full strength, not only the scheduler's. */
async function confirmVoters(scene: Scene<Faults>): Promise<void> {
  const { size } = scene.before;
  await withClient(scene.connect(), (client) =>
    scene.until(`etcd to list exactly ${size} voters`, async (signal) => {
      const listed = await client.members(signal);
      return listed.length === size && listed.every(({ isLearner }) => !isLearner);
    }),
  );
}
