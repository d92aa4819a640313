import { withDeadline } from '../base/deadline.ts';
import { describeError } from '../base/errors.ts';
import type { PublishedMember, PublishedView } from '../protocol/api/view.ts';
import type { Scene } from './drill.ts';
import { withClient } from './drill-client.ts';
import { DrillError } from './drill-error.ts';
import type { CopyFaults, MemberProcesses } from './drill-site.ts';
import type { Ledger } from './ledger.ts';
import { killEtcd, killSupervisor, loseHost } from './member-drills.ts';
import { until } from './patience.ts';
import { isSettled, memberAt } from './repairs.ts';
import { type DrillWorld, patienceFor, runDrill } from './run-drill.ts';

/* The four drills of `etcd-mesos local up --check`. They also check how the scheduler treats Mesos and etcd. */

export interface LocalCheckStep {
  readonly name: string;
  readonly done: string;
  readonly seen: string;
  /** The time from the fault until all members were healthy and no membership change was in progress. */
  readonly wholeAfterMs: number | null;
  /** The longest time without an acknowledged write. */
  readonly withoutWritesMs: number;
  /** Empty if the step passed. */
  readonly problems: readonly string[];
}

export interface LocalCheckReport {
  readonly ok: boolean;
  readonly steps: readonly LocalCheckStep[];
  readonly acknowledgedWrites: number;
  /** Acknowledged writes that are missing from a member, each as `<key> at <member URL>`. */
  readonly missingWrites: readonly string[];
}

type World = DrillWorld<CopyFaults>;

interface Step {
  /** Identifies the step in the `--json` output, so it must not change. */
  readonly name: string;
  readonly slot: string;
  readonly repair: 'same-task' | 'same-member' | 'new-member';
  /** The process whose ID the output names. */
  readonly kills?: keyof MemberProcesses;
  play(scene: Scene<CopyFaults>, member: PublishedMember, processes: MemberProcesses): Promise<void>;
}

const STEPS: readonly Step[] = [
  { name: 'etcd killed', slot: 'etcd-0', repair: 'same-task', kills: 'etcd', play: killEtcd },
  {
    name: 'supervisor killed',
    slot: 'etcd-1',
    repair: 'same-member',
    kills: 'supervisor',
    play: killSupervisor,
  },
  { name: 'host lost', slot: 'etcd-2', repair: 'new-member', play: loseHost },
  {
    name: 'agent out of sight, then back',
    slot: 'etcd-0',
    repair: 'new-member',
    play: async (scene, member, { etcd, supervisor }) => {
      const { faults, signal } = scene;
      await scene.strike(
        `paused ${member.hostname} long enough for its member to be replaced`,
        [member],
        () => faults.pauseAgent(member, signal),
      );
      scene.afterRepair(async () => {
        if (!supervisor.isAlive())
          throw new Error(`the task of ${member.slot} exited while its agent was unreachable`);
        await faults.resumeAgent(member, signal);
        await scene.until(
          `the old task of ${member.slot} to be stopped`,
          async () => !supervisor.isAlive() && !etcd.isAlive(),
        );
      });
    },
  },
];

const POLL_MS = 50;
const LISTING_MS_MAX = 500;

export async function runCheck(
  world: World,
  note: (line: string) => void,
  signal: AbortSignal,
): Promise<LocalCheckReport> {
  const results: { readonly step: LocalCheckStep; readonly ledger: Ledger }[] = [];
  for (const step of STEPS) {
    note(step.name);
    results.push(await runStep(world, step, signal));
  }
  // Every member must have the writes of all steps, even if it has joined later.
  const view = await world.site.view();
  const missingWrites: string[] = [];
  for (const url of view.endpoints.client) {
    for (const { ledger } of results) {
      const keys = await withClient(world.connect({ url }), (client) =>
        until(patienceFor(world.clock, view, signal), `${url} to respond`, (limit) =>
          ledger.missingFrom(client, limit),
        ),
      );
      missingWrites.push(...keys.map((key) => `${key} at ${url}`));
    }
  }
  const steps = results.map(({ step }) => step);
  return {
    ok: missingWrites.length === 0 && steps.every(({ problems }) => problems.length === 0),
    steps,
    acknowledgedWrites: results.reduce((sum, { ledger }) => sum + ledger.acknowledged(), 0),
    missingWrites,
  };
}

