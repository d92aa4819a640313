import { join } from 'node:path';
import { expect, type TestContext } from 'vitest';
import { type RecoveryReport, type RecoveryStep, reportSchema } from '../../src/protocol/record/recovery.ts';
import type { Seat } from '../../src/protocol/record/seat.ts';
import type { RecoveryOutlook } from '../../src/protocol/recovery/outlook.ts';
import { stageOf, type TlsStage } from '../../src/protocol/tls/member-tls.ts';
import { PROGRAM } from '../built-program.ts';
import { runCli } from '../cli/run-cli.ts';
import type { MesosOptions } from '../mesos-under-test.ts';
import { skipWithout } from '../needs.ts';
import {
  PHASE_MS_MAX,
  type SettledCluster,
  startTrial,
  type Trial,
  type TrialOptions,
} from '../production/trial.ts';
import { type IssuedFiles, issueCertificate } from '../tls/issued-files.ts';
import { clock, until } from '../wait.ts';
import { type Clients, startClients, statusOf, TRIAL_NAME } from './clients.ts';
import { type Hosts, hostsOf } from './hosts.ts';

/* Runs a cluster that is about to lose its quorum. Everything is cleaned up when the test ends. */

/** The default options. They are passed in the environment, so that a test's flags override them. */
const ENVIRONMENT = {
  ETCD_MESOS_ARTIFACT: 'checkout',
  ETCD_MESOS_RESEED_TIMEOUT: '10s',
  // The bound lasts until the hosts are marked gone or reinstalled, which is slow on a busy machine.
  ETCD_MESOS_AUTO_RESEED_MAX_LOSS: '2m',
  ETCD_MESOS_AUTO_RESEED_INTERVAL: '0s',
  // Tests hold a recovery at its `fetch` step by withholding agents.
  ETCD_MESOS_PREPARE_TIMEOUT: '5m',
  ETCD_MESOS_AWAIT_NEW_AGENTS: 'true',
  ETCD_MESOS_BOOTSTRAP_WINDOW: '30s',
};
/** How long to check that no recovery starts. The scheduler reconsiders an outage every second. */
const OBSERVE_MS = 3_000;
export const PAST_RESEED_TIMEOUT_MS = 12_000;

export interface RecoveryTrial extends Trial {
  readonly hosts: Hosts;
  /** A directory for `--archive`. */
  readonly archive: string;
  /** Runs `tls issue NAME`. */
  issue(name: string, ...flags: readonly string[]): Promise<IssuedFiles>;
  /** Waits until the cluster is settled, with all members in this stage. */
  inStage(stage: TlsStage): Promise<SettledCluster>;
  /** Waits for the cluster and for its first full backup, if there is an archive. Then starts the clients. */
  startClients(): Promise<Clients>;
  /** Waits until the scheduler sees a healthy cluster, and returns the seats. */
  members(): Promise<readonly [leader: Seat, follower: Seat, follower: Seat]>;
  /** The highest revision that the archive or one of these running members has. */
  heldRevision(...survivors: readonly Seat[]): Promise<bigint>;
  awaitArchived(revision: bigint): Promise<void>;
  awaitOutlook(state: RecoveryOutlook['state']): Promise<RecoveryOutlook>;
  awaitStep(step: RecoveryStep): Promise<void>;
  /** Waits until the recovery into this epoch has finished, and returns what `recovery show` prints. */
  recovered(epoch: number): Promise<RecoveryReport>;
  expectNoRecovery(durationMs?: number): Promise<void>;
}

