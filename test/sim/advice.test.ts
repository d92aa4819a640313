import { expect, onTestFinished, test } from 'vitest';
import type { ProblemCode } from '../../src/assessment/problems.ts';
import { YEAR_MS } from '../../src/base/duration.ts';
import { renderStatus } from '../../src/cli/status/status-table.ts';
import { RECOVERY_SPEC } from '../reconcile/recovery-spec.ts';
import { commandOf } from './recovery/advice.ts';
import { waitFor } from './recovery/disaster.ts';
import { formCluster, HEALTHY_WITHIN_MS } from './settling.ts';
import { simArtifact } from './sim-config.ts';
import { createWorld, type World, type WorldOptions } from './world.ts';

/* A problem stops the writes. The operator does what `status` prints, and nothing else (rule H7). */

type Act = (world: World, majority: readonly string[]) => unknown;

interface Case {
  readonly code: ProblemCode;
  readonly options?: Partial<WorldOptions>;
  /** What happens before the first start. */
  readonly prepare?: (world: World) => unknown;
  /** Absent if the cluster never forms. */
  readonly cause?: Act;
  readonly advice: string;
  readonly follow: Act;
  /** Default: 1, so no recovery was needed. */
  readonly epoch?: number;
}

const SPEC = {
  tls: { isRequired: true, lifetimeMs: YEAR_MS },
  recovery: { ...RECOVERY_SPEC, isAutomatic: false, reseedTimeoutMs: 10_000 },
};
const RESOURCES = { cpus: 1, memMb: 512, diskMb: 2048 };
const by = 'operator';

const statusOf = (world: World): string => renderStatus(world.view() ?? expect.unreachable(), (text) => text);
const until = (world: World, what: string, holds: () => boolean): Promise<void> =>
  world.runUntil(what, holds, HEALTHY_WITHIN_MS);

const onEach =
  (act: (world: World, host: string) => unknown): Act =>
  async (world, hosts) => {
    for (const host of hosts) await act(world, host);
  };
const switchOff = onEach((world, host) => world.reboot(host));
const switchOn = onEach((world, host) => world.startAgent(host));
const killTasks = onEach((world, host) => world.killSupervisor(host, { orphan: false }));
const destroy = onEach((world, host) => world.markGone(world.loseHost(host)));
const force = (verb: 'pause' | 'restart'): Act =>
  onEach(async (world, host) => {
    const { slot } = world.record()?.seats.find((seat) => seat.host === host) ?? expect.unreachable();
    world.send({ kind: 'pod', verb, slot, by, force: true });
    await world.run(3_000);
  });
const inTurn =
  (...acts: readonly Act[]): Act =>
  async (world, hosts) => {
    for (const act of acts) await act(world, hosts);
  };

/** Such kills look like a lack of memory, which must not hide the real cause. */
const killEtcdTwice: Act = async (world) => {
  for (const waitMs of [3_000, 5_000]) {
    for (const host of world.seatHosts()) world.killEtcd(host);
    await world.run(waitMs);
  }
};

/** Runs the command with which `status` ends. */
async function runPrinted(world: World, more = ''): Promise<void> {
  await until(world, 'the archive is read', () => world.outlook()?.isReadingArchive === false);
  const printed = statusOf(world).split('\netcd-mesos ').at(-1) ?? '';
  const command = printed.replaceAll(/[\s\\]+/g, ' ').trim() + more;
  const outlook = world.outlook() ?? expect.unreachable();
  world.send(commandOf({ advice: '', command, outlook }, null) ?? expect.unreachable(command));
}
const paste: Act = (world) => runPrinted(world);

