import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { EtcdEndpoint } from '../src/etcd/port.ts';
import { createLocalPrograms } from '../src/local/cluster/local-programs.ts';
import type { MesosPrograms } from '../src/local/cluster/mesos-programs.ts';
import { readProcessTable } from '../src/local/containers/process-table.ts';
import { CLUSTER_VARIABLE, markedProcesses } from '../src/local/containers/reaper.ts';
import type { PublishedView } from '../src/protocol/api/view.ts';
import { clientUrlOf } from '../src/protocol/launch.ts';
import type { Seat } from '../src/protocol/record/seat.ts';
import { PROGRAM } from '../test/built-program.ts';
import { createCleanups } from '../test/cleanups.ts';
import { stateOf } from '../test/e2e/scheduler-process.ts';
import { agentNames } from '../test/e2e/small-agents.ts';
import { startTrial, type Trial } from '../test/production/trial.ts';
import { type ProxyProcess, startProxy } from '../test/proxy/proxy-process.ts';
import { createApacheMesos } from '../test/real-mesos/apache-mesos.ts';
import { hostsOf } from '../test/recovery/hosts.ts';
import { type IssuedFiles, issueCertificate } from '../test/tls/issued-files.ts';
import { clock, GiveUp, runUntilStopped, until } from '../test/wait.ts';
import { benchBinary } from './bench-etcd.ts';
import type { Build } from './builds.ts';
import type { Note } from './harness.ts';
import { hostAt, makeDistant } from './hosts.ts';
import { type ProfiledProgram, profiledProgram } from './profiles/profiled-program.ts';
import { signalAll } from './signals.ts';
import { type ContainerMode, Containers, type Limits } from './size/containers.ts';
import type { JobHost } from './size/host.ts';

/** A column of the manual's table of sizes. */
export interface Sizing {
  readonly quotaMib: number;
  readonly member: Limits;
  readonly scheduler: Limits;
}
export const FOR_2_GIB: Sizing = {
  quotaMib: 2048,
  member: { cpus: 1, memMib: 3072 },
  scheduler: { cpus: 0.5, memMib: 1024 },
};
export const FOR_8_GIB: Sizing = {
  quotaMib: 8192,
  member: { cpus: 2, memMib: 10_240 },
  scheduler: { cpus: 1, memMib: 1024 },
};

/** A store of 2 GiB would exceed the smaller quota. */
export const sizingFor = (sizeMib: number): Sizing =>
  sizeMib < FOR_2_GIB.quotaMib * 0.9 ? FOR_2_GIB : FOR_8_GIB;

export interface Shape extends Sizing {
  readonly members: number;
  readonly spareAgents: number;
  /** More options of the scheduler. */
  readonly options: readonly string[];
  readonly cgroups?: ContainerMode;
  /** Where the scheduler runs, with its state and the archive. */
  readonly host?: JobHost;
  /** An installation of Apache Mesos to use in place of the local Mesos. */
  readonly mesosHome?: string | null;
}

const STEP_MS_MAX = 20 * 60_000;
const POLL_MS = 500;
/** After a thaw, every timer is due at once, and connections are opened again. */
const THAW_MS = 3_000;
const STORY_LINES = 30;
const APACHE_DEFAULTS = { allocationIntervalMs: 1000, agentPingTimeoutMs: 15_000, agentPingTimeoutsMax: 5 };

/** Starts a cluster of each build. They are still forming when `use` is called. */
export async function withOurClusters<T>(
  builds: readonly Build[],
  shape: Shape,
  note: Note,
  use: (clusters: readonly [OurCluster, ...OurCluster[]]) => Promise<T>,
): Promise<T> {
  const { members, spareAgents, mesosHome: home } = shape;
  const resources = { cpus: 4, memMb: 16_384, diskMb: 32_768 };
  const names = agentNames(members + spareAgents);
  const agents = names.map((hostname, index) => ({ hostname, ip: hostAt(index).address, ...resources }));
  const path = process.env['PATH'] ?? '';
  const programs =
    home == null
      ? createLocalPrograms([process.execPath, PROGRAM])
      : createApacheMesos({ home, isolation: 'posix', path });
  const mesos = { ...APACHE_DEFAULTS, programs: onHosts(programs, names) };
  const clusters: OurCluster[] = [];
  try {
    for (const build of builds)
      clusters.push(new OurCluster(await startTrial('bench', agents, mesos), build, shape, note));
    return await use(clusters as [OurCluster, ...OurCluster[]]);
  } catch (error) {
    for (const { build, trial } of clusters)
      note([`the last events (${build.name}):`, ...trial.story().slice(-STORY_LINES)].join('\n  '));
    throw error;
  } finally {
    await Promise.all(clusters.map((cluster) => cluster.end()));
  }
}

