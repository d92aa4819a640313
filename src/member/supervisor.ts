import type { KeyObject } from 'node:crypto';
import { runningClock } from '../base/running-clock.ts';
import { NEWEST_MINOR } from '../protocol/etcd-versions.ts';
import { PROTOCOL_VERSION } from '../protocol/launch.ts';
import type { MemberStatus } from '../protocol/member-status.ts';
import type { DataFileRequest } from '../protocol/members-port.ts';
import type { Receipt, SignedOrder } from '../protocol/orders.ts';
import { NEWEST_ARCHIVE_FORMAT } from '../protocol/recovery/jobs.ts';
import { phaseOf } from './member-decisions.ts';
import { MemberEtcd, type MemberEtcdOptions, VOLUME_RETRY_MS } from './member-etcd.ts';
import { createOrderQueue } from './order-queue.ts';
import { OrderWork } from './order-work.ts';
import { ProxyNotice } from './proxy-notice.ts';
import { DataFileServer, type ServedFile } from './recovery/data-file-server.ts';
import { JobRunner, type JobWork } from './recovery/job-runner.ts';
import { trialRunner } from './recovery/trial-etcd.ts';
import { createStatusBoard, type StatusDraft } from './status-board.ts';
import type { MemberVolume, StoredIdentity } from './volume.ts';
import { VolumeState } from './volume-state.ts';

/** Manages one etcd process and its data. Executes orders, keeps etcd running and reports the member's status. */
export interface Supervisor {
  /**
   * Kills orphaned processes, opens the volume, and serves until `signal` aborts. Stops etcd before resolving. Rejects
   * only if an orphaned process cannot be killed. All other problems are reported in the status.
   */
  run(signal: AbortSignal): Promise<void>;
  /**
   * Resolves once orphaned processes have released the ports and the volume has been read. Before then, the status
   * would wrongly report an empty volume. Rejects with the same errors as `run`.
   */
  readonly ready: Promise<void>;
  status(): MemberStatus;
  /**
   * Resolves with the status once its sequence number differs from `after`, or when `waitMs` elapses.
   * @param proxy the caller's ID, if it is a proxy that wants notices
   * @param isMoving whether that proxy is still moving connections away from this member
   */
  waitStatus(
    after: number,
    waitMs: number,
    signal: AbortSignal,
    proxy?: string,
    isMoving?: boolean,
  ): Promise<MemberStatus>;
  /** Executes an order. Orders run one at a time, first in, first out. */
  order(signed: SignedOrder): Promise<Receipt>;
  /** Begins a download of the data file. Rejects with a `TicketError` or a `DataFileError`. */
  dataFile(request: DataFileRequest): Promise<ServedFile>;
}

export interface SupervisorOptions extends MemberEtcdOptions {
  readonly schedulerKey: KeyObject;
  readonly volume: MemberVolume;
  readonly loadJobs: () => Promise<JobWork>;
  /** Sends SIGKILL to this process. Without it, the member takes no part in drills. */
  readonly killSelf?: () => void;
  readonly freeBytes: () => MemberStatus['freeBytes'];
  /** The version and short hash of this etcd-mesos build. */
  readonly build: string;
  /** Human-readable warnings about known bugs in this etcd version. */
  readonly warnings: readonly string[];
}

