import type { ArchiveAccess } from '../../src/archiving/archive-access.ts';
import type { Clock, HttpTransport, Ids, Leadership, Logger, Random } from '../../src/base/ports.ts';
import type { SchedulerConfig } from '../../src/framework/config.ts';
import {
  createScheduler,
  type Scheduler,
  type SchedulerEnd,
  type SchedulerPorts,
} from '../../src/framework/scheduler.ts';
import { actInTerms } from '../../src/framework/terms.ts';
import { createFixedMasterSource } from '../../src/mesos/master-source.ts';
import type { MemberStatus } from '../../src/protocol/member-status.ts';
import type { Members } from '../../src/protocol/members-port.ts';
import type { OrderKey } from '../../src/protocol/signature.ts';
import { createActiveScheduler } from '../../src/runtime/scheduler/active-scheduler.ts';
import { type CrashPlan, type CrashPoint, createCrashPoint } from './crash-point.ts';
import { createKillableProcess, pausableTransport } from './killable-process.ts';
import { archiveOf } from './process-archive.ts';
import { MASTER_URL } from './sim-mesos.ts';
import type { OpenState, SimState } from './sim-state.ts';
import type { Story } from './story.ts';
import type { VirtualClock } from './virtual-clock.ts';

/** A scheduler process on a simulated host. Runs the real scheduler with simulated dependencies. */
export interface SimScheduler {
  readonly name: string;
  readonly host: string;
  readonly alive: boolean;
  readonly paused: boolean;
  /** Returns the active scheduler instance, or `null` while the process is on standby. */
  acting(): Pick<
    Scheduler,
    'snapshot' | 'submit' | 'fullNow' | 'serveSource' | 'certificates' | 'noteMovingProxy'
  > | null;
  readonly crash: CrashPoint;
  /** Simulates SIGKILL. */
  kill(): void;
  /** Simulates SIGSTOP. */
  pause(): void;
  resume(): void;
  /** Expires the ZooKeeper session without notifying the process. */
  expire(): void;
  /** Stops the process at the end of the run. */
  stop(): void;
}

export interface SimSchedulerOptions {
  readonly name: string;
  readonly host: string;
  readonly config: SchedulerConfig;
  readonly state: SimState;
  readonly clock: VirtualClock;
  /** How far the clock of the scheduler's host is ahead. */
  readonly skewMs: () => number;
  readonly random: Random;
  readonly ids: Ids;
  readonly story: Story;
  readonly orderKey: OrderKey;
  /** The process's own connection to the master. */
  readonly link: { readonly transport: HttpTransport; readonly end: () => void };
  readonly members: Members;
  readonly authorities?: SchedulerPorts['authorities'];
  readonly recovery: SchedulerPorts['recovery'];
  /** Creates the archive access using the process's clock. `null` if the run has no archive. */
  readonly archive: ((clock: Clock) => ArchiveAccess) | null;
  /** Called when the process receives a status from a supervisor. */
  readonly onStatus: (status: MemberStatus) => void;
  readonly plan: CrashPlan | null;
  /** Called when the process reaches its planned crash point. */
  readonly onCrash: (why: string) => void;
  /** Called when the process reaches its planned pause. See {@link SimScheduler.pause}. */
  readonly onHold: (why: string) => void;
  /** Called when the process exits on its own. */
  readonly onEnd: (end: SchedulerEnd) => void;
  readonly onFailure: (error: unknown) => void;
}

