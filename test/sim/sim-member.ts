import { assert } from '../../src/base/assert.ts';
import type { Clock, Logger, ProcessExit, Processes, RunningProcess } from '../../src/base/ports.ts';
import type { ContainerSpec } from '../../src/local/containers/container-runtime.ts';
import { createJobWork } from '../../src/member/recovery/job-work.ts';
import { createSupervisor, type Supervisor } from '../../src/member/supervisor.ts';
import { parseEtcdVersion } from '../../src/protocol/etcd-versions.ts';
import {
  FLAGS_VARIABLE,
  LAUNCH_VARIABLE,
  type Launch,
  launchSchema,
  withFlags,
} from '../../src/protocol/launch.ts';
import type { MemberStatus } from '../../src/protocol/member-status.ts';
import type { Receipt, SignedOrder } from '../../src/protocol/orders.ts';
import { parsePublicOrderKey } from '../../src/protocol/signature.ts';
import { createKillableProcess, pausableTransport } from './killable-process.ts';
import type { EtcdProcess, ModelEtcd } from './model-etcd.ts';
import { versionOfProgram } from './model-versions.ts';
import type { RandomStream } from './prng.ts';
import type { SimRecovery } from './recovery/sim-recovery.ts';
import type { TaskProcess } from './sim-containers.ts';
import type { SimDisk } from './sim-disk.ts';
import { WORK_DIRECTORY } from './sim-mesos.ts';
import { createSimOrphans } from './sim-orphans.ts';
import type { SimTls } from './sim-tls.ts';

/** A member's supervisor process on a simulated host. */
export interface SimMember extends TaskProcess {
  readonly host: string;
  readonly launch: Launch;
  /** A monotonic timestamp. */
  readonly startedAtMs: number;
  readonly alive: boolean;
  /** Whether the supervisor accepts requests on its port. */
  readonly listening: boolean;
  /** Whether the supervisor last told a scheduler that it cannot use its data. */
  readonly reportsFailure: boolean;
  status(wait: { after: number; waitMs: number } | null, signal: AbortSignal): Promise<MemberStatus>;
  order(order: SignedOrder): Promise<Receipt>;
  readonly dataFile: Supervisor['dataFile'];
  /** Whether the volume holds files of a recovery job or the data of an earlier epoch. */
  readonly hasRecoveryFiles: boolean;
  readonly isFrozen: boolean;
  /** Stops the supervisor with SIGSTOP until the returned function is called. */
  freeze(): () => void;
  /** Kills the supervisor with SIGKILL. Also kills its etcd unless `orphan` is set. */
  kill(options: { readonly orphan: boolean }): void;
  /** Listeners that are called when the supervisor exits. */
  readonly onExit: Set<() => void>;
}

/** Says what is killed soon after etcd has started. `limitMb` is the memory that the task allows etcd. */
export type Sickness = (member: {
  readonly launch: Launch;
  readonly limitMb: number;
}) => 'etcd' | 'task' | null;

export interface SimMemberOptions {
  readonly sickness?: Sickness;
  readonly host: string;
  readonly spec: ContainerSpec;
  readonly clock: Clock;
  readonly random: RandomStream;
  readonly etcd: ModelEtcd;
  readonly disk: SimDisk;
  readonly tls?: SimTls | undefined;
  readonly log: Logger;
  /** The connections over which recovery jobs download their input. Only needed to run such jobs. */
  readonly downloads?: ReturnType<SimRecovery['memberPorts']>;
  /** The supervisors of all hosts. */
  readonly members: ReadonlySet<SimMember>;
  /** Called just before the supervisor or the scheduler stops this etcd process. */
  readonly stopping: (process: EtcdProcess, why: string) => void;
}

/** Returns the volume path. With `sandbox` storage, creates a sandbox directory and returns its path instead. */
function volumePathOf({ host, spec, disk }: SimMemberOptions, launch: Launch): string {
  if (launch.storage !== 'sandbox') return spec.volumes[0]?.hostPath ?? `${host}/no-volume`;
  const path = `${WORK_DIRECTORY}/sandboxes/${launch.task}`;
  disk.create(host, path);
  return path;
}