const CASES: readonly Case[] = [
  { code: 'no-quorum', cause: switchOff, advice: 'If their hosts come back', follow: switchOn },
  {
    code: 'recovery-waits',
    cause: switchOff,
    advice: 'make sure that they are off',
    follow: paste,
    epoch: 2,
  },
  {
    code: 'recovery-needs-approval',
    cause: inTurn(destroy, killEtcdTwice),
    advice: 'Otherwise run this',
    follow: paste,
    epoch: 2,
  },
  {
    code: 'recovery-impossible',
    options: { isArchived: true, hosts: 6, spec: { recovery: { ...RECOVERY_SPEC, maxLossMs: YEAR_MS } } },
    cause: async (world) => {
      world.network.cut(world.schedulerHost, world.archive?.host ?? '');
      await destroy(world, world.seatHosts());
    },
    advice: 'until a member’s host or the archive is back',
    follow: (world) => world.network.healAll(),
    epoch: 2,
  },
  {
    code: 'restart-loses-data',
    options: { isArchived: true, storage: 'sandbox' },
    cause: onEach((world, host) => world.freeze(host, 'task')),
    advice:
      '`recover --source archive` does without its data. If a majority is silent, kill their processes first',
    follow: inTurn(
      killTasks,
      (world) => world.run(3_000),
      (world) => runPrinted(world, ' --source archive'),
    ),
    epoch: 2,
  },
  { code: 'member-paused', cause: force('pause'), advice: 'may need a paused member', follow: paste },
  {
    code: 'agent-draining',
    cause: onEach((world, host) => world.drain(host)),
    advice: 'Reactivate the drained agent',
    follow: onEach((world, host) => world.reactivate(host)),
  },
  {
    code: 'not-authorized',
    cause: inTurn((world) => world.deny(['run_tasks']), killTasks),
    advice: 'Grant the permissions that the command `permissions` prints',
    follow: (world) => world.deny([]),
  },
  {
    code: 'launch-backs-off',
    cause: inTurn((world) => world.setSickness(() => 'task'), killTasks),
    advice: 'Fix what makes the task fail',
    follow: (world) => world.setSickness(() => null),
  },
  {
    code: 'member-failed',
    cause: inTurn(
      onEach((world, host) => world.suspectData(host, true)),
      killTasks,
    ),
    advice: 'Fix what keeps etcd from starting, then run `member restart` with `--force`',
    follow: inTurn(
      onEach((world, host) => world.suspectData(host, false)),
      force('restart'),
    ),
  },
  {
    code: 'member-in-doubt',
    cause: async (world) => {
      const { slot, host } = world.record()?.seats[0] ?? expect.unreachable();
      world.send({ kind: 'pod', verb: 'replace', slot, by, force: false });
      await waitFor(world, () => world.record()?.intent?.committed === true, HEALTHY_WITHIN_MS);
      await switchOff(world, world.hosts);
      world.startAgent(host);
    },
    advice: 'If their hosts come back',
    follow: (world) => switchOn(world, world.hosts),
  },
  {
    code: 'record-in-doubt',
    options: { isArchived: true, hosts: 6 },
    cause: async (world) => {
      const saves = (): number => world.view()?.counters.recordSaves ?? 0;
      const [old, savesBefore] = [world.seatHosts(), saves()];
      await switchOff(world, old);
      await until(
        world,
        'the hosts are missed',
        () => world.outlook()?.members.every(({ fate }) => fate === 'unreachable') === true,
      );
      await runPrinted(world);
      await until(world, 'the recovery', () => world.health()?.state === 'healthy');
      const majority = world.seatHosts().slice(0, 2);
      world.rollBackRecord(saves() - savesBefore);
      await killTasks(world, majority);
      await switchOn(world, old);
    },
    advice: 'delete the cluster record and restart the scheduler',
    follow: (world) => world.wipeRecord(),
    epoch: 2,
  },
  {
    code: 'adoption-incomplete',
    cause: async (world, majority) => {
      const others = world.seatHosts().filter((host) => !majority.includes(host));
      await switchOff(world, world.seatHosts());
      await world.tearDown();
      await world.wipeRecord();
      await switchOn(world, others);
    },
    advice: 'Bring back the missing agents',
    follow: switchOn,
  },
  {
    code: 'adoption-incomplete',
    options: { size: 1, hosts: 1 },
    cause: async (world, hosts) => {
      world.startWithSize(3);
      await until(world, 'the scale-up has begun', () => world.record()?.size === 3);
      await switchOff(world, hosts);
      await world.wipeRecord();
      await switchOn(world, hosts);
    },
    advice: 'If they were never added, set the --cluster-size that the cluster had',
    follow: (world) => world.takeBackScaleUp(),
  },
  {
    code: 'certificate-expired',
    options: { spec: { tls: { isRequired: true, lifetimeMs: 20_000 } } },
    cause: async (world) => {
      world.tls?.authorities.loseKeys();
      world.killScheduler('together with the key', 20_000);
      await world.run(20_000);
      await killEtcdTwice(world, []);
    },
    advice: 'Otherwise replace the CA',
    follow: paste,
  },
  {
    code: 'waits-for-offers',
    prepare: (world) => switchOff(world, world.hosts),
    advice: 'Add resources',
    follow: (world) => switchOn(world, world.hosts),
  },
  {
    code: 'offers-never-fit',
    options: { spec: { resources: { ...RESOURCES, cpus: 1000 } } },
    advice: 'ask for less',
    follow: (world) => world.startWith({ resources: RESOURCES }),
  },
  {
    code: 'etcd-refused',
    options: { spec: { artifact: simArtifact(1, '3.6.3') } },
    advice: 'use 3.6.4',
    follow: (world) => world.startWith({ artifact: simArtifact(1, '3.6.4') }),
  },
];

async function acceptsWrite(world: World): Promise<boolean> {
  const client = world.client();
  let isAccepted = false;
  client?.put('advice', 'followed', new AbortController().signal).then(
    () => {
      isAccepted = true;
    },
    () => undefined,
  );
  await world.run(500);
  client?.close();
  return isAccepted;
}

test.for(CASES)('the advice for $code brings the writes back', async (one) => {
  const { code, options, cause, advice, follow, epoch = 1 } = one;
  const usual = { seed: 1, size: 3, hosts: 5, latencyMs: 1, hasTls: true, debug: false };
  const world = createWorld({ ...usual, ...options, spec: { ...SPEC, ...options?.spec } });
  onTestFinished(world.end);
  const eventually = async (what: string, holds: () => boolean | Promise<boolean>): Promise<void> => {
    for (let tries = 0; !(await holds()); tries += 1) {
      if (tries === 150) expect.unreachable(`${what}, but status prints:\n${statusOf(world)}`);
      await world.run(1_000);
    }
  };
  await one.prepare?.(world);
  if (cause === undefined) world.startScheduler();
  else await formCluster(world, 2_000);
  const majority = world.seatHosts().slice(0, 2);
  await cause?.(world, majority);
  await eventually(
    `expected "${advice}"`,
    () =>
      world.blocked().some((found) => found.code === code) &&
      statusOf(world).replaceAll(/\s+/g, ' ').includes(advice),
  );
  expect(await acceptsWrite(world)).toBe(false);

  await follow(world, majority);
  await eventually('expected a write', () => acceptsWrite(world));
  expect(world.record()?.epoch.number).toBe(epoch);
});