export async function startRecoveryTrial(
  context: TestContext,
  {
    agents = 3,
    environment,
    ...mesos
  }: TrialOptions & { readonly agents?: number | MesosOptions['agents'] } = {},
): Promise<RecoveryTrial> {
  skipWithout(context, 'etcd', 'setpriv');
  const base = await startTrial(TRIAL_NAME, agents, {
    ...mesos,
    environment: { ...ENVIRONMENT, ...environment },
  });

  let clients: Clients | undefined;
  context.onTestFinished(async ({ task }) => {
    const hasFailed = task.result?.state === 'fail';
    try {
      await clients?.stop();
      if (hasFailed) console.log((await runCli(['status', '--scheduler', base.apiUrl])).stdout);
    } finally {
      await base.end(hasFailed);
    }
  });
  const trial: RecoveryTrial = {
    ...base,
    hosts: hostsOf(base),
    archive: join(base.directory, 'archive'),
    start: (...args) => base.startBuilt(PROGRAM, ...args),
    issue: async (name, ...flags) => await issueCertificate(base, name, flags),
    inStage: async (stage) =>
      await base.settled(`the stage ${stage}`, ({ seats }) => seats.every((seat) => stageOf(seat) === stage)),
    startClients: async () => {
      await trial.settled('three members');
      await trial.awaitArchived(1n);
      clients = await startClients(base);
      await clients.awaitWrites(20);
      return clients;
    },
    members: async () =>
      await until('a healthy cluster', PHASE_MS_MAX, async () => {
        const { health, members } = await base.scheduler().view();
        const seats = base.record().seats;
        const leader = seats.find(({ id }) => members.some((member) => member.leader && member.seat === id));
        const [one, other] = seats.filter((seat) => seat !== leader);
        return health.state === 'healthy' && leader && one && other && ([leader, one, other] as const);
      }),
    heldRevision: async (...survivors) => {
      const statuses = await Promise.all(survivors.map(statusOf));
      const archived = BigInt((await base.scheduler().view()).archive?.archivedRevision ?? 0);
      return statuses.map(({ revision }) => BigInt(revision)).reduce((a, b) => (a > b ? a : b), archived);
    },
    awaitArchived: async (revision) => {
      await until(`revision ${revision} to be archived`, PHASE_MS_MAX, async () => {
        const { archive } = await base.scheduler().view();
        return (
          archive === null || (archive.lastFull !== null && BigInt(archive.archivedRevision) >= revision)
        );
      });
    },
    awaitOutlook: async (state) =>
      await until(`the outlook "${state}"`, PHASE_MS_MAX, async () => {
        const outlook = (await base.scheduler().view()).recovery?.outlook;
        return outlook?.state === state && outlook;
      }),
    awaitStep: async (step) => {
      await until(`the step ${step}`, PHASE_MS_MAX, () => base.record().recovery?.step === step);
    },
    recovered: async (number) => {
      await trial.settled(
        `the recovery into epoch ${number} to finish`,
        ({ epoch, recoveries }) => epoch.number === number && recoveries.at(-1)?.state === 'finished',
      );
      return reportSchema.parse(JSON.parse(await trial.command('recovery', 'show', '--json')));
    },
    expectNoRecovery: async (durationMs = OBSERVE_MS) => {
      const { epoch, recoveries } = base.record();
      await clock.sleep(durationMs);
      expect(base.record()).toMatchObject({ epoch, recoveries, recovery: null });
    },
  };
  return trial;
}

/** Deploys three members with further scheduler options. */
export async function startClosedCluster(
  context: TestContext,
  ...args: readonly string[]
): Promise<RecoveryTrial> {
  const trial = await startRecoveryTrial(context);
  trial.start(...args);
  await trial.inStage('closed');
  return trial;
}

/** Destroys the hosts of the leader and one follower, and checks the automatic recovery. */
export async function loseMajority(
  trial: RecoveryTrial,
  clients: Clients,
  duringRecovery?: () => Promise<void>,
): Promise<RecoveryReport> {
  const [leader, follower, survivor] = await trial.members();
  const { epoch } = trial.record();
  await trial.hosts.powerOff(leader, follower);
  const held = await trial.heldRevision(survivor);
  await trial.hosts.markGone(leader, follower);
  await duringRecovery?.();
  await trial.hosts.reinstall(leader, follower);
  const report = await trial.recovered(epoch.number + 1);
  expect(report).toMatchObject({ by: null, result: { sourceSeat: survivor.id, loss: { kind: 'possible' } } });
  expect(report.result?.founders).toHaveLength(3);
  expect((await statusOf(survivor)).clusterId).not.toBe(epoch.clusterId);
  await clients.expectReportedLoss(report, held);
  return report;
}