export function startSimScheduler(options: SimSchedulerOptions): SimScheduler {
  const { name, host, config, story, ids, random, orderKey } = options;
  const hostClock = { ...options.clock, wallMs: () => options.clock.wallMs() + options.skewMs() };
  const killable = createKillableProcess(hostClock);
  const stop = new AbortController();
  const held: (() => void)[] = [];
  const crash = createCrashPoint(options.onCrash, (why, call) => {
    held.push(call);
    options.onHold(why);
  });
  crash.plan(options.plan);
  killable.killed.addEventListener('abort', options.link.end);
  const { clock } = killable;
  const transport = killable.port(crash.transport(pausableTransport(options.link.transport, killable)));
  const members: Members = {
    ...withStatusListener(killable.port(crash.members(options.members)), options.onStatus),
    dataFile: (...args) => killable.stream(options.members.dataFile(...args)),
  };
  const masters = createFixedMasterSource(MASTER_URL);
  const log = loggerOf(story, name);
  const archive = options.archive === null ? null : archiveOf(options.archive(clock), killable, crash);
  const recovery = killable.port(options.recovery);
  const authorities = options.authorities && killable.port(options.authorities, ['held']);
  const world = { transport, masters, clock, random, ids, log, members, archive, recovery, authorities };
  let state: OpenState | null = null;
  let acting: SimScheduler['acting'] = () => null;

  const actAlone = async (ports: SchedulerPorts): Promise<SchedulerEnd> => {
    const scheduler = createScheduler({
      config,
      ports,
      onActivity: ({ slot, text, reason }) => story.add(name, `${slot ?? 'cluster'}: ${text}`, reason),
    });
    acting = () => scheduler;
    return await scheduler.run(stop.signal);
  };

  const actWhenElected = async (ports: SchedulerPorts, leadership: Leadership): Promise<SchedulerEnd> => {
    const active = createActiveScheduler({
      config,
      ports: world,
      state: {
        store: ports.store,
        uninstallNote: ports.uninstallNote,
        orderKey: () => Promise.resolve(orderKey),
        findOldNodes: () => Promise.resolve([]),
        rememberOrderKey: () => Promise.resolve(),
        onAccepted: () => Promise.resolve(),
      },
      endpointsNode: null,
      wrapPorts: (inner) => inner,
    });
    acting = active.current;
    const onTerm = (term: unknown) => story.add(name, term === null ? 'is on standby' : 'is active');
    return await actInTerms({ ...active, leadership, clock, log, onTerm }, stop.signal);
  };

  const run = async (): Promise<SchedulerEnd> => {
    const opened = await options.state.open({ host, clock, ids, log });
    state = opened;
    const store = killable.port(crash.store(opened.store));
    const uninstallNote = killable.port(opened.uninstallNote);
    const ports = { ...world, store, uninstallNote, orderKey };
    return opened.leadership === null
      ? await actAlone(ports)
      : await actWhenElected(ports, opened.leadership);
  };

  run().then(
    (end) => {
      if (killable.alive && !stop.signal.aborted) options.onEnd(end);
    },
    (error: unknown) => {
      if (killable.alive && !stop.signal.aborted) options.onFailure(error);
    },
  );

  return {
    name,
    host,
    crash,
    get alive() {
      return killable.alive;
    },
    get paused() {
      return killable.paused;
    },
    acting: () => acting(),
    kill: () => {
      killable.kill();
      state?.freeze();
    },
    pause: () => {
      killable.pause();
      state?.freeze();
    },
    resume: () => {
      for (const call of held.splice(0)) if (killable.alive) call();
      killable.resume();
      if (killable.alive) state?.thaw();
    },
    expire: () => state?.expire(),
    stop: () => {
      killable.kill();
      stop.abort();
    },
  };
}

function withStatusListener(members: Members, onStatus: (status: MemberStatus) => void): Members {
  return {
    ...members,
    status: async (...args) => {
      const status = await members.status(...args);
      onStatus(status);
      return status;
    },
  };
}

/** Creates a logger that writes `story` events, warnings and errors to the simulation's event log. */
function loggerOf(story: Story, name: string): Logger {
  const plain = story.logger(name, { from: 'warn' });
  return {
    ...plain,
    info: (event, fields = {}) => {
      if (event !== 'story') plain.info(event, fields);
      else story.add(name, `${fields['slot'] ?? 'cluster'}: ${fields['text']}`, String(fields['reason']));
    },
  };
}
