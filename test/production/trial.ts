import { globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { Ledger, LedgerOptions } from '../../src/drills/ledger.ts';
import { createEtcdClient } from '../../src/etcd/client.ts';
import type { LocalCluster } from '../../src/local/cluster/local-cluster.ts';
import { basicHeaders } from '../../src/mesos/credentials.ts';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import type { EtcdMember } from '../../src/protocol/member-status.ts';
import type { ClusterRecord } from '../../src/protocol/record/cluster-record.ts';
import type { Seat } from '../../src/protocol/record/seat.ts';
import { createHttpTransport } from '../../src/runtime/http/http-transport.ts';
import { createCleanups } from '../cleanups.ts';
import type { CliResult } from '../cli/run-cli.ts';
import {
  confirmedMembers,
  readRecord,
  reservationsOfMaster,
  reservedResourcesOf,
  votersOf,
} from '../e2e/etcd-on-mesos.ts';
import { type SchedulerProcess, startScheduler, stateOf } from '../e2e/scheduler-process.ts';
import { agentNames, smallAgents } from '../e2e/small-agents.ts';
import { endpointAt } from '../member-access.ts';
import { type MesosOptions, startMesos } from '../mesos-under-test.ts';
import { type ProxyProcess, startProxyByName } from '../proxy/proxy-process.ts';
import { type TokenFiles, writeTokens } from '../readme-set-up.ts';
import { clock, freePorts, runUntilStopped, until } from '../wait.ts';
import { expectAllWrites, startWriter, type Writer } from './writer.ts';

/*
 * Runs a cluster on a local Mesos, by default with three members and the README's set-up. The tests inspect the cluster
 * from the outside, through the cluster record on disk, etcd's member list and the master's API.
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

/** The minimum and maximum member counts observed by `watchMembership`. */
export interface MembershipBounds {
  votersMin: number;
  votersMax: number;
  membersMax: number;
  /** The maximum number of seats that were marked as lost at the same time. */
  lostMax: number;
}

export interface TrialOptions extends Omit<MesosOptions, 'directory' | 'agents'> {
  /** Variables to add to the environment that the schedulers inherit from the test. */
  readonly environment?: Readonly<Record<string, string>>;
  /** Leaves out TLS, the tokens and the writer's proxy. */
  readonly isOpen?: boolean;
}

export interface Trial extends TokenFiles {
  readonly directory: string;
  readonly mesos: LocalCluster;
  /** The address of each scheduler that is started without `--port`. */
  readonly apiUrl: string;
  /** Starts a scheduler that stores its state in `directory`. The previous scheduler must have exited. */
  start(...args: readonly string[]): SchedulerProcess;
  /** Like `start`, but runs the build at `entry`, which packs a tarball for the members. */
  startBuilt(entry: string, ...args: readonly string[]): SchedulerProcess;
  /** The scheduler that was started last. */
  scheduler(): SchedulerProcess;
  /** Runs an `etcd-mesos` command against that scheduler. */
  cli(...args: readonly string[]): Promise<CliResult>;
  /** Like `cli`, but returns stdout, and fails if the exit code is not 0. */
  command(...args: readonly string[]): Promise<string>;
  /** Starts a proxy that finds the cluster by its name. It ends with the trial. */
  startProxy(...args: readonly string[]): Promise<ProxyProcess>;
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
  /** Starts a client behind a proxy of its own. `onAck` is called for every acknowledged write. */
  startWriter(onAck?: LedgerOptions['onAck'], intervalMs?: number): Promise<Writer>;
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
  options: TrialOptions = {},
): Promise<Trial> {
  const { environment = {}, isOpen = false, ...local } = options;
  const directory = mkdtempSync(join(tmpdir(), `etcd-mesos-${name}-`));
  const mesos = await startMesos({
    directory: join(directory, 'mesos'),
    agents: typeof agents === 'number' ? smallAgents(agentNames(agents)) : agents,
    ...local,
  });
  const transport = createHttpTransport();
  const [operator] = Object.entries(options.access?.credentials ?? {});
  const tokens = writeTokens(directory);
  const [port = 0] = await freePorts(1);
  const cleanups = createCleanups();
  cleanups.onTestFinished(() => transport.close());
  cleanups.onTestFinished(() => mesos.close());
  let scheduler: SchedulerProcess | null = null;
  const record = (): ClusterRecord => readRecord(stateOf(directory));

  const defaults = [...DEFAULTS, ['--port', String(port)] as const];
  const launch = (command: {
    readonly args: readonly string[];
    readonly entry?: string;
  }): SchedulerProcess => {
    scheduler = startScheduler({
      ...command,
      masterUrl: mesos.masterAddress,
      directory,
      environment,
      isOpen,
      args: [...defaults.filter(([name]) => !command.args.includes(name)).flat(), ...command.args],
    });
    cleanups.onTestFinished(scheduler.stop);
    return scheduler;
  };

  const trial: Trial = {
    ...tokens,
    directory,
    mesos,
    apiUrl: `http://127.0.0.1:${port}`,
    record,
    scheduler: () => scheduler ?? expect.unreachable('no scheduler has been started'),
    cli: async (...args) => await trial.scheduler().cli(...args),
    command: async (...args) => outputOf(await trial.cli(...args)),
    startProxy: async (...args) => {
      const { name: framework } = (await until('the scheduler', PHASE_MS_MAX, () => trial.scheduler().view()))
        .framework;
      return await startProxyByName(cleanups, framework, [
        // The proxy has no credentials for a master that asks for them.
        options.access === undefined ? `--master=${mesos.masterAddress}` : `--scheduler=${trial.apiUrl}`,
        ...(isOpen ? [] : [`--proxy-token-file=${tokens.proxyTokenFile}`]),
        ...args,
      ]);
    },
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
    startWriter: async (onAck, intervalMs) => {
      const proxy = isOpen ? null : await trial.startProxy();
      const endpoints = (): readonly string[] =>
        proxy === null ? record().seats.map(clientUrlOf) : [proxy.url];
      return await startWriter(cleanups, { endpoints, prefix: `${name}/`, onAck, intervalMs });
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
      const stop = watchMemberList(record, (members) => {
        const voters = members.filter(({ isLearner }) => !isLearner).length;
        bounds.lostMax = Math.max(bounds.lostMax, record().seats.filter(({ lost }) => lost !== null).length);
        bounds.votersMin = Math.min(bounds.votersMin, voters);
        bounds.votersMax = Math.max(bounds.votersMax, voters);
        bounds.membersMax = Math.max(bounds.membersMax, members.length);
      });
      cleanups.onTestFinished(stop);
      return {
        stop: async () => {
          await stop();
          return bounds;
        },
      };
    },
    expectAllWrites: async (cluster, ledger) => await expectAllWrites(cluster.record, ledger),
    end: async (hasFailed) => {
      await cleanups.run(hasFailed);
      if (hasFailed) console.log(`the files of the failed test are in ${directory}`);
      else rmSync(directory, { recursive: true, force: true });
    },
  };
  return trial;
}

/** Returns stdout, and fails if the exit code is not 0. */
export function outputOf({ code, stdout, stderr }: CliResult): string {
  expect(code, stdout + stderr).toBe(0);
  return stdout;
}

/** Keeps reading the member list from the first member that confirms a quorum. Returns a function that stops it. */
export function watchMemberList(
  record: () => ClusterRecord,
  onList: (members: readonly EtcdMember[]) => void,
): () => Promise<void> {
  return runUntilStopped(async (signal) => {
    // The connection is kept for as long as it works, because each new one costs a TLS handshake.
    for (let turn = 0; !signal.aborted; turn += 1) {
      const { seats } = record();
      const client = createEtcdClient(endpointAt(clientUrlOf(seats[turn % seats.length] as Seat)), clock);
      for (let isServing = true; isServing && !signal.aborted; await clock.sleep(WATCH_MS, signal)) {
        const members = await confirmedMembers(client).catch(() => null);
        if (members === null) isServing = false;
        else onList(members);
      }
      client.close();
    }
  });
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
