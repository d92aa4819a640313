import { globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'vitest';
import { createLedger, type Ledger, type LedgerOptions } from '../../src/drills/ledger.ts';
import type { LocalCluster } from '../../src/local/cluster/local-cluster.ts';
import { basicHeaders } from '../../src/mesos/credentials.ts';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import type { ClusterRecord } from '../../src/protocol/record/cluster-record.ts';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { createHttpTransport } from '../../src/runtime/http/http-transport.ts';
import {
  listMembers,
  readRecord,
  reservationsOfMaster,
  reservedResourcesOf,
  votersOf,
} from '../e2e/etcd-on-mesos.ts';
import { type SchedulerProcess, startScheduler, stateOf } from '../e2e/scheduler-process.ts';
import { agentNames, smallAgents } from '../e2e/small-agents.ts';
import { endpointAt } from '../member-access.ts';
import { type MesosOptions, startMesos } from '../mesos-under-test.ts';
import { createKvClient } from '../real-etcd/kv-client.ts';
import { clock, until } from '../wait.ts';

/*
 * Runs a cluster on a local Mesos, with three members by default. The tests inspect the cluster from the outside,
 * through the cluster record on disk, etcd's member list and the master's API.
 */

/** The timeout for each test step. The value allows for a busy machine. */
export const PHASE_MS_MAX = 120_000;
const RESPONSE_MS_MAX = 30_000;
/** Interval between two reads of the member list. */
const WATCH_MS = 100;

export const SLOTS = ['etcd-0', 'etcd-1', 'etcd-2'];

/** Default options of a scheduler. */
const DEFAULTS = [
  ['--cpus', '0.1'],
  ['--mem', '256'],
  ['--disk', '1024'],
] as const;

/** A cluster without a change in progress. */
export interface SettledCluster {
  readonly record: ClusterRecord;
  /** The member ID of each slot's voter. */
  readonly voters: ReadonlyMap<string, string>;
}

export interface Writer {
  readonly ledger: Ledger;
  /** Resolves when the next write is acknowledged. */
  awaitWrite(): Promise<void>;
  stop(): Promise<void>;
}

/** The minimum and maximum member counts observed by `watchMembership`. */
export interface MembershipBounds {
  votersMin: number;
  votersMax: number;
  membersMax: number;
  /** The maximum number of seats that were marked as lost at the same time. */
  lostMax: number;
}

export interface Trial {
  readonly directory: string;
  readonly mesos: LocalCluster;
  /** Starts a scheduler that stores its state in `directory`. The previous scheduler must have exited. */
  start(...args: readonly string[]): SchedulerProcess;
  /** Like `start`, but runs the build at `entry`, which packs a tarball for the members. */
  startBuilt(entry: string, ...args: readonly string[]): SchedulerProcess;
  record(): ClusterRecord;
  /** The events that the schedulers logged, in order. */
  story(): readonly string[];
  deleteState(): void;
  /**
   * Resolves when the cluster has its configured number of healthy voters, no change is in progress, and the
   * master's reservations match the record.
   */
  settled(what: string, condition?: (record: ClusterRecord) => boolean): Promise<SettledCluster>;
  /** The master's reservations, keyed by seat ID. */
  reservations(): ReturnType<typeof reservationsOfMaster>;
  /** The index of the agent that has this seat. */
  agentOf(seat: Seat): number;
  /** The path of the seat's data volume. */
  volumeOf(seat: Seat): string;
  /** @param onAck called for every acknowledged write */
  startWriter(onAck?: LedgerOptions['onAck']): Promise<Writer>;
  /** Sends an operator call to the master. */
  callMaster(call: { readonly type: string; readonly [field: string]: unknown }): Promise<unknown>;
  /** Polls the member list until `stop` is called. */
  watchMembership(): { stop(): Promise<MembershipBounds> };
  /** Checks that every member has all acknowledged writes. */
  expectAllWrites(cluster: SettledCluster, ledger: Ledger): Promise<void>;
  /** Stops everything. Keeps the files if the test failed. */
  end(hasFailed: boolean): Promise<void>;
}

export async function startTrial(
  name: string,
  agents: number | MesosOptions['agents'],
  options: Pick<MesosOptions, 'access' | 'program' | 'zookeeper'> & {
    /** Variables to add to the environment that the schedulers inherit from the test. */
    readonly environment?: Readonly<Record<string, string>>;
  } = {},
): Promise<Trial> {
  const { environment = {}, ...local } = options;
  const directory = mkdtempSync(join(tmpdir(), `etcd-mesos-${name}-`));
  const mesos = await startMesos({
    directory: join(directory, 'mesos'),
    agents: typeof agents === 'number' ? smallAgents(agentNames(agents)) : agents,
    ...local,
  });
  const transport = createHttpTransport();
  const [operator] = Object.entries(options.access?.credentials ?? {});
  /** Cleanup functions, most recently added first. */
  const cleanups: (() => Promise<unknown>)[] = [mesos.close, () => transport.close()];
  let scheduler: SchedulerProcess | null = null;
  const record = (): ClusterRecord => readRecord(stateOf(directory));

  const launch = (command: {
    readonly args: readonly string[];
    readonly entry?: string;
  }): SchedulerProcess => {
    scheduler = startScheduler({
      ...command,
      masterUrl: mesos.masterAddress,
      directory,
      environment,
      args: [...DEFAULTS.filter(([name]) => !command.args.includes(name)).flat(), ...command.args],
    });
    cleanups.unshift(scheduler.stop);
    return scheduler;
  };

  const trial: Trial = {
    directory,
    mesos,
    record,
    start: (...args) =>
      launch({ args: args.includes('--artifact') ? args : ['--artifact', 'checkout', ...args] }),
    startBuilt: (entry, ...args) => launch({ args, entry }),
    story: () => {
      const lines = readFileSync(join(directory, 'scheduler.log'), 'utf8').split('\n').slice(0, -1);
      const entries = lines.map((line) => JSON.parse(line) as { event: string; text?: string });
      return entries.flatMap(({ event, text = '' }) => (event === 'story' ? [text] : []));
    },
    deleteState: () => rmSync(stateOf(directory), { recursive: true }),
    settled: async (what, extraCondition = () => true) =>
      await until(what, PHASE_MS_MAX, async () => {
        await scheduler?.view();
        const current = record();
        const { epoch, intent, disruption, leaving } = current;
        const isAtRest = epoch.phase === 'formed' && intent === null && disruption === null;
        const areAllUsable = current.seats.every(({ taskEnd, lost }) => taskEnd === null && lost === null);
        const isComplete = leaving.length === 0 && current.seats.length === current.size;
        if (!isAtRest || !areAllUsable || !isComplete || !extraCondition(current)) return null;
        const voters = await votersOf(current);
        const reserved = current.seats.filter(({ storage }) => storage !== 'sandbox');
        const old = new Set(current.oldDisks.map(({ seat }) => seat.id));
        const held = [...(await trial.reservations())].filter(([seat]) => !old.has(seat));
        expect(Object.fromEntries(held)).toEqual(
          Object.fromEntries(reserved.map((seat) => [seat.id, reservedResourcesOf(seat)])),
        );
        return { record: current, voters };
      }),
    reservations: () => reservationsOfMaster(mesos, transport, operator && basicHeaders(...operator)),
    agentOf: (seat) => mesos.agents.findIndex(({ hostname }) => hostname === seat.hostname),
    volumeOf: (seat) => {
      const [volume] = globSync(
        join(mesos.directory, 'agents', seat.hostname, 'volumes/roles/*', seat.volumeId),
      );
      if (volume === undefined) throw new Error(`${seat.hostname} has no volume of ${seat.slot}`);
      return volume;
    },
    startWriter: async (onAck) => {
      const ledger = createLedger({
        clock,
        endpoints: () => record().seats.map(clientUrlOf),
        open: (url) => createKvClient(endpointAt(url), clock),
        prefix: `${name}/`,
        onAck,
      });
      const stop = runUntilStopped(async (signal) => await ledger.run(signal));
      cleanups.unshift(stop);
      const written = async (): Promise<void> => {
        const before = ledger.acknowledged();
        await until('another acknowledged write', RESPONSE_MS_MAX, () => ledger.acknowledged() > before);
      };
      await written();
      return { ledger, awaitWrite: written, stop };
    },
    callMaster: async (call) => {
      const response = await fetch(`${mesos.masterUrl}/api/v1`, {
        method: 'POST',
        headers: { 'content-type': 'application/json', accept: 'application/json' },
        body: JSON.stringify(call),
        signal: AbortSignal.timeout(RESPONSE_MS_MAX),
      });
      const text = await response.text();
      expect(response.status, text).toBe(200);
      return text === '' ? null : (JSON.parse(text) as unknown);
    },
    watchMembership: () => {
      const bounds: MembershipBounds = { votersMin: SLOTS.length, votersMax: 0, membersMax: 0, lostMax: 0 };
      const stop = runUntilStopped(async (signal) => {
        while (!signal.aborted) {
          await updateBounds(bounds, record());
          await clock.sleep(WATCH_MS, signal);
        }
      });
      cleanups.unshift(stop);
      return {
        stop: async () => {
          await stop();
          return bounds;
        },
      };
    },
    expectAllWrites: async (cluster, ledger) => {
      for (const seat of cluster.record.seats) {
        const client = createKvClient(endpointAt(clientUrlOf(seat)), clock);
        try {
          expect(await ledger.missingFrom(client, AbortSignal.timeout(RESPONSE_MS_MAX))).toEqual([]);
        } finally {
          client.close();
        }
      }
    },
    end: async (hasFailed) => {
      for (const cleanup of cleanups) await cleanup();
      if (hasFailed) console.log(`the files of the failed test are in ${directory}`);
      else rmSync(directory, { recursive: true, force: true });
    },
  };
  return trial;
}

/** Updates the bounds with the member list from the first member that responds. */
async function updateBounds(bounds: MembershipBounds, { seats }: ClusterRecord): Promise<void> {
  bounds.lostMax = Math.max(bounds.lostMax, seats.filter(({ lost }) => lost !== null).length);
  for (const seat of seats) {
    const members = await listMembers(clientUrlOf(seat)).catch(() => null);
    if (members === null) continue;
    const voters = members.filter(({ isLearner }) => !isLearner).length;
    bounds.votersMin = Math.min(bounds.votersMin, voters);
    bounds.votersMax = Math.max(bounds.votersMax, voters);
    bounds.membersMax = Math.max(bounds.membersMax, members.length);
    return;
  }
}

/** Starts `run` and returns a stop function, which aborts `run`, waits for it, and rethrows any error. */
export function runUntilStopped(run: (signal: AbortSignal) => Promise<void>): () => Promise<void> {
  const ended = new AbortController();
  const running = run(ended.signal);
  // Avoid an unhandled rejection. The stop function rethrows the error.
  running.catch(() => undefined);
  return async () => {
    ended.abort();
    await running;
  };
}

export function seatOf({ record }: SettledCluster, slot: string): Seat {
  const seat = record.seats.find((candidate) => candidate.slot === slot);
  if (seat === undefined) throw new Error(`${slot} has no seat`);
  return seat;
}

/** The properties of a seat that stay the same as long as a member runs on its volume. */
export const fixedPartsOf = ({ id, volumeId, agentId, hostname }: Seat) => ({
  id,
  volumeId,
  agentId,
  hostname,
});

/** Checks that all slots except `slots` still have the same member and the same task. */
export function expectOthersUnchanged(
  before: SettledCluster,
  after: SettledCluster,
  ...slots: readonly string[]
): void {
  for (const other of SLOTS.filter((slot) => !slots.includes(slot))) {
    expect(after.voters.get(other)).toBe(before.voters.get(other));
    expect(seatOf(after, other).task).toBe(seatOf(before, other).task);
  }
}

/** Checks that the cluster still has the same members, volumes and epoch. */
export function expectSameMembers(before: SettledCluster, after: SettledCluster): void {
  expect(after.voters).toEqual(before.voters);
  const bySlot = (cluster: SettledCluster) => SLOTS.map((slot) => fixedPartsOf(seatOf(cluster, slot)));
  expect(bySlot(after)).toEqual(bySlot(before));
  const { cluster, epoch } = before.record;
  expect(after.record.cluster).toBe(cluster);
  expect(after.record.epoch).toMatchObject({ number: epoch.number, clusterId: epoch.clusterId });
}