export function createSupervisor(options: SupervisorOptions): Supervisor {
  const { launch, log, loadJobs, schedulerKey, credentials, killSelf } = options;
  const clock = runningClock(options.clock);
  const { cluster, slot, task } = launch;
  const owner = { volumeId: launch.volume.id, walVolumeId: launch.wal?.id ?? null, cluster, slot };
  const board = createStatusBoard(clock);
  const ready = Promise.withResolvers<void>();
  ready.promise.catch(() => {});

  const publish = (): void => board.publish(draftOf(options, parts));
  const volume = new VolumeState({ volume: options.volume, credentials, owner, clock, log, onOpen: publish });
  const etcd = new MemberEtcd(options, volume, publish);
  const isEtcdDown = (): boolean => etcd.process.state === 'down';
  const runTrial = trialRunner(options);
  const jobs = new JobRunner({ clock, log, volume, loadJobs, runTrial, isEtcdDown, onChange: publish });
  const dataFiles = new DataFileServer({ clock: options.clock, log, cluster, schedulerKey, jobs, loadJobs });
  const notice: ProxyNotice = new ProxyNotice(clock, () => status().sequence);
  const work = new OrderWork({
    clock,
    log,
    volume,
    etcd,
    jobs,
    dataFiles,
    notice,
    killSelf,
    onChange: publish,
  });
  const parts = { volume, etcd, work, jobs };
  const orders = createOrderQueue({
    clock,
    cluster,
    task,
    schedulerKey,
    fence: () => volume.known.fence,
    carryOut: async (order, fence) => await work.carryOut(order, fence),
  });

  const status = (): MemberStatus => {
    const draft = draftOf(options, parts);
    board.publish(draft);
    return { ...draft, sequence: board.sequence };
  };

  const openVolume = async (): Promise<void> => {
    await volume.open();
    if (isEtcdDown()) await volume.readLogEnd();
  };

  const start = async (signal: AbortSignal): Promise<void> => {
    try {
      await etcd.sweep(signal);
    } catch (error) {
      ready.reject(error);
      throw error;
    }
    await openVolume();
    if (credentials !== undefined) await credentials.restoreFiles();
    ready.resolve();
    const { phase, identity, fence, problem } = status();
    const { epoch, started } = identity ?? {};
    log.info('supervisor ready', { phase, fence, epoch, started, problem });
  };

  return {
    ready: ready.promise,
    status,
    async waitStatus(after, waitMs, signal, proxy, isMoving) {
      if (proxy !== undefined) notice.noteRequest(proxy, after, isMoving);
      publish();
      await board.wait(after, waitMs, signal);
      return status();
    },
    async order(signed) {
      await ready.promise;
      return await orders.take(signed);
    },
    dataFile: async (request) => await dataFiles.open(request),
    async run(signal) {
      await start(signal);
      while (!signal.aborted) {
        await clock.sleep(VOLUME_RETRY_MS, signal);
        if (credentials !== undefined) await credentials.restoreFiles();
        if (!signal.aborted) await volume.readEmptiness();
        // Keep rechecking an empty volume, because its disk may not have been mounted yet.
        const isOpen = volume.known.trouble === null && volume.known.identity !== null;
        if (isOpen || !isEtcdDown() || signal.aborted) continue;
        await orders.between(openVolume);
      }
      if (!isEtcdDown()) await notice.awaitLeaving();
      await etcd.close();
      await jobs.forget().catch((error: unknown) => log.error('job still running', { error }));
      log.info('supervisor exiting');
    },
  };
}

interface Parts {
  readonly volume: VolumeState;
  readonly etcd: MemberEtcd;
  readonly work: OrderWork;
  readonly jobs: JobRunner;
}

function draftOf(
  { launch, build, warnings, killSelf, freeBytes }: SupervisorOptions,
  { volume, etcd, work, jobs }: Parts,
): StatusDraft {
  const { fence, identity, floor, logEnd, isEmpty, isOutvoted } = volume.known;
  const { trouble, dataTrouble, writeTrouble } = volume.known;
  const worst = trouble ?? dataTrouble;
  const etcdStatus = etcd.status();
  return {
    protocol: PROTOCOL_VERSION,
    build,
    cluster: launch.cluster,
    slot: launch.slot,
    seat: launch.seat,
    task: launch.task,
    phase: phaseOf(etcd.view(), trouble !== null),
    problem: worst?.message ?? etcd.problem() ?? writeTrouble,
    dataProblem: worst?.dataProblem ?? null,
    fence: fence ?? { epoch: 0, generation: 0 },
    identity: identity === null ? null : publicIdentity(identity),
    floor,
    ...(logEnd !== null && { logEnd }),
    ...(isEmpty && { isEmpty }),
    isOutvoted,
    warnings: [...warnings],
    freeBytes: freeBytes(),
    ...etcdStatus,
    ...work.status(etcdStatus.probe),
    ...(killSelf === undefined ? {} : { canCrash: true }),
    recovery: {
      ...volume.known.recovery,
      job: jobs.status(),
      quorumAgeMs: etcd.quorumAgeMs(),
      newestMinor: NEWEST_MINOR,
      archiveFormat: NEWEST_ARCHIVE_FORMAT,
      canStayStopped: true,
      runsTrials: true,
    },
  };
}

function publicIdentity(identity: StoredIdentity): NonNullable<MemberStatus['identity']> {
  const { epoch, attempt, token, started, clusterId, memberId } = identity;
  return { epoch, attempt, token, started, clusterId, memberId };
}