/** The tasks of an agent inherit its host. */
function onHosts(programs: MesosPrograms, hostnames: readonly string[]): MesosPrograms {
  return {
    ...programs,
    agent: (settings) => {
      const command = programs.agent(settings);
      const [program, ...args] = hostAt(hostnames.indexOf(settings.hostname)).prefix;
      return program === undefined ? command : { ...command, words: [program, ...args, ...command.words] };
    },
  };
}

/** A cluster as `init` sets it up: with TLS, tokens and an encrypted archive. */
export class OurCluster {
  readonly containers: Containers;
  readonly trial: Trial;
  readonly build: Build;
  readonly program: ProfiledProgram;
  readonly #shape: Shape;
  readonly #options: readonly string[];
  readonly #cleanups = createCleanups();
  #proxy: ProxyProcess | undefined;
  #certificate: Promise<IssuedFiles> | undefined;
  #frozen: { readonly own: readonly number[]; readonly mesos: readonly number[] } | null = null;

  constructor(trial: Trial, build: Build, shape: Shape, note: Note) {
    this.containers = new Containers(shape.cgroups);
    this.trial = trial;
    this.build = build;
    this.program = profiledProgram(build, note);
    this.#shape = shape;
    const { members, member, quotaMib, host } = shape;
    if (host !== undefined)
      symlinkSync(mkdtempSync(join(host.directory, 'state-')), stateOf(trial.directory));
    const keyFile = join(trial.directory, 'archive.key');
    writeFileSync(keyFile, randomBytes(32).toString('hex'), { mode: 0o600 });
    const options = {
      '--artifact': 'checkout',
      '--etcd-binary': benchBinary().path,
      '--cluster-size': members,
      '--cpus': member.cpus,
      '--mem': member.memMib,
      '--disk': 3 * quotaMib + 512,
      '--quota-backend-bytes': `${quotaMib}MiB`,
      '--archive': mkdtempSync(join(host?.directory ?? trial.directory, 'archive-')),
      '--archive-key-file': keyFile,
      '--auto-reseed-interval': '0s',
    };
    this.#options = [...Object.entries(options).flat().map(String), ...shape.options];
    makeDistant(Number(new URL(trial.apiUrl).port));
    this.#startScheduler([]);
    if (shape.cgroups !== undefined)
      this.#cleanups.onTestFinished(runUntilStopped((signal) => this.#keepConfining(signal)));
  }

