import type { ClusterRecord } from '../../../src/protocol/record/cluster-record.ts';
import { describeCrash } from '../crash-point.ts';
import { startMessageFaults } from '../faults-of-network.ts';
import { sendRecoveryCommand } from '../faults-of-pods.ts';
import { LAUNCH_TIMEOUT_MS, simArtifact } from '../sim-config.ts';
import { type Stage, sceneOf, switchOff, switchOn, waitFor } from './disaster.ts';

/* What else goes wrong before and during a recovery. */

/** The kinds of calls with which a scheduler advances a recovery. */
const CRASH_KINDS = [
  'any',
  'save',
  'save',
  'call ACCEPT',
  'any archive',
  'order run-job',
  'order start-draft',
  'order discard',
];

/** What else is going on when the disaster strikes. */
export const CIRCUMSTANCES: Readonly<Record<string, (stage: Stage) => Promise<void>>> = {
  'during a replacement': async ({ world, random }) => {
    const slot = `etcd-${random.integer(0, world.size - 1)}`;
    world.send({ kind: 'pod', verb: 'replace', slot, by: 'operator', force: false });
    await waitFor(world, () => world.record()?.intent != null, 10_000);
  },
  'without a scheduler': async ({ world, random }) =>
    world.killScheduler('by the scenario', random.between(3_000, 30_000), 'all'),
  'while the archive lags': async (stage) => {
    const { world, random } = stage;
    const reconnect = isolate(stage, world.archive?.host ?? null);
    await world.run(random.between(0, 15_000));
    void world.clock.sleep(random.between(0, 30_000)).then(reconnect);
  },
  'after a disk was rolled back': async (stage) => {
    const { world, random } = stage;
    // If the only disk is rolled back together with its floor, no other copy shows what was lost.
    if (world.size === 1) return;
    const host = random.pick(world.seatHosts());
    const restoreDisk = world.copyDisk(host);
    await world.run(random.between(8_000, 20_000));
    switchOff(stage, [host]);
    restoreDisk();
    switchOn(stage, [host]);
  },
  'while a disk hangs': async ({ world, random }) => {
    const release = world.etcd.hangDisk(random.pick(world.seatHosts()));
    await world.run(random.between(0, 15_000));
    void world.clock.sleep(random.between(0, 30_000)).then(release);
  },
  'during scaling': async ({ world, random }) => {
    world.scale(random.pick([1, 3, 5].filter((size) => size !== world.size && size <= world.hosts.length)));
    await waitFor(world, () => world.record()?.intent != null, 10_000);
  },
  'during an update': async ({ world }) => {
    world.startWith({ artifact: simArtifact(2) });
    await world.run(200);
    await waitFor(world, () => world.health()?.state === 'healthy', 30_000);
    world.forceUpdate();
    await waitFor(world, () => world.record()?.disruption != null, 10_000);
  },
};

interface Moment extends Stage {
  /** A host that takes part in the recovery. */
  readonly host: string;
  readonly durationMs: number;
}

