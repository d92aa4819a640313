import { expect } from 'vitest';
import { withDeadline } from '../../src/base/deadline.ts';
import { createEtcdClient } from '../../src/etcd/client.ts';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import type { EtcdMember } from '../../src/protocol/member-status.ts';
import { leaderId } from '../e2e/etcd-on-mesos.ts';
import { endpointAt } from '../member-access.ts';
import {
  PHASE_MS_MAX,
  type Trial as ProductionTrial,
  type SettledCluster,
  startTrial as startProductionTrial,
  watchMemberList,
} from '../production/trial.ts';
import type { Writer } from '../production/writer.ts';
import { clock, until } from '../wait.ts';

export { PHASE_MS_MAX, type SettledCluster, seatOf } from '../production/trial.ts';

/*
 * Runs operator commands against a cluster on a local Mesos. Meanwhile, a client writes continuously and every voter is
 * polled for availability.
 */

/** Milliseconds between two status requests to a voter. */
const STATUS_MS = 50;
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
  /** Kills the scheduler and starts the next one. */
  crash(): Promise<void>;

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
    trial.start(...(options.schedulerArgs ?? []));
    const initial = await trial.settled('the members');
    const writer = await trial.startWriter();
    const watch = watchVoters(trial);
    const operations = operationsOf(trial, writer, watch);
    return {
      ...trial,
      ...operations,
      initial,
      crash: async () => {
        await trial.scheduler().kill();
        trial.start(...(options.schedulerArgs ?? []));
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
  writer: Writer,
  watch: VoterWatch,
): Pick<OperationsTrial, 'command' | 'leader' | 'observe' | 'expectNoLostWrites'> {
  return {
    command: async (...args) => {
      const { code, stdout, stderr } = await trial.cli(...args);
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
  const polls = new Map<string, Promise<void>>();
  const stopListing = watchMemberList(trial.record, (members) => {
    refreshVoters(members, voters);
    for (const url of voters.keys()) {
      if (!polls.has(url))
        polls.set(
          url,
          pollVoter(url, voters, updateReport).finally(() => polls.delete(url)),
        );
    }
  });
  return {
    begin: () => {
      outMax = 0;
      out = new Set();
    },
    seen: () => ({ outMax, out }),
    stop: async () => {
      await stopListing();
      voters.clear();
      await Promise.all(polls.values());
    },
  };
}

function refreshVoters(
  members: readonly EtcdMember[],
  voters: Map<string, { readonly slot: string; isOut: boolean }>,
): void {
  const urls = new Map(
    members
      .filter(({ isLearner }) => !isLearner)
      .flatMap(({ clientUrls, name }) => clientUrls.map((url) => [url, name] as const)),
  );
  for (const url of voters.keys()) if (!urls.has(url)) voters.delete(url);
  for (const [url, slot] of urls) if (!voters.has(url)) voters.set(url, { slot, isOut: false });
}

/** Polls one voter's status until the voter is removed from `voters`. */
async function pollVoter(
  url: string,
  voters: ReadonlyMap<string, { isOut: boolean }>,
  note: () => void,
): Promise<void> {
  const client = createEtcdClient(endpointAt(url), clock);
  try {
    for (;;) {
      const isOut = !(await isResponding(client));
      const voter = voters.get(url);
      if (voter === undefined) return;
      voter.isOut = isOut;
      note();
      await clock.sleep(STATUS_MS);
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