async function runStep(
  world: World,
  { name, slot, repair, kills, play }: Step,
  signal: AbortSignal,
): Promise<{ readonly step: LocalCheckStep; readonly ledger: Ledger }> {
  const settled = async (): Promise<PublishedView> =>
    await until(
      patienceFor(world.clock, await world.site.view(), signal),
      'all members to be healthy',
      async () => {
        const view = await world.site.view();
        return isSettled(view) && view;
      },
    );
  const before = await settled();
  const old = memberAt(before, slot);
  if (old === undefined)
    throw new DrillError('no-target', `${slot} is missing from the scheduler’s member list`);
  const processes = world.site.faults.findProcesses(old);
  const watch = watchMembership(world);
  const { report, ledger } = await runDrill(
    { name: 'check', repair, play: (scene) => play(scene, old, processes) },
    world,
    signal,
  ).finally(watch.stop);
  signal.throwIfAborted();
  const problems = [...report.problems];
  const { fullStrengthMs } = report.times;
  let seen = 'did not recover in time';
  const asProblem = (error: unknown): null => {
    signal.throwIfAborted();
    problems.push(describeError(error));
    return null;
  };
  const after = fullStrengthMs === null ? null : await settled().catch(asProblem);
  if (after !== null) {
    const now = memberAt(after, slot) ?? old;
    seen = describeChange(old, now);
    problems.push(...findNameProblems(before, after, repair === 'same-task' ? null : slot));
    if (repair === 'new-member' && !watch.learners.has(now.memberId ?? ''))
      problems.push(`the new member ${now.memberId} was never seen as a learner`);
    if (processes.etcd.isAlive()) problems.push(`the old etcd (pid ${processes.etcd.pid}) is still running`);
  }
  if (watch.votersMax() > before.size)
    problems.push(
      `the cluster had ${watch.votersMax()} voters at one point, but the limit is ${before.size}`,
    );
  const done = `${report.fault ?? name}${kills === undefined ? '' : ` (pid ${processes[kills].pid})`}`;
  const withoutWritesMs = report.longestPauseMs ?? 0;
  return { ledger, step: { name, done, seen, wholeAfterMs: fullStrengthMs, withoutWritesMs, problems } };
}

/** Polls etcd's member list, and records all learners and the highest number of voters. */
function watchMembership({ clock, connect }: World) {
  const ended = new AbortController();
  const learners = new Set<string>();
  let votersMax = 0;
  const watching = withClient(connect(), async (client) => {
    while (!ended.signal.aborted) {
      const listed = await withDeadline(clock, LISTING_MS_MAX, ended.signal, client.members).catch(() => []);
      votersMax = Math.max(votersMax, listed.filter((one) => !one.isLearner).length);
      for (const one of listed) if (one.isLearner) learners.add(one.id);
      await clock.sleep(POLL_MS, ended.signal);
    }
  });
  return {
    learners,
    votersMax: () => votersMax,
    stop: async (): Promise<void> => {
      ended.abort();
      await watching;
    },
  };
}

/** @param relaunched the only slot whose DNS name task must have been replaced */
function findNameProblems(
  before: PublishedView,
  after: PublishedView,
  relaunched: string | null,
): readonly string[] {
  return before.members.flatMap(({ slot, nameTask }) => {
    const isSame = memberAt(after, slot)?.nameTask?.task === nameTask?.task;
    if (isSame !== (slot === relaunched)) return [];
    return [`the DNS name task of ${slot} was ${isSame ? 'not replaced' : 'replaced unexpectedly'}`];
  });
}

function describeChange(before: PublishedMember, after: PublishedMember): string {
  if (after.memberId !== before.memberId) {
    return `${before.slot}: learner ${after.memberId} replaced ${before.memberId} and is now a voter on ${after.hostname}`;
  }
  if (after.task !== before.task)
    return `${before.slot}: same member ${after.memberId}, new task on ${after.hostname}`;
  return `${before.slot}: same member ${after.memberId}, same task, etcd restarted`;
}
