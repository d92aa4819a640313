import { expect } from 'vitest';
import { withDeadline } from '../../src/base/deadline.ts';
import { createEtcdClient } from '../../src/etcd/client.ts';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import { type CliResult, runCli } from '../cli/run-cli.ts';
import { leaderId, listMembers } from '../e2e/etcd-on-mesos.ts';
import type { SchedulerProcess } from '../e2e/scheduler-process.ts';
import {
  PHASE_MS_MAX,
  type Trial as ProductionTrial,
  runUntilStopped,
  type SettledCluster,
  startTrial as startProductionTrial,
  type Writer,
} from '../production/trial.ts';
import { clock, until } from '../wait.ts';

export { PHASE_MS_MAX, type SettledCluster, seatOf } from '../production/trial.ts';

/*
 * Runs operator commands against a cluster on a local Mesos. Meanwhile, a client writes continuously and every voter is
 * polled for availability.
 */

/** Milliseconds between two status requests to a voter. */
const STATUS_MS = 20;
/** Milliseconds between two reads of the member list. */
const LIST_MS = 100;
/** A voter that does not respond within this time counts as unavailable. The value allows for a busy machine. */
const RESPONSE_MS_MAX = 2_000;
const NEVER = new AbortController().signal;

/** Measurements during an operation. */
export interface OperationReport {
  readonly tookMs: number;
  /** Number of writes acknowledged during the operation. */
  readonly written: number;
  /** The longest time without an acknowledged write. */
  readonly gapMs: number;
  /** The maximum number of voters that were unavailable at the same time. */
  readonly outMax: number;
  /** The slots of the voters that were unavailable at any point. */
  readonly out: ReadonlySet<string>;
}

export interface OperationsTrial extends ProductionTrial {
  /** Runs an `etcd-mesos` command against the current scheduler. */
  cli(...args: readonly string[]): Promise<CliResult>;
  /** Like `cli`, but returns stdout, and fails if the exit code is not 0. */
  command(...args: readonly string[]): Promise<string>;
  /** Kills the scheduler and starts the next one. */
  crash(): Promise<void>;
  /** The scheduler that was started last. */
  scheduler(): SchedulerProcess;
  /** Returns the leader's slot. */
  leader(): Promise<string>;
  /** Runs `operate`, waits until the cluster has no change in progress, and reports what was measured. */
  observe(
    what: string,
    operate: () => Promise<unknown>,
    condition?: Settled,
  ): Promise<OperationReport & { cluster: SettledCluster }>;
  /** Checks that every member has all acknowledged writes. */
  expectNoLostWrites(): Promise<void>;
}
type Settled = Parameters<ProductionTrial['settled']>[1];

/**
 * Starts a cluster and a client that writes continuously, and starts polling the voters.
 * @param options.agents the number of agents. Include a spare agent if the test moves a member.
 */
export async function startTrial(
  name: string,
  options: { readonly agents: number; readonly schedulerArgs?: readonly string[] },
): Promise<OperationsTrial & { readonly initial: SettledCluster }> {
  const trial = await startProductionTrial(name, options.agents);
  try {
    let scheduler: SchedulerProcess = trial.start(...(options.schedulerArgs ?? []));
    const initial = await trial.settled('the members');
    const writer = await trial.startWriter();
    const watch = watchVoters(trial);
    const operations = operationsOf(trial, { writer, watch, scheduler: () => scheduler });
    return {
      ...trial,
      ...operations,
      initial,
      start: (...args) => {
        scheduler = trial.start(...args);
        return scheduler;
      },
      crash: async () => {
        await scheduler.kill();
        scheduler = trial.start(...(options.schedulerArgs ?? []));
      },
      end: async (hasFailed) => {
        await watch.stop();
        await trial.end(hasFailed);
      },
    };
  } catch (error) {
    await trial.end(true);
    throw error;
  }
}

