import { createSimRecovery, type SimRecovery, type SimRecoveryOptions } from './recovery/sim-recovery.ts';
import { describeAgent } from './sim-config.ts';
import { createSimMesos, type SimMesos } from './sim-mesos.ts';
import { createSimPlaces, type SimPlaces } from './sim-places.ts';
import { startSimProxy } from './sim-proxy.ts';
import { createWorldBasics, type WorldBasics, type WorldOptions } from './world-basics.ts';
import { createWorldChecks, type WorldChecks } from './world-checks.ts';
import { createWorldClients } from './world-clients.ts';
import { joinControls, type Models, type World } from './world-controls.ts';
import { createWorldEtcd, type WorldEtcd } from './world-etcd.ts';
import { createWorldHosts, type WorldHosts } from './world-hosts.ts';
import { createWorldMaster, type WorldMaster } from './world-master.ts';
import { createWorldOperator } from './world-operator.ts';
import { createWorldProblems } from './world-problems.ts';
import { createWorldRecord } from './world-record.ts';
import { createSchedulerChecks } from './world-scheduler-checks.ts';
import { createWorldSchedulers, type WorldSchedulers } from './world-schedulers.ts';
import { createWorldSize } from './world-size.ts';
import { createWorldSteps } from './world-steps.ts';
import { createWorldTasks, type WorldTasks } from './world-tasks.ts';

export type { World, WorldOptions };

/*
 * Connects the parts, and has no state of its own. A part reaches one that is created after it through a function,
 * which it must not call before the world is complete.
 */

export function createWorld(options: WorldOptions): World {
  const basics = createWorldBasics(options);
  const schedulerHost = (): string => schedulers.host;
  const checks: WorldChecks = createWorldChecks(basics, {
    etcd: () => etcd.model,
    places: () => places,
    tasks: () => tasks,
    mesos: () => mesos,
    schedulerHost,
    config: () => operator.config(),
    size: () => size.controls.size,
    ledger: () => clients.ledger(),
  });
  const { invariants, epochs } = checks;

  const { etcd, places, tasks, mesos, master, hosts, recovery } = createDataCenter(basics, {
    checks,
    schedulerHost,
    schedulerOn: (host) => schedulers.on(host),
    isEnded: (): boolean => steps.ended,
  });
  const { archive, checks: archiveChecks } = places;

  const { processes: schedulers, controls: schedulerControls }: WorldSchedulers = createWorldSchedulers(
    basics,
    {
      checks,
      mesos,
      members: tasks.members,
      recovery,
      archive,
      operator: () => operator,
      onOrderDone: (task, order) => schedulerChecks.orderDone(task, order),
    },
  );
  const { scheduler, view } = schedulerControls;
  const schedulerChecks = createSchedulerChecks(basics, {
    checks,
    archiveChecks,
    etcd: etcd.model,
    schedulers,
    view,
  });
  const size = createWorldSize(basics, { schedulers: schedulerControls, dataOn: etcd.controls.dataOn });
  const operator = createWorldOperator(basics, {
    schedulers: schedulerControls,
    sizeOption: size.option,
    epochs,
    lastWrites: checks.lastWrites,
    archiveChecks,
  });
  const record = createWorldRecord(basics, { checks, archiveChecks, schedulers, size });
  const clients = createWorldClients(basics, {
    etcd: etcd.model,
    members: tasks.members,
    startProxy: (members) => startSimProxy(world, { scheduler, config: operator.config, members }),
  });

  const unsettled = createWorldProblems(basics, {
    invariants,
    etcd: etcd.model,
    mesos,
    tasks,
    schedulers,
    size,
    isGone: hosts.controls.isGone,
    isBehind: operator.isBehind,
  });
  const steps = createWorldSteps(basics, {
    checks,
    schedulerChecks,
    record,
    places,
    schedulers,
    problems: unsettled.problems,
    stopWriter: clients.controls.stopWriter,
  });

  const { clock, network, story, hostnameOf, sickHost, tls } = basics;
  const models: Models = {
    clock,
    network,
    story,
    hosts: basics.hosts,
    hostnameOf,
    sickHost,
    tls,
    archive,
    recoveryFaults: recovery.faults,
  };
  const world: World = joinControls(
    models,
    checks.controls,
    etcd.controls,
    tasks.controls,
    master.controls,
    hosts.controls,
    schedulerControls,
    size.controls,
    operator.controls,
    record.controls,
    clients.controls,
    unsettled,
    steps,
  );
  for (const host of world.hosts) world.startAgent(host);
  return world;
}

/** Everything that the schedulers act on. */
interface DataCenter {
  readonly etcd: WorldEtcd;
  readonly places: SimPlaces;
  readonly tasks: WorldTasks;
  readonly mesos: SimMesos;
  readonly master: WorldMaster;
  readonly hosts: WorldHosts;
  readonly recovery: SimRecovery;
}

interface DataCenterNeeds {
  readonly checks: WorldChecks;
  readonly schedulerHost: () => string;
  readonly schedulerOn: SimRecoveryOptions['schedulerOn'];
  readonly isEnded: () => boolean;
}

function createDataCenter(
  basics: WorldBasics,
  { checks, schedulerHost, schedulerOn, isEnded }: DataCenterNeeds,
): DataCenter {
  const { options, storage, chance, clock, story, network, state } = basics;
  const { epochs } = checks;
  const etcd = createWorldEtcd(basics, checks);
  const places = createSimPlaces({
    isArchived: options.isArchived === true,
    hasCopy: options.hasCopy === true,
    clock,
    chance,
    network,
    etcd: etcd.model,
    record: state.record,
    schedulerHost,
    onFull: () => epochs.fullWritten(),
    onUnspooled: (...args) => epochs.unspooled(...args),
    onViolation: checks.fail,
  });
  const tasks: WorldTasks = createWorldTasks(basics, {
    checks,
    etcd,
    mesos: () => mesos,
    recovery: () => recovery,
  });
  const mesos = createSimMesos({
    clock,
    network,
    ids: (name) => chance.ids(name),
    agents: basics.hosts.map((host, index) => describeAgent(host, index, storage, options.zones?.[index])),
    runtimeOf: tasks.containersOf,
    disk: etcd.volumes,
    story: story.add,
    mastersFail: options.mastersFail === true,
    hasDefaultPings: options.hasDefaultPings === true,
  });
  const master = createWorldMaster(basics, { mesos, tasks, epochs, schedulerHost, isEnded });
  const hosts = createWorldHosts(basics, { mesos, master, tasks, etcd, epochs });
  const recovery = createSimRecovery({
    clock,
    random: chance.stream('recovery'),
    network,
    etcd: etcd.model,
    members: tasks.members,
    schedulerOn,
    ...hosts.power,
    initialSnapshot: options.initialSnapshot,
    oldMember: options.oldMember,
  });
  return { etcd, places, tasks, mesos, master, hosts, recovery };
}