  /** Starts the cluster's proxy, unless it runs. */
  async proxy(...options: readonly string[]): Promise<ProxyProcess> {
    const args = [`--scheduler=${this.trial.apiUrl}`, `--proxy-token-file=${this.trial.proxyTokenFile}`];
    this.#proxy ??= await startProxy(this.#cleanups, [...args, ...options], {}, [], this.program.entry);
    this.containers.enter('proxy', this.#proxy.pid);
    return this.#proxy;
  }

  async servingProxy(): Promise<ProxyProcess> {
    const proxy = await this.proxy();
    await proxy.awaitServing(this.trial.record().seats.map(clientUrlOf));
    return proxy;
  }

  /** For clients that use no proxy. The first call issues it. */
  certificate(): Promise<IssuedFiles> {
    this.#certificate ??= issueCertificate(this.trial, 'bench', []);
    return this.#certificate;
  }

  async endpointOf(seat: Seat): Promise<EtcdEndpoint> {
    const { identity } = await this.certificate();
    return { url: clientUrlOf(seat), identity: () => identity };
  }

  async command(...args: readonly string[]): Promise<string> {
    const env = { ETCD_MESOS_TOKEN_FILE: this.trial.tokenFile, ETCD_MESOS_SCHEDULER: this.trial.apiUrl };
    const words = [this.build.entry, ...args];
    return (await promisify(execFile)(process.execPath, words, { env, timeout: STEP_MS_MAX })).stdout;
  }

  async awaitView(what: string, condition: (view: PublishedView) => boolean): Promise<PublishedView> {
    let polls = 0;
    return await until(what, STEP_MS_MAX, async () => {
      if (polls++ > 0) await clock.sleep(POLL_MS);
      if (this.containers.memoryKills() > 0) throw new GiveUp('a process was killed for memory');
      const view = await this.trial.scheduler().view();
      const [problem] = view.archive?.lastVerification?.problems ?? [];
      if (problem !== undefined) throw new GiveUp(problem);
      return condition(view) && view;
    });
  }

  /** Waits until the cluster is healthy, and returns its seats with the leader's first. */
  async awaitHealthy(): Promise<readonly [Seat, ...Seat[]]> {
    const { members } = await this.awaitView(
      'a healthy cluster',
      (view) => view.health.state === 'healthy' && view.members.some(({ leader }) => leader),
    );
    const { seats } = this.trial.record();
    const leader = seats.find(({ id }) => members.some((member) => member.leader && member.seat === id));
    if (leader === undefined) throw new Error('the leader has no seat');
    return [leader, ...seats.filter((seat) => seat !== leader)];
  }

  /** Waits until the archive has a full backup and every revision, and no job runs. */
  async awaitArchived(): Promise<PublishedView> {
    return await this.awaitView('the archive', ({ health, archive, members }) => {
      const isAtRest = archive?.lastFull != null && archive.fullWanted === null && archive.work === undefined;
      const hasAll = members.every(({ revision }) => revision === archive?.archivedRevision);
      return health.state === 'healthy' && isAtRest && hasAll;
    });
  }

  async restartScheduler(...more: readonly string[]): Promise<void> {
    await this.trial.scheduler().stop();
    this.#startScheduler(more);
  }

  /** Stops all its processes, so that another cluster has the machine to itself. */
  freeze(): void {
    const { seats } = this.trial.record();
    const supervisors = seats.flatMap((seat) => this.#supervisorOf(seat) ?? []);
    const services = [this.trial.scheduler().pid, this.#proxy?.pid].flatMap((pid) => pid ?? []);
    // Whoever watches a process stops before it, and continues after it.
    const own = [...services, ...supervisors, ...hostsOf(this.trial).etcdPids(...seats)];
    const environment = readFileSync(`/proc/${supervisors[0]}/environ`, 'utf8');
    const mark = new RegExp(`${CLUSTER_VARIABLE}=([\\w-]+)`).exec(environment)?.[1] ?? '';
    const mesos = [...markedProcesses(readProcessTable(), CLUSTER_VARIABLE, mark)].filter(
      (pid) => !own.includes(pid),
    );
    signalAll('SIGSTOP', [...mesos, ...own]);
    this.#frozen = { own, mesos };
  }

  /** Runs `work` once the cluster is thawed and healthy, and freezes it afterwards. */
  async awake<T>(work: () => Promise<T>): Promise<T> {
    await this.#thaw();
    await this.awaitHealthy();
    const result = await work();
    this.freeze();
    return result;
  }

  /** Thaws only Mesos, so that a baseline shares its cores with the same processes as our members do. */
  async besideMesos(work: () => Promise<void>): Promise<void> {
    const mesos = this.#frozen?.mesos ?? [];
    signalAll('SIGCONT', mesos);
    await work();
    signalAll('SIGSTOP', mesos);
  }

  async end(): Promise<void> {
    await this.trial.scheduler().kill();
    await this.#cleanups.run(false);
    await this.trial.end(false);
  }

  async #thaw(): Promise<void> {
    if (this.#frozen === null) return;

    signalAll('SIGCONT', [...this.#frozen.own.toReversed(), ...this.#frozen.mesos]);
    this.#frozen = null;
    await clock.sleep(THAW_MS);
  }

  #startScheduler(more: readonly string[]): void {
    const { pid = Number.NaN } = this.trial.startBuilt(this.program.entry, ...this.#options, ...more);
    this.containers.enter('scheduler', pid, this.#shape.scheduler);
    this.#shape.host?.enter(pid);
  }

  #supervisorOf(seat: Seat): number | null {
    const tasks = this.trial.mesos.tasks(this.trial.agentOf(seat));
    return tasks.find(({ taskId }) => taskId === seat.task)?.taskPid ?? null;
  }

  async #keepConfining(signal: AbortSignal): Promise<void> {
    const confined = new Set<string>();
    for (; !signal.aborted; await clock.sleep(POLL_MS, signal)) {
      try {
        for (const seat of this.trial.record().seats.filter(({ task }) => !confined.has(task))) {
          const supervisor = this.#supervisorOf(seat);
          if (supervisor === null) continue;
          const enter = (pid: number): void => this.containers.enter(seat.id, pid, this.#shape.member);
          enter(supervisor);
          hostsOf(this.trial).etcdPids(seat).forEach(enter);
          confined.add(seat.task);
        }
      } catch {
        // There is no record yet, or a task has just ended.
      }
    }
  }
}