/** Each complication may return a function that ends it. */
const COMPLICATIONS: Readonly<Record<string, (moment: Moment) => (() => void) | undefined>> = {
  'scheduler killed': ({ world, durationMs }) => void world.killScheduler('by the scenario', durationMs),
  'scheduler killed at a call': ({ world, random, durationMs: downMs, say }) => {
    const when = random.pick(['before', 'sent', 'after'] as const);
    const plan = { kind: random.pick(CRASH_KINDS), nth: random.integer(1, 4), when, downMs };
    say(describeCrash(plan));
    return void world.planCrash(plan);
  },
  'scheduler paused': ({ world }) => world.pauseScheduler(),
  'scheduler paused before a call': ({ world, random, durationMs }) =>
    void world.planCrash({
      kind: random.pick(['any order', 'save']),
      nth: random.integer(1, 3),
      when: 'held',
      downMs: 12_000 + durationMs,
    }),
  'session lost': ({ world }) => void world.expireSession(),
  'supervisor killed': ({ world, host }) => void world.killSupervisor(host, { orphan: false }),
  'slow launch': ({ world, random, host }) => {
    world.slowLaunch(host, random.between(LAUNCH_TIMEOUT_MS / 2, LAUNCH_TIMEOUT_MS - 10_000));
    return void world.killSupervisor(host, { orphan: false });
  },
  'disk hung': ({ world, host }) => world.etcd.hangDisk(host),
  'task frozen': ({ world, host }) => world.freeze(host, 'task'),
  'agent killed': ({ world, host }) => {
    world.stopAgent(host);
    return () => {
      if (!world.isOff(host)) world.startAgent(host);
    };
  },
  'host rebooted': (moment) => {
    switchOff(moment, [moment.host]);
    return () => switchOn(moment, [moment.host]);
  },
  'host lost': ({ world, host }) => {
    const agentId = world.loseHost(host);
    return () => void world.markGone(agentId);
  },
  'majority lost again': (moment) => {
    const agents = sceneOf(moment).majority.map(moment.world.loseHost);
    return () => {
      for (const agentId of agents) void moment.world.markGone(agentId);
    };
  },
  'host cut off': (moment) => isolate(moment, moment.host),
  'master failed over': ({ world, durationMs }) =>
    void (world.mastersFail ? world.failOverMaster(durationMs) : world.resetConnections()),
  'zookeeper unreachable': (moment) => isolate(moment, moment.world.zooKeeperHost),
  'archive unreachable': (moment) => {
    const { archive } = moment.world;
    return isolate(
      moment,
      (archive?.copy && moment.random.chance(0.5) ? archive.copy : archive)?.host ?? null,
    );
  },
  'clock jump': ({ world, random }) =>
    void world.clock.jumpWall(random.pick([-1, 1]) * random.pick([20_000, 3_600_000])),
  'transfer corrupted': ({ world }) => void Object.assign(world.recoveryFaults, { corruptTransfers: 2 }),
  'unreliable messages': (moment) => {
    startMessageFaults(moment);
    return () => moment.world.network.setMessageFaults(null);
  },
  'recovery paused': ({ world }) => {
    sendRecoveryCommand(world, 'interrupt');
    return () => sendRecoveryCommand(world, 'continue');
  },
};

function isolate({ world }: Stage, host: string | null): (() => void) | undefined {
  if (host === null) return undefined;
  world.network.isolate(host);
  return () => world.network.reconnect(host);
}

/** The stages of a recovery at which a complication can begin. */
const STAGES = ['outage', 'read-logs', 'build', 'fetch', 'write-drafts', 'starting', 'serving'] as const;

function stageOf({ outage, recovery, recoveries }: ClusterRecord): string | undefined {
  return recovery?.step ?? (outage === null ? recoveries.at(-1)?.state : 'outage');
}

/** Waits for a random stage of the recovery, and then causes a random complication. Returns once that has ended. */
export async function complicate(
  stage: Stage & { readonly faults: string[] },
  signal: AbortSignal,
): Promise<void> {
  const { world, random, say } = stage;
  const [name, cause] = random.pick(Object.entries(COMPLICATIONS));
  const at = random.pick(STAGES);
  const delayMs = random.pick([0, random.between(0, 300), random.between(0, 2_000)]);
  const durationMs = random.pick([random.between(10, 3_000), random.between(3_000, 30_000)]);
  await world.recordWhere((record) => stageOf(record) === at);
  await world.clock.sleep(delayMs);
  const hosts = world.seatHosts().filter((host) => !world.isOff(host));
  if (signal.aborted || hosts.length === 0) return;
  const host = random.pick(hosts);
  say(`at ${at}: ${name} (${host}, ${(durationMs / 1000).toFixed(1)} s)`);
  stage.faults.push(name);
  const end = cause({ ...stage, host, durationMs });
  await world.clock.sleep(durationMs, signal);
  end?.();
}
