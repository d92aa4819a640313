import { assert } from '../../src/base/assert.ts';
import { describeError } from '../../src/base/errors.ts';
import type { SchedulerConfig } from '../../src/framework/config.ts';
import { ownerOf } from '../../src/framework/mesos/labels.ts';
import type { RecoveryPorts } from '../../src/framework/recovery/recovery-ports.ts';
import { DECISION_REFUSED } from '../../src/framework/view/monitor.ts';
import { publishedViewOf } from '../../src/framework/view/published-view.ts';
import type { ContainerSpec } from '../../src/local/containers/container-runtime.ts';
import type { Resource } from '../../src/mesos/wire.ts';
import type { PublishedView } from '../../src/protocol/api/view.ts';
import { readPin } from '../../src/protocol/artifact-pin.ts';
import { isNameTaskId } from '../../src/protocol/identifiers.ts';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import { orderSchema, type SignedOrder } from '../../src/protocol/orders.ts';
import type { ClusterRecord } from '../../src/protocol/record/cluster-record.ts';
import { createOrderKey } from '../../src/protocol/signature.ts';
import type { CommandAnswer } from '../../src/reconcile/command-answers.ts';
import { seatsToUpdate, targetOf } from '../../src/reconcile/updates/update-target.ts';
import { archiverProblems } from './archive-checks.ts';
import { createFenceCheck } from './fence-check.ts';
import { createHealthCheck } from './health-check.ts';
import { createInvariants } from './invariants.ts';
import { type Ledger, startLedger } from './ledger.ts';
import { rot } from './model-corruption.ts';
import { createModelEtcd, type EtcdObserver, type EtcdProcess, type ModelEtcd } from './model-etcd.ts';
import type { KeyStore } from './model-store.ts';
import { USUAL_VERSION } from './model-versions.ts';
import { createNetwork } from './network.ts';
import { createChance } from './prng.ts';
import { EpochChecks } from './recovery/epoch-checks.ts';
import { recoveryLeftovers } from './recovery/leftovers.ts';
import { createSimRecovery } from './recovery/sim-recovery.ts';
import { createRepeatCheck } from './repeat-check.ts';
import { createServingChecks } from './serving-checks.ts';
import { onSickHost, type SickHost } from './sick-host.ts';
import {
  configOf,
  describeAgent,
  KEEP_REVISIONS,
  PUBLISHER,
  type SimOptions,
  type SimStorage,
  simArtifact,
  UNREACHABLE_TIMEOUT_MS,
} from './sim-config.ts';
import { createSimContainers, type SimContainers } from './sim-containers.ts';
import { createSimDisk } from './sim-disk.ts';
import { type Sickness, type SimMember, startSimMember } from './sim-member.ts';
import { createSimMembers } from './sim-members.ts';
import { createSimMesos, MASTER_HOST, WORK_DIRECTORY } from './sim-mesos.ts';
import { type SimName, startSimName } from './sim-name.ts';
import { createSimPlaces, type SimPlaces } from './sim-places.ts';
import { startSimProxy } from './sim-proxy.ts';
import { createSimSchedulers, type SimSchedulers } from './sim-schedulers.ts';
import { createStateInFile, createStateInZooKeeper, ZOOKEEPER_HOST } from './sim-state.ts';
import { createSimTls } from './sim-tls.ts';
import { createSpaceCheck } from './space-check.ts';
import { createStory, type Story } from './story.ts';
import { TlsChecks } from './tls-checks.ts';
import { createVirtualClock } from './virtual-clock.ts';
import type { World } from './world-controls.ts';

export type { World };

export interface WorldOptions {
  readonly seed: number;
  readonly size: number;
  /** Number of agents. */
  readonly hosts: number;
  readonly latencyMs: number;
  /** Where members store their data. Default `persistent`. */
  readonly storage?: SimStorage;
  /** Runs two schedulers that use ZooKeeper for election and state. Default: one scheduler with a state file. */
  readonly isElected?: boolean;
  /** Whether masters may fail. Default: `false`. */
  readonly mastersFail?: boolean;
  /** Whether the master pings its agents as slowly as Mesos does by default. Default: `false`. */
  readonly hasDefaultPings?: boolean;
  /** Whether the cluster has an archive. Default: `false`. */
  readonly isArchived?: boolean;
  /** Whether that archive has a copy. With TLS, both then keep the CA's key. Default: `false`. */
  readonly hasCopy?: boolean;
  /** Whether the supervisors and schedulers can use TLS. Default: `false`. */
  readonly hasTls?: boolean;
  /** See `ModelEtcdOptions`. */
  readonly logsRefusedHash?: boolean;
  /** The scheduler options that differ from the simulation's defaults. */
  readonly spec?: SimOptions;
  /** The content of the file that `--initial-snapshot` names. */
  readonly initialSnapshot?: KeyStore;
  /** Connects to the cluster that `--move-from` names. */
  readonly oldMember?: RecoveryPorts['oldMember'];
  readonly debug: boolean;
  readonly onLine?: (line: string) => void;
}