function operationsOf(
  trial: ProductionTrial,
  options: {
    readonly writer: Writer;
    readonly watch: VoterWatch;
    readonly scheduler: () => SchedulerProcess;
  },
): Pick<OperationsTrial, 'cli' | 'command' | 'scheduler' | 'leader' | 'observe' | 'expectNoLostWrites'> {
  const { writer, watch, scheduler } = options;
  const cli = async (...args: readonly string[]): Promise<CliResult> => {
    const url = await until('the scheduler to listen', PHASE_MS_MAX, () => scheduler().apiUrl());
    return await runCli([...args, '--scheduler', url], {}, null, PHASE_MS_MAX);
  };
  return {
    cli,
    scheduler,
    command: async (...args) => {
      const { code, stdout, stderr } = await cli(...args);
      expect(stderr).toBe('');
      expect(code, stdout).toBe(0);
      return stdout;
    },
    leader: async () =>
      await until('a leader', PHASE_MS_MAX, async () => {
        const { seats } = trial.record();
        const ids = await Promise.all(seats.map((seat) => leaderId(clientUrlOf(seat)).catch(() => null)));
        const [id] = ids.filter((leader) => leader !== null);
        return seats.find((seat) => seat.data?.memberId === id)?.slot;
      }),
    observe: async (what, operate, extraCondition) => {
      const sinceMs = clock.monotonicMs();
      const before = writer.ledger.acknowledged();
      watch.begin();
      await operate();
      const cluster = await trial.settled(`${what}: no change is in progress`, extraCondition);
      await writer.awaitWrite();
      const tookMs = clock.monotonicMs() - sinceMs;
      const written = writer.ledger.acknowledged() - before;
      const gapMs = writer.ledger.longestGapMs(sinceMs);
      const { outMax, out } = watch.seen();
      const seconds = (tookMs / 1000).toFixed(1);
      const slots = [...out].sort().join(', ') || 'none';
      console.log(
        `${what}: ${seconds} s, ${written} writes acknowledged, longest gap ${Math.round(gapMs)} ms; ` +
          `unavailable: ${slots}, at most ${outMax} at a time`,
      );
      return { tookMs, written, gapMs, outMax, out, cluster };
    },
    expectNoLostWrites: async () => {
      const cluster = await trial.settled('no change is in progress');
      await writer.stop();
      await trial.expectAllWrites(cluster, writer.ledger);
    },
  };
}

interface VoterWatch {
  /** Resets the measurements. */
  begin(): void;
  seen(): Pick<OperationReport, 'outMax' | 'out'>;
  stop(): Promise<void>;
}

/** Polls the status of each voter in a separate loop. */
function watchVoters(trial: ProductionTrial): VoterWatch {
  /** The voters, keyed by client URL. `isOut` is true if the last status request failed. */
  const voters = new Map<string, { readonly slot: string; isOut: boolean }>();
  let outMax = 0;
  let out = new Set<string>();
  const updateReport = (): void => {
    const unavailable = [...voters.values()].filter(({ isOut }) => isOut);
    outMax = Math.max(outMax, unavailable.length);
    for (const { slot } of unavailable) out.add(slot);
  };
  const stop = runUntilStopped(async (signal) => {
    const polls = new Map<string, Promise<void>>();
    while (!signal.aborted) {
      await refreshVoters(trial, voters);
      for (const url of voters.keys()) {
        if (polls.has(url)) continue;
        const poll = pollVoter(url, { voters, note: updateReport, signal }).finally(() => polls.delete(url));
        polls.set(url, poll);
      }
      await clock.sleep(LIST_MS, signal);
    }
    await Promise.all(polls.values());
  });
  return {
    begin: () => {
      outMax = 0;
      out = new Set();
    },
    seen: () => ({ outMax, out }),
    stop,
  };
}

/** Updates the voters from the member list of the first member that completes a linearizable read. */
async function refreshVoters(
  trial: ProductionTrial,
  voters: Map<string, { readonly slot: string; isOut: boolean }>,
): Promise<void> {
  for (const seat of trial.record().seats) {
    const members = await listMembers(clientUrlOf(seat)).catch(() => null);
    if (members === null) continue;
    const urls = new Map(
      members
        .filter(({ isLearner }) => !isLearner)
        .flatMap(({ clientUrls, name }) => clientUrls.map((url) => [url, name] as const)),
    );
    for (const url of voters.keys()) if (!urls.has(url)) voters.delete(url);
    for (const [url, slot] of urls) if (!voters.has(url)) voters.set(url, { slot, isOut: false });
    return;
  }
}

/** Polls one voter's status until the voter is removed from `voters`. */
async function pollVoter(
  url: string,
  options: {
    readonly voters: ReadonlyMap<string, { isOut: boolean }>;
    readonly note: () => void;
    readonly signal: AbortSignal;
  },
): Promise<void> {
  const { voters, note, signal } = options;
  const client = createEtcdClient({ url }, clock);
  try {
    for (;;) {
      const isOut = !(await isResponding(client));
      const voter = voters.get(url);
      if (voter === undefined || signal.aborted) return;
      voter.isOut = isOut;
      note();
      await clock.sleep(STATUS_MS, signal);
    }
  } finally {
    client.close();
  }
}

async function isResponding(client: ReturnType<typeof createEtcdClient>): Promise<boolean> {
  try {
    await withDeadline(clock, RESPONSE_MS_MAX, NEVER, async (signal) => await client.status(signal));
    return true;
  } catch {
    return false;
  }
}