/** Starts the real supervisor as `run-member` does, but with simulated dependencies. */
export function startSimMember(options: SimMemberOptions): SimMember {
  const { host, spec, clock, etcd } = options;
  const launch = launchOf(spec);
  const killable = createKillableProcess(clock);
  const stop = new AbortController();
  const children = new Set<RunningProcess>();
  const { promise: exit, resolve: ended } = Promise.withResolvers<ProcessExit>();
  const volumePath = volumePathOf(options, launch);
  let orphaned = false;
  let listening = false;
  let reportsFailure = false;
  let supervisor: Supervisor | null = null;

  const etcdOf = (pid: number) =>
    [...etcd.running].find((process) => process.host === host && process.pid === pid);

  const processes: Processes = {
    start: async (given) => {
      const { onLine } = given;
      const child = await etcd.processes(host).start({
        ...given,
        onLine: (line, stream) => {
          if (killable.alive) onLine?.(line, stream);
        },
      });
      if (!killable.alive && !orphaned) child.signal('SIGKILL');
      children.add(child);
      const victim = options.sickness?.({
        launch,
        limitMb: Number.parseInt(variableOf(spec, 'GOMEMLIMIT') ?? '', 10),
      });
      if (victim != null) {
        const strike = () => (victim === 'etcd' ? child.signal('SIGKILL') : kill({ orphan: false }));
        void clock.sleep(options.random.between(1, 150)).then(strike);
      }
      void child.exit.then(() => children.delete(child));
      return {
        ...child,
        signal: (name) => {
          const process = etcdOf(child.pid);
          if (process !== undefined) options.stopping(process, 'by its supervisor');
          child.signal(name);
        },
      };
    },
  };

  const orphans = createSimOrphans({ ...options, launch, volumePath, self: () => self });

  const end = (result: ProcessExit) => {
    listening = false;
    killable.kill();
    for (const listener of self.onExit) listener();
    ended(result);
  };

  const kill = ({ orphan }: { readonly orphan: boolean }) => {
    if (!killable.alive) return;
    orphaned = orphan;
    end({ code: null, signal: 'SIGKILL' });
    if (!orphan) for (const child of children) child.signal('SIGKILL');
  };

  const ownClock = killable.clock;
  const credentials = options.tls && {
    credentials: killable.port(options.tls.credentials(host, volumePath), ['publicKey', 'stored', 'files']),
  };
  let jobs: ReturnType<typeof createJobWork> | undefined;
  const loadJobs = async () => {
    assert(options.downloads !== undefined, 'a supervisor needs connections to run recovery jobs');
    const { members, http } = options.downloads;
    const user = { clock: ownClock, random: options.random, slot: launch.slot };
    jobs ??= createJobWork({
      disk: killable.port(options.disk.openForJobs(host, volumePath, user)),
      members: { ...members, dataFile: (...args) => killable.stream(members.dataFile(...args)) },
      http: killable.port(pausableTransport(http, killable)),
      clock: ownClock,
      launch,
      ...credentials,
      etcdVersion: versionOfProgram(launch.etcdBinary),
    });
    return jobs;
  };

  const run = async (): Promise<void> => {
    await clock.sleep(options.random.between(60, 400));
    if (!killable.alive) return;
    const created = createSupervisor({
      launch,
      schedulerKey: parsePublicOrderKey(launch.schedulerKey),
      clock: ownClock,
      loadJobs,
      processes: killable.port(processes),
      volume: killable.port(options.disk.open(host, volumePath)),
      ...credentials,
      orphans: killable.port(orphans),
      etcd: (url) => killable.port(etcd.connect(host, url)),
      log: options.log,
      etcdLog: () => {},
      build: 'simulated',
      freeBytes: () => ({ data: 2 ** 40, wal: 2 ** 40 }),
      etcdVersion: parseEtcdVersion(`etcd Version: ${versionOfProgram(launch.etcdBinary)}`),
      warnings: [],
      listenHosts: [host, '127.0.0.1'],
      workDirectory: volumePath,
      environment: {},
    });
    supervisor = created;
    created.ready.then(
      () => {
        listening = killable.alive;
      },
      () => {},
    );
    const code = await created.run(stop.signal).then(
      () => 0,
      (error: unknown) => {
        options.log.error('the supervisor has failed', { error });
        return 1;
      },
    );
    if (killable.alive) end({ code, signal: null });
  };

  const startedSupervisor = (): Supervisor => {
    if (supervisor === null) throw new Error('the supervisor has not started yet');
    return supervisor;
  };

  const self: SimMember = {
    host,
    launch,
    startedAtMs: clock.monotonicMs(),
    exit,
    onExit: new Set(),
    get alive() {
      return killable.alive;
    },
    get listening() {
      return listening;
    },
    get reportsFailure() {
      return reportsFailure;
    },
    get hasRecoveryFiles() {
      return options.disk.hasRecoveryFiles(host, volumePath);
    },
    get isFrozen() {
      return killable.paused;
    },
    freeze: () => {
      killable.pause();
      return killable.resume;
    },
    status: async (wait, signal) => {
      if (killable.paused) await killable.awake();
      const status =
        wait === null
          ? startedSupervisor().status()
          : await startedSupervisor().waitStatus(wait.after, wait.waitMs, signal);
      reportsFailure = status.phase === 'failed';
      return status;
    },
    order: async (order) => {
      if (killable.paused) await killable.awake();
      return await startedSupervisor().order(order);
    },
    dataFile: async (wanted) => {
      await killable.awake();
      return await startedSupervisor().dataFile(wanted);
    },
    kill,
    signalTree: (name) => {
      if (name === 'SIGKILL') {
        kill({ orphan: false });
        return;
      }
      for (const child of children) {
        const process = etcdOf(child.pid);
        if (process !== undefined) options.stopping(process, 'with its task');
        child.signal(name);
      }
      if (supervisor === null) end({ code: null, signal: name });
      else if (killable.paused) void killable.awake().then(() => stop.abort());
      else stop.abort();
    },
  };
  void run();
  return self;
}

function launchOf(spec: ContainerSpec): Launch {
  const launch = launchSchema.parse(JSON.parse(variableOf(spec, LAUNCH_VARIABLE) ?? 'null'));
  return withFlags(launch, variableOf(spec, FLAGS_VARIABLE));
}

function variableOf({ command }: ContainerSpec, variable: string): string | undefined {
  return command.environment?.variables.find(({ name }) => name === variable)?.value;
}