const SCHEDULER_HOST = '10.0.2.1';
const STANDBY_HOST = '10.0.2.2';
const CLIENT_HOST = '10.0.3.1';
/** The poll interval of {@link World.runUntil}. Its conditions are too expensive to check after every step. */
const POLL_MS = 250;
const DECISIONS_POLL_MS = 20;
/** The maximum number of steps without time advancing. Exceeding this limit indicates an infinite loop. */
const STEPS_AT_ONCE_MAX = 20_000;
/** The step limit at which a run is considered endless. The longest normal run needs only a fraction of this. */
const STEPS_MAX = 400_000;
/** The time allowed for the scheduler to learn the state of a supervisor and its etcd. */
const SETTLED_MS = 5_000;
/** The interval at which the simulated operator repeats a request. */
const REPEAT_MS = 10_000;
const MAINTENANCE_MS = 6 * 3_600_000;
const ORDER_KEY = createOrderKey().key;

export function createWorld(options: WorldOptions): World {
  const { storage = 'persistent' } = options;
  const chance = createChance(options.seed);
  const clock = createVirtualClock();
  const story = createStory({
    monotonicMs: clock.monotonicMs,
    debug: options.debug,
    ...(options.onLine === undefined ? {} : { onLine: options.onLine }),
  });
  const network = createNetwork({ clock, random: chance.stream('network'), latencyMs: options.latencyMs });
  const hosts = Array.from({ length: options.hosts }, (_, index) => `10.0.0.${index + 1}`);
  const gone = new Set<string>();
  const markedGone = new Set<string | null>();
  const recordWatchers = new Set<(record: ClusterRecord) => void>();
  const poweredOff = new Set<string>();
  /** Tasks that an operator has killed by tearing down the framework or draining the agent. */
  const endedByOperator = new Set<string>();
  /** The ID of the most recently torn down framework. */
  let tornDownId: string | null = null;
  /** Hosts whose agents an operator has drained and not reactivated yet. */
  const drained = new Set<string>();
  /** IDs of agents that never come back. */
  const wiped = new Set<string>();
  /** A wiped agent's files stay on the host, but the agent that follows it has no such volume to offer. */
  const stranded = new Set<string>();
  const dataOn = (host: string) => etcd.dataUnder(host, WORK_DIRECTORY);
  const members = new Set<SimMember>();
  const names = new Set<SimName>();
  const failures: string[] = [];
  const fences = createFenceCheck();
  const repeats = createRepeatCheck(clock);
  const slowDisks = new Map<string, number>();
  /** Members that are still running after their agent lost its state. */
  const abandoned = new Set<SimMember>();
  let sickness: Sickness = () => null;
  let steps = 0;
  let ledger: Ledger | null = null;
  const bulk = chance.stream('bulk');
  let ended = false;
  let uninstall: SchedulerConfig['uninstall'] = null;
  /** The value of `--cluster-size`. */
  let sizeOption = options.size;
  /** The most recently accepted cluster size, whether it came from a command or from the option. */
  let acceptedSize = options.size;
  /** The size from a resize request that got no response or was lost with the cluster record. */
  let openSizeRequest: number | null = null;
  let wasSizeRequested = false;

  const sickHost: SickHost = { skewMs: 0, store: 'works' };
  const state = onSickHost(
    options.isElected === true ? createStateInZooKeeper(clock, network) : createStateInFile(clock),
    sickHost,
    clock,
  );
  let isRecordRolledBack = false;
  /** The time of the last network change, or of the last scheduler start, kill or pause. */
  let disturbedAtMs = 0;
  const disturbed = () => {
    disturbedAtMs = clock.monotonicMs();
  };
  network.onChange(disturbed);
  const canReach = (host: string) =>
    network.reachable(schedulers.host, host) && network.reachable(host, schedulers.host);
  const responds = (host: string): boolean =>
    canReach(host) && membersOn(host).some((one) => one.listening && !one.isFrozen);

  const invariants = createInvariants({
    clock,
    etcd: () => etcd,
    size: () => acceptedSize,
    record: state.record,
    acknowledged: () => ledger?.acknowledged ?? new Map(),
    watched: (host) =>
      canReach(host) &&
      !network.hasMessageFaults &&
      clock.monotonicMs() - disturbedAtMs > SETTLED_MS &&
      [...members].some(
        (member) => member.host === host && clock.monotonicMs() - member.startedAtMs > SETTLED_MS,
      ),
    names: () => names,
    reachableSeats: function* () {
      const tasks = new Set(state.record()?.seats.map(({ task }) => task));
      for (const member of members) {
        const { alive, host, launch } = member;
        if (!alive || abandoned.has(member) || !tasks.has(launch.task)) continue;
        // The time during which etcd cannot run counts towards the timeout.
        if (mesos.canReach(host) && !member.reportsFailure) yield launch.seat;
      }
    },
    isVouchedFor: (host): boolean => epochs.vouchedHosts.has(host),
    unreachableTimeoutMs: UNREACHABLE_TIMEOUT_MS,
    supervised: (seatId) => [...members].some((member) => member.alive && member.launch.seat === seatId),
  });
  const epochs = new EpochChecks({
    clock,
    etcd: () => etcd,
    spec: () => currentConfig().spec.recovery,
    stateOf: invariants.stateOf,
    responds,
    archivedRevision: (clusterId) => archiveChecks.archivedRevision(clusterId),
    reachableRevision: (clusterId) => places.reachableRevision(clusterId),
    onRestored: (clusterId, data) => {
      ledger?.carryOver(clusterId, data.values);
      archiveChecks.restored(clusterId, data);
    },
    onViolation: (text) => failures.push(text),
  });
  const tls = options.hasTls === true ? createSimTls(clock) : undefined;
  const tlsChecks = new TlsChecks();
  const checkTls = () => {
    const problem = tlsChecks.problemOf([...etcd.running]);
    if (problem !== null) failures.push(`TLS violated: ${problem}`);
  };
  tls?.onChange.add(checkTls);
  const observer = withStory(invariants.observer, story);
  const etcd: ModelEtcd = createModelEtcd({
    clock,
    random: chance.stream('etcd'),
    reachable: network.reachable,
    latencyMs: network.latencyMs,
    tls,
    logsRefusedHash: options.logsRefusedHash,
    diskMs: (host) => slowDisks.get(host) ?? 0,
    onAcknowledged: (node, key) => epochs.acknowledged(node, key),
    observer: {
      ...observer,
      started: (process) => {
        observer.started(process);
        archiveChecks.started(process);
        epochs.started(process);
        checkTls();
      },
      committed: (leader, entry) => {
        observer.committed(leader, entry);
        archiveChecks.committed(leader, entry);
      },
    },
  });
  network.onChange(etcd.networkChanged);
  const places: SimPlaces = createSimPlaces({
    isArchived: options.isArchived === true,
    hasCopy: options.hasCopy === true,
    clock,
    chance,
    network,
    etcd,
    record: state.record,
    schedulerHost: () => schedulers.host,
    onFull: () => epochs.fullWritten(),
    onUnspooled: (...args) => epochs.unspooled(...args),
    onViolation: (text) => failures.push(text),
  });
  const { archive, checks: archiveChecks } = places;
  const site: World['site'] = { bootstrap: 'auto', orderKey: 'the kept key', restoresWithNewCa: false };
  let givenUp: string | null = null;
  const disk = createSimDisk(etcd, {
    ...epochs.founding,
    deleting: (host, data) => epochs.deleting(host, data),
  });
  const agents = hosts.map((host, index) => describeAgent(host, index, storage));
  const recovery = createSimRecovery({
    clock,
    random: chance.stream('recovery'),
    network,
    etcd,
    members,
    schedulerOn: (host) => schedulers.on(host),
    isOff: (host) => poweredOff.has(host),
    fence: (name) => {
      for (const { ip } of agents.filter(({ hostname }) => hostname === name)) {
        story.add(ip, 'is switched off by the fence command');
        epochs.fencing(ip);
        powerOff(ip);
        epochs.vouchedHosts.add(ip);
      }
    },
    confirmOff: (name) => {
      const off = agents.filter(({ hostname, ip }) => hostname === name && poweredOff.has(ip));
      for (const { ip } of off) epochs.vouchedHosts.add(ip);
      return off.length > 0;
    },
    initialSnapshot: options.initialSnapshot,
    oldMember: options.oldMember,
  });

  const servingChecks = createServingChecks({
    clock,
    nodes: () => [...etcd.running].flatMap(({ node }) => node ?? []),
    record: state.record,
    onViolation: (text) => failures.push(text),
  });
  const containers = new Map<string, SimContainers>();
  const runtimeOf = (host: string): SimContainers => {
    const created = createSimContainers({
      clock,
      random: chance.stream(`containers ${host}`),
      startTask: (spec) => (isNameTaskId(spec.taskId) ? startName(host, spec) : startMember(host, spec)),
      listens: (port) => listens(host, port),
      onLaunchKilled: (task, ageMs) => {
        if (mesos.wasKillSent(task)) servingChecks.launchKilled(task, ageMs);
      },
      onEvent: (containerId, event) => {
        story.add(host, `container ${event.kind}`);
        mesos.agentAt(host).containerEvent(containerId, event);
      },
    });
    containers.set(host, created);
    return created;
  };
  const containersOf = (host: string): SimContainers => containers.get(host) as SimContainers;

  const listens = (host: string, port: number): boolean =>
    [...etcd.running].some(
      (process) => process.host === host && process.serving && process.commandLine.clientPort === port,
    );

  const startName = (host: string, spec: ContainerSpec): SimName => {
    const name = startSimName({ host, spec, clock, listens: (port) => listens(host, port) });
    names.add(name);
    void name.exit.then(() => names.delete(name));
    return name;
  };

  const startMember = (host: string, spec: ContainerSpec): SimMember => {
    const member: SimMember = startSimMember({
      host,
      spec,
      clock,
      random: chance.stream(`member ${host}`),
      etcd,
      disk,
      tls,
      members,
      sickness: (member) => sickness(member),
      downloads: recovery.memberPorts(host),
      log: story.logger(`member ${host.split('.').at(-1)}`),
      stopping: (process, why) => {
        if (!endedByOperator.has(spec.taskId)) invariants.stopping(process, why);
      },
    });
    members.add(member);
    void member.exit.then(() => members.delete(member));
    return member;
  };

  const mesos = createSimMesos({
    clock,
    network,
    ids: (name) => chance.ids(name),
    agents,
    runtimeOf,
    disk: {
      create: disk.create,
      remove: (host, path) => {
        story.add(host, `volume ${path.split('/').at(-1)} is destroyed`);
        invariants.removingVolume(host, path);
        for (const data of etcd.dataUnder(host, path)) epochs.deleting(host, data);
        disk.remove(host, path);
      },
    },
    story: story.add,
    mastersFail: options.mastersFail === true,
    hasDefaultPings: options.hasDefaultPings === true,
  });

  let specChanges: SimOptions = options.spec ?? {};
  const currentConfig = () => configOf({ size: sizeOption, storage, changes: specChanges });
  let forcedAtMs = Number.NEGATIVE_INFINITY;

  const databases = createSpaceCheck({
    running: () => etcd.running,
    space: () => state.record()?.space ?? null,
    keepRevisions: KEEP_REVISIONS,
  });
  const schedulers: SimSchedulers = createSimSchedulers({
    clock,
    skewMs: () => sickHost.skewMs,
    story,
    state,
    hosts: options.isElected === true ? [SCHEDULER_HOST, STANDBY_HOST] : [SCHEDULER_HOST],
    given: (host) => {
      const onDone = (task: string, order: SignedOrder) => {
        const done = orderSchema.parse(JSON.parse(order.order));
        for (const problem of [fences.done(task, order), databases.done(order), repeats(done)]) {
          if (problem !== null) failures.push(problem);
        }
        if (done.kind === 'compact') {
          archiveChecks.published(schedulers.snapshot()?.archive ?? null);
          if (!databases.isNearlyFull()) archiveChecks.compacted(BigInt(done.args.revision));
        }
      };
      const { spec, ...rest } = currentConfig();
      const adoptsMinority = site.bootstrap === 'restore';
      const config = { ...rest, spec: { ...spec, adoptsMinority }, uninstall, bootstrap: site.bootstrap };
      const { orderKey, restoresWithNewCa } = site;
      return {
        config,
        recovery: recovery.schedulerPorts(host, config.spec.recovery),
        random: chance.stream('scheduler'),
        ids: chance.ids('scheduler'),
        orderKey: ORDER_KEY,
        authorities: tls && {
          ...tls.authorities,
          packing: archive?.copy ? tls.authorities.packingWith(orderKey) : undefined,
        },
        link: mesos.transport(host),
        members: createSimMembers({ clock, network, members, fromHost: host, onDone }),
        archive:
          archive === null
            ? null
            : (own) => ({ ...archive.access({ host, clock: own }), restoresWithNewCa, givenUp }),
      };
    },
    onFailure: (text) => failures.push(text),
    onGone: () => {
      invariants.schedulerGone();
      disturbed();
    },
    onStart: disturbed,
    onStatus: invariants.reported,
  });

  const requestSize = async (size: number): Promise<CommandAnswer['outcome'] | 'unanswered'> => {
    const leader = schedulers.acting()?.acting();
    const answer = await leader?.submit({ kind: 'scale', size, by: 'operator' }).catch(() => undefined);
    if (answer === undefined) return 'unanswered';
    if (answer.outcome !== 'refused') acceptedSize = size;
    story.add('operator', `requested ${size} members: ${answer.outcome}`, answer.message);
    return answer.outcome;
  };
  const scale = async (size: number): Promise<void> => {
    wasSizeRequested = true;
    openSizeRequest = size;
    if ((await requestSize(size)) !== 'unanswered' && openSizeRequest === size) openSizeRequest = null;
  };
  const restartWithSize = (size: number): void => {
    [sizeOption, acceptedSize, wasSizeRequested] = [size, size, true];
    schedulers.kill(`to restart it with --cluster-size ${size}`, 100, 'all');
  };
  const resendSizeRequest = async (): Promise<void> => {
    if (openSizeRequest === null || state.record()?.epoch.phase !== 'formed') return;
    const size = openSizeRequest;
    const outcome = await requestSize(size);
    if (openSizeRequest === size && (outcome === 'done' || outcome === 'already')) openSizeRequest = null;
  };

  const leftovers = (): readonly string[] => [
    ...(state.record() === null ? [] : ['the record']),
    ...[...members].filter((member) => member.alive).map((member) => `task ${member.launch.task}`),
    ...[...etcd.running].map((process) => `etcd ${process.data.memberId} on ${process.host}`),
    ...hosts.flatMap((host) =>
      gone.has(host)
        ? []
        : mesos
            .agentAt(host)
            .reserved()
            .map((resource) => `${host}: reserved ${resource.name}`),
    ),
  ];

  const etcdOn = (host: string): EtcdProcess[] =>
    [...etcd.running].filter((process) => process.host === host);
  const membersOn = (host: string): SimMember[] => [...members].filter((member) => member.host === host);

  /** Powers the host off, killing all its processes. The agent discovers the lost tasks when it restarts. */
  const powerOff = (host: string) => {
    poweredOff.add(host);
    mesos.agentAt(host).stop();
    containersOf(host).loseAll();
    for (const member of membersOn(host)) member.kill({ orphan: false });
    for (const process of etcdOn(host)) process.kill('SIGKILL');
  };

  const startAgent = (host: string) => {
    const agent = mesos.agentAt(host);
    if (agent.up) return;
    // Marking an agent as gone cannot be undone, so a reboot does not withdraw that confirmation.
    if (poweredOff.delete(host) && !markedGone.has(agent.agentId())) epochs.vouchedHosts.delete(host);
    for (const containerId of containersOf(host).lost()) {
      agent.containerEvent(containerId, { kind: 'executor-terminated' });
    }
    agent.start();
  };

  const send: World['send'] = (command, onAnswer) => {
    const what = JSON.stringify(command);
    story.add('operator', what);
    epochs.commandSent(command);
    schedulers
      .acting()
      ?.acting()
      ?.submit(command)
      .then(
        (answer) => {
          story.add('operator', `${what}: ${answer.outcome}`, answer.message);
          onAnswer?.(answer);
        },
        (error: unknown) => story.add('operator', `${what}: unanswered`, describeError(error)),
      );
  };

  const requestFullBackup = (): void => {
    const leader = schedulers.acting()?.acting()?.fullNow('an operator requested it');
    leader?.then(
      ({ name }) => story.add('operator', `full backup ${name} was taken`),
      (error: unknown) => story.add('operator', 'no full backup was taken', describeError(error)),
    );
  };

  /** Whether any member still needs an update to match the scheduler's options. */
  const isBehind = (): boolean => {
    const { spec } = currentConfig();
    const record = state.record();
    return record !== null && seatsToUpdate(record, targetOf(spec), 'all').length > 0;
  };

  const problems = (): readonly string[] => {
    const found = [...invariants.atRest()];
    if (openSizeRequest !== null) found.push(`the request for ${openSizeRequest} members got no response`);
    const record = state.record();
    if (record === null) return found;
    const seats = new Map(record.seats.map((seat) => [seat.id, seat]));
    const kept = new Set(
      record.leaving.flatMap(({ seat }) => (seat.lost?.cause === 'foreign-data' ? [seat.id] : [])),
    );
    for (const member of members) {
      if (!member.alive) continue;
      const seat = seats.get(member.launch.seat);
      if (seat?.task !== member.launch.task)
        found.push(`task ${member.launch.task} runs, but is not in the record`);
    }
    const named = new Set(record.seats.map((seat) => seat.nameTask?.task));
    const running = [...names].filter((name) => name.alive).map((name) => name.task);
    for (const task of running)
      if (!named.has(task)) found.push(`the name task ${task} runs, but is not in the record`);
    for (const seat of record.seats) {
      if (!running.includes(seat.nameTask?.task ?? '')) found.push(`${seat.slot} has no name task`);
    }
    for (const host of hosts) {
      if (gone.has(host)) continue;
      for (const owner of mesos
        .agentAt(host)
        .reserved()
        .map((resource) => ownerOf(resource as Resource))) {
        if (owner !== null && !seats.has(owner.seat) && !kept.has(owner.seat))
          found.push(`${host} still has a reservation of the unknown seat ${owner.seat}`);
      }
    }
    const snapshot = schedulers.snapshot();
    if (record.rollout !== null || isBehind()) found.push('an update is not finished');
    found.push(...recoveryLeftovers(record, members));
    found.push(...archiverProblems(snapshot?.archive ?? null));
    if (snapshot?.mesos.subscribed !== true) found.push('the scheduler is not subscribed');
    // After an adoption, the record may be missing a seat, so the scheduler keeps inspecting offers for a while.
    const isAdopted = record.epoch.source.kind === 'adopted';
    if (snapshot?.mesos.suppressed !== true && !isAdopted)
      found.push('the scheduler has not suppressed offers');
    for (const blocked of (snapshot?.blocked ?? []).filter(({ code }) => code !== 'foreign-volume'))
      found.push(`blocked: ${blocked.code}: ${blocked.message}`);
    return [...new Set(found)];
  };

  const markGone = async (agentId: string | null): Promise<void> => {
    if (agentId === null) return;
    markedGone.add(agentId);
    for (const seat of state.record()?.seats ?? [])
      if (seat.agentId === agentId) epochs.vouchedHosts.add(seat.host);
    const status = await mesos.operator({
      type: 'MARK_AGENT_GONE',
      mark_agent_gone: { agent_id: { value: agentId } },
    });
    assert([200, 202, 404].includes(status), `MARK_AGENT_GONE returned ${status}`);
  };

  const reactivate = async (host: string): Promise<void> => {
    if (!drained.has(host)) return;
    const value = mesos.agentAt(host).agentId();
    const call = { type: 'REACTIVATE_AGENT', reactivate_agent: { agent_id: { value } } };
    if ((await mesos.operator(call)) === 200) drained.delete(host);
    // Retry, because Mesos rejects the call while a terminal task status is unacknowledged.
    else void clock.sleep(1_000).then(() => (ended ? undefined : reactivate(host)));
  };

  const view = (): PublishedView | null => {
    const snapshot = schedulers.snapshot();
    return snapshot === null ? null : publishedViewOf(snapshot, currentConfig(), PUBLISHER);
  };
  const checkHealth = createHealthCheck({ clock, hasQuorum: etcd.hasQuorum, view });

  let decisionsCheckedAtMs = 0;
  let recordSeen: ClusterRecord | null = null;
  let lastMs = 0;
  let stepsAtOnce = 0;
  const step = async (): Promise<void> => {
    await clock.step();
    steps += 1;
    const nowMs = clock.monotonicMs();
    stepsAtOnce = nowMs === lastMs ? stepsAtOnce + 1 : 0;
    lastMs = nowMs;
    assert(stepsAtOnce < STEPS_AT_ONCE_MAX, 'the run loops without any time passing');
    assert(steps < STEPS_MAX, `the run has not ended after ${STEPS_MAX} steps`);
    invariants.step();
    const record = state.record();
    if (record !== null && record !== recordSeen) {
      invariants.recordStored(record);
      archiveChecks.recordStored(record);
      for (const watch of recordWatchers) watch(record);
    }
    recordSeen = record;
    await places.step();
    await epochs.step(record);
    if (nowMs - decisionsCheckedAtMs >= DECISIONS_POLL_MS) {
      decisionsCheckedAtMs = nowMs;
      const snapshot = schedulers.snapshot();
      archiveChecks.published(snapshot?.archive ?? null);
      servingChecks.published(snapshot?.decision?.members);
      checkHealth(snapshot?.record?.epoch.clusterId ?? null);
      const refused = snapshot?.blocked.find(({ code }) => code === DECISION_REFUSED);
      if (refused !== undefined) throw new Error(`decisions violated: ${refused.message}`);
    }
    const violation = invariants.violations[0];
    if (violation !== undefined) throw new Error(`${violation.invariant} violated: ${violation.text}`);
    if (failures[0] !== undefined) throw new Error(failures[0]);
  };

  for (const host of hosts) startAgent(host);
  const scheduler = () => schedulers.acting()?.acting() ?? null;
  const clientMembers = createSimMembers({ clock, network, members, fromHost: CLIENT_HOST });
  const world: World = {
    sickHost,
    site,
    scheduler,
    clientMembers,
    startProxy: () => startSimProxy(world, { scheduler, config: currentConfig, members: clientMembers }),
    clock,
    network,
    story,
    get size() {
      return acceptedSize;
    },
    get requestedSize() {
      return openSizeRequest ?? acceptedSize;
    },
    hosts,
    get schedulerHost() {
      return schedulers.host;
    },
    schedulerHosts: schedulers.hosts,
    masterHost: MASTER_HOST,
    zooKeeperHost: options.isElected === true ? ZOOKEEPER_HOST : null,
    archive,
    archiveProblems: archiveChecks.atEnd,
    unreachableTimeoutMs: UNREACHABLE_TIMEOUT_MS,
    get schedulerRuns() {
      return schedulers.acting() !== null;
    },
    get steps() {
      return steps;
    },
    get calls() {
      return schedulers.calls;
    },
    crashes: schedulers.crashes,
    passes: schedulers.passes,
    masterRequests: mesos.requests,
    blocked: () => schedulers.snapshot()?.blocked ?? [],
    health: () => schedulers.snapshot()?.decision?.health ?? null,
    etcds: () => [...etcd.running].map(({ data, host }) => `${data.memberId} on ${host}`),
    offersReceived: () => schedulers.snapshot()?.counters.offersReceived ?? 0,
    record: state.record,
    problems,
    seatHosts: () => [...new Set((state.record()?.seats ?? []).map((seat) => seat.host))],
    startScheduler: schedulers.start,
    killScheduler: schedulers.kill,
    planCrash: schedulers.planCrash,
    pauseScheduler: schedulers.pause,
    expireSession: schedulers.expire,
    startWriter: () => {
      ledger ??= startLedger({
        clock,
        random: chance.stream('writer'),
        etcd,
        host: CLIENT_HOST,
        endpoints: () =>
          (state.record()?.epoch.phase === 'formed' ? (state.record()?.seats ?? []) : []).map(clientUrlOf),
        everyMs: 700,
      });
    },
    stopWriter: () => ledger?.stop(),
    client: () => {
      const serving = [...etcd.running].filter(
        (process) => process.serving && network.reachable(CLIENT_HOST, process.host),
      );
      if (serving.length === 0) return null;
      const { host, commandLine } = bulk.pick(serving);
      return etcd.connect(CLIENT_HOST, `${commandLine.clientSchemes[0]}://${host}:${commandLine.clientPort}`);
    },
    damage: (host) => {
      const process = etcdOn(host).find(({ node }) => node !== null);
      if (process === undefined) return null;
      rot(process.data.store, host);
      return process.data.memberId;
    },
    dataOn,
    get ended() {
      return ended;
    },
    send,
    requestFullBackup,
    uninstall: (by) => {
      if (by === 'environment') {
        uninstall = { destroyData: true };
        schedulers.kill('to restart it with --uninstall', 100, 'all');
        return;
      }
      send({ kind: 'uninstall', by: 'operator', destroyData: true });
    },
    scale: (size) => void scale(size),
    repeatSizeRequest: (size) => {
      openSizeRequest = size ?? openSizeRequest;
      void resendSizeRequest();
    },
    startWithSize: (size) => {
      if (sizeOption !== options.size || size === sizeOption) return false;
      restartWithSize(size);
      return true;
    },
    takeBackScaleUp: () => {
      const [newest] = world.hosts.flatMap(world.dataOn).toSorted((one, other) => other.commit - one.commit);
      const voters = [...(newest?.members.values() ?? [])].filter(({ isLearner }) => !isLearner).length;
      if (voters > 0 && 2 * voters < sizeOption) restartWithSize(voters % 2 === 1 ? voters : voters - 1);
    },
    startWith: (changes) => {
      specChanges = { ...specChanges, ...changes };
      schedulers.kill(`to restart it with ${JSON.stringify(changes)}`, 100, 'all');
    },
    get requestedEtcd() {
      return readPin(specChanges.artifact ?? simArtifact(1)).etcd ?? USUAL_VERSION;
    },
    forceUpdate: () => {
      const nowMs = clock.monotonicMs();
      const record = state.record();
      if (record === null || record.epoch.phase !== 'formed' || nowMs - forcedAtMs < REPEAT_MS) return;
      if (record.rollout === null && !isBehind()) return;
      forcedAtMs = nowMs;
      const command = { kind: 'plan', plan: 'update', step: null, force: true, by: 'operator' } as const;
      for (const verb of ['restart', 'start', 'continue'] as const) send({ ...command, verb });
    },
    get uninstalled() {
      return schedulers.uninstalled;
    },
    leftovers,
    requireUser: (when) => {
      story.add('operator', `makes etcd require a user: ${when}`);
      etcd.requireUser(when);
      epochs.hasAuthentication = when !== 'no';
    },
    killEtcd: (host) => {
      for (const process of etcdOn(host)) process.kill('SIGKILL');
    },
    killSupervisor: (host, { orphan }) => {
      for (const member of membersOn(host)) member.kill({ orphan });
    },
    stopAgent: (host) => mesos.agentAt(host).stop(),
    startAgent,
    cutFromMaster: (host) => network.cut(host, MASTER_HOST),
    failOverMaster: mesos.failOver,
    mastersFail: options.mastersFail === true,
    resetAgent: mesos.resetLink,
    deny: mesos.deny,
    copyDisk: (host) => disk.copyOf(host, WORK_DIRECTORY),
    loseData: (host) => disk.loseData(host, WORK_DIRECTORY),
    suspectData: (host, suspect) => disk.setSuspect(host, WORK_DIRECTORY, suspect),
    slowDisk: (host, byMs) => slowDisks.set(host, byMs),
    slowLaunch: (host, downloadMs) => containersOf(host).slowLaunch(downloadMs),
    hasDisk: (clusterId) =>
      hosts
        .filter((host) => !markedGone.has(mesos.agentAt(host).agentId()))
        .flatMap(dataOn)
        .some((data) => data.clusterId === clusterId && !stranded.has(data.memberId)),
    wipeAgent: (host) => {
      for (const { memberId } of dataOn(host)) stranded.add(memberId);
      for (const member of membersOn(host)) abandoned.add(member);
      for (const name of names) if (name.host === host) name.signalTree('SIGKILL');
      containersOf(host).abandon();
      mesos.agentAt(host).stop();
      mesos.agentAt(host).wipe();
      startAgent(host);
    },
    endAbandoned: () => {
      for (const member of abandoned) member.kill({ orphan: false });
      abandoned.clear();
    },
    resetConnections: () => mesos.resetConnections(schedulers.host),
    reboot: powerOff,
    loseHost: (host) => {
      const agentId = mesos.agentAt(host).agentId();
      gone.add(host);
      powerOff(host);
      drained.delete(host);
      containersOf(host).lost();
      disk.remove(host, WORK_DIRECTORY);
      mesos.agentAt(host).wipe();
      if (agentId !== null) wiped.add(agentId);
      return agentId;
    },
    rebuild: (host) => {
      gone.delete(host);
      startAgent(host);
    },
    swapAddresses: (one, other, keepsIds) => {
      for (const files of [disk, etcd, tls]) files?.swap(one, other);
      const [left, right] = [mesos.agentAt(one), mesos.agentAt(other)];
      for (const [agent, checkpoint] of [
        [left, right.checkpoint],
        [right, left.checkpoint],
      ] as const) {
        containersOf(agent.host).lost();
        agent.wipe();
        agent.checkpoint =
          checkpoint && (keepsIds ? checkpoint : { ...checkpoint, agentId: null, tasks: [], operations: [] });
        for (const { containerId } of agent.checkpoint?.tasks ?? [])
          agent.containerEvent(containerId, { kind: 'executor-terminated' });
      }
    },
    setSickness: (next) => {
      sickness = next;
    },
    markGone,
    markWipedGone: async () => {
      for (const agentId of wiped) await markGone(agentId);
      wiped.clear();
    },
    get isTornDown() {
      const id = state.record()?.framework.id ?? null;
      return tornDownId !== null && (id === null || id === tornDownId);
    },
    tearDown: async () => {
      const value = state.record()?.framework.id ?? null;
      if (value === null) return;
      for (const member of members) endedByOperator.add(member.launch.task);
      tornDownId = value;
      await mesos.operator({ type: 'TEARDOWN', teardown: { framework_id: { value } } });
    },
    announceMaintenance: async (windows) => {
      const schedule = {
        windows: windows.map(({ host, inMs }) => ({
          machine_ids: [
            {
              hostname: describeAgent(host, hosts.indexOf(host), storage).hostname,
              ip: host,
            },
          ],
          unavailability: {
            start: { nanoseconds: (clock.wallMs() + inMs) * 1e6 },
            duration: { nanoseconds: MAINTENANCE_MS * 1e6 },
          },
        })),
      };
      const call = { type: 'UPDATE_MAINTENANCE_SCHEDULE', update_maintenance_schedule: { schedule } };
      const status = await mesos.operator(call);
      assert(status === 200, `UPDATE_MAINTENANCE_SCHEDULE returned ${status}`);
    },
    drain: async (host) => {
      for (const member of membersOn(host)) endedByOperator.add(member.launch.task);
      drained.add(host);
      const value = mesos.agentAt(host).agentId();
      await mesos.operator({ type: 'DRAIN_AGENT', drain_agent: { agent_id: { value } } });
    },
    reactivate,
    wipeRecord: async () => {
      schedulers.kill('together with its state', 1_000, 'all');
      // Before an adoption, the operator sets `--cluster-size` to the size that was last asked for.
      sizeOption = state.record()?.size ?? sizeOption;
      invariants.recordGone();
      archiveChecks.recordGone();
      epochs.recordGone();
      state.wipe();
      // With the record gone, the reported log positions exist only on the members' volumes.
      invariants.schedulerGone();
      if (wasSizeRequested || acceptedSize !== sizeOption) openSizeRequest = acceptedSize;
    },
    giveUpArchive: () => {
      givenUp = state.record()?.archive?.id ?? null;
      schedulers.kill('to set --archive-given-up', 1_000, 'all');
      archiveChecks.givenUp(givenUp);
    },
    get isRecordRolledBack() {
      return isRecordRolledBack;
    },
    rollBackRecord: (saves) => {
      isRecordRolledBack = true;
      schedulers.kill('to restore an older copy of the record', 1_000, 'all');
      invariants.recordGone();
      archiveChecks.recordGone();
      epochs.recordGone();
      state.rollBack(saves);
      recordSeen = state.record();
      if (recordSeen !== null) invariants.recordRestored(recordSeen);
      // The restored record may predate the last resize request, so the request must be repeated.
      openSizeRequest ??= acceptedSize;
    },
    isGone: (host) => gone.has(host),
    canLose: invariants.canLose,
    etcd,
    tls,
    tlsChecks,
    epochs,
    recoveryFaults: recovery.faults,
    view,
    outlook: () => schedulers.snapshot()?.decision?.outlook ?? null,
    hostnameOf: (host) => describeAgent(host, hosts.indexOf(host), storage).hostname,
    agentIdOf: (host) => mesos.agentAt(host).agentId(),
    isOff: (host) => poweredOff.has(host),
    isMarkedGone: (host) => markedGone.has(mesos.agentAt(host).agentId()),
    responds,
    archivedRevision: async () => (await archiveChecks.archivedRevision(epochs.clusterId ?? '')) ?? 0,
    recordWhere: (matches) =>
      new Promise((resolve) => recordWatchers.add((record) => matches(record) && resolve())),
    freeze: (host, what) => {
      const thaws = [...etcdOn(host), ...(what === 'task' ? membersOn(host) : [])].map((one) => one.freeze());
      return () => {
        for (const thaw of thaws) thaw();
      };
    },
    run: async (durationMs) => {
      const untilMs = clock.monotonicMs() + durationMs;
      while (clock.monotonicMs() < untilMs) await step();
    },
    runUntil: async (what, condition, limitMs) => {
      const untilMs = clock.monotonicMs() + limitMs;
      let nextPollMs = 0;
      for (;;) {
        const nowMs = clock.monotonicMs();
        if (nowMs >= nextPollMs) {
          if (condition()) return;
          nextPollMs = nowMs + POLL_MS;
        }
        if (nowMs >= untilMs) {
          throw new Error(`not within ${Math.round(limitMs / 1000)} s: ${what}: ${problems().join('; ')}`);
        }
        await step();
      }
    },
    end: () => {
      ended = true;
      ledger?.stop();
      schedulers.end();
    },
  };
  return world;
}

/** Wraps the observer so that notable etcd events are also written to the event log. */
function withStory(observer: EtcdObserver, story: Story): EtcdObserver {
  const name = (process: EtcdProcess) => `etcd ${process.host.split('.').at(-1)}`;
  return {
    started: (process) => {
      story.add(name(process), `starts (${process.mode}) as ${process.data.memberId}`);
      observer.started(process);
    },
    exited: (process, exit) => {
      story.add(name(process), `exits with ${exit.signal ?? exit.code}`);
      observer.exited(process, exit);
    },
    removed: observer.removed,
    committed: (leader, entry) => {
      const { payload } = entry;
      if (payload.kind === 'add' || payload.kind === 'promote' || payload.kind === 'remove') {
        story.add('etcd', `${payload.kind} ${payload.memberId} is committed`);
      }
      observer.committed(leader, entry);
    },
    elected: (leader) => {
      story.add('etcd', `${leader.data.memberId} leads in term ${leader.data.term}`);
      observer.elected(leader);
    },
    promotionGranted: observer.promotionGranted,
    defragmenting: (node) => {
      story.add(node.host, 'etcd is defragmented');
      observer.defragmenting(node);
    },
  };
}
