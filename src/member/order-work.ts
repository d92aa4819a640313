import { withDeadline } from '../base/deadline.ts';
import { describeError } from '../base/errors.ts';
import type { Clock, Logger } from '../base/ports.ts';
import { type EtcdClient, EtcdError } from '../etcd/port.ts';
import { extraScanMs, isScanLong } from '../protocol/long-scans.ts';
import {
  type MaintenanceResults,
  type MemberStatus,
  NO_MAINTENANCE_RESULTS,
} from '../protocol/member-status.ts';
import type { Order, OrderKind, OrderProblem, Receipt } from '../protocol/orders.ts';
import { CLUSTER_ORDER_MS_MAX, changeCluster, VotersError } from './cluster-orders.ts';
import { DeliveryError } from './credentials.ts';
import { REFUSAL_OF, type Work, workFor } from './member-decisions.ts';
import type { MemberEtcd } from './member-etcd.ts';
import { compareFences, receiptOf } from './order-check.ts';
import type { ProxyNotice } from './proxy-notice.ts';
import type { DataFileServer } from './recovery/data-file-server.ts';
import { JobError, type JobRunner } from './recovery/job-runner.ts';
import { type SpaceOrder, spaceOrderMsMax, withDone, workOnSpace } from './space-orders.ts';
import { type Fence, VolumeError } from './volume.ts';
import type { VolumeState } from './volume-state.ts';

export interface OrderWorkOptions {
  readonly clock: Clock;
  readonly log: Logger;
  readonly volume: VolumeState;
  readonly etcd: MemberEtcd;
  readonly jobs: JobRunner;
  readonly dataFiles: DataFileServer;
  readonly notice: ProxyNotice;
  readonly killSelf?: (() => void) | undefined;
  /** Called when the status may have changed. */
  readonly onChange: () => void;
}

/** Orders that are allowed even if the current epoch's files are corrupt, because a recovery replaces that epoch. */
const RECOVERY_ORDERS: ReadonlySet<OrderKind> = new Set(['fence', 'tls', 'password', 'run-job', 'discard']);

/** The time that a supervisor takes to send its receipt before it kills itself. */
const RECEIPT_MS = 10;

/** Executes accepted orders and tracks their progress for the member status. */
export class OrderWork {
  readonly #options: OrderWorkOptions;
  #busy: MemberStatus['busy'] = null;
  #space: MaintenanceResults = NO_MAINTENANCE_RESULTS;

  constructor(options: OrderWorkOptions) {
    this.#options = options;
  }

  status(
    probe: MemberStatus['probe'],
  ): Pick<MemberStatus, 'busy' | 'space' | 'handover' | 'handedOverTerm' | 'isPausing'> {
    const { notice } = this.#options;
    const { current: handover, isPausing } = notice;
    const handedOverTerm = notice.handedOverTerm(probe);
    return {
      busy: this.#busy,
      space: this.#space,
      handover,
      handedOverTerm,
      ...(isPausing && { isPausing }),
    };
  }

  /** Stores the order's epoch and generation (`fence`), then executes the order. Never rejects. */
  async carryOut(order: Order, fence: Fence): Promise<Receipt> {
    const { log, volume, onChange } = this.#options;
    const about = { order: order.kind, id: order.id };
    try {
      const receipt = await this.#carryOut(order, fence);
      log.info('order carried out', { ...about, outcome: receipt.outcome, problem: receipt.problem });
      return receipt;
    } catch (error) {
      log.error('order failed', { ...about, error });
      if (error instanceof VolumeError) await volume.open();
      return receiptOf(order.id, 'failed', failureOf(error), describeError(error));
    } finally {
      onChange();
    }
  }

  async #carryOut(order: Order, fence: Fence): Promise<Receipt> {
    const { volume, etcd } = this.#options;
    if (etcd.isClosing)
      return receiptOf(order.id, 'failed', 'not-running', 'the supervisor is shutting down');
    if (volume.known.trouble !== null) await volume.open();
    const { trouble, isOwned, identity, fence: known } = volume.known;
    const replacesData = order.kind === 'start-draft' && order.epoch !== identity?.epoch;
    const mayRecover =
      isOwned && trouble?.dataProblem === 'corrupt' && (replacesData || RECOVERY_ORDERS.has(order.kind));
    if (trouble !== null && !mayRecover) {
      const problem = trouble.dataProblem === null ? 'volume-error' : REFUSAL_OF[trouble.dataProblem];
      return receiptOf(order.id, 'refused', problem, trouble.message);
    }
    if (known === null || compareFences(fence, known) !== 0) await volume.raiseFence(fence);
    if (order.kind === 'start-draft' || order.kind === 'discard') await volume.readRecoveryFiles();
    return await this.#do(order, workFor(etcd.view(), order));
  }

  async #do(order: Order, work: Work): Promise<Receipt> {
    const { volume, etcd, jobs, dataFiles } = this.#options;
    const done = (message: string) => receiptOf(order.id, 'done', null, message);
    switch (work.kind) {
      case 'nothing':
        return done(work.message);
      case 'refuse':
        if (work.dataProblem !== null) volume.noteDataProblem(work.dataProblem, work.message);
        return receiptOf(order.id, 'refused', work.problem, work.message);
      case 'create-data':
        await jobs.forget();
        await etcd.replaceData(work.identity);
        return done(`prepared epoch ${order.epoch}, attempt ${order.attempt}`);
      case 'start':
        await jobs.forget();
        await etcd.start(work);
        return done('etcd is running');
      case 'run-job':
        if (order.access !== undefined) dataFiles.noteSchedulerTime(order.generation, order.access.sentAtMs);
        if (work.args.job.kind === 'read-log') await etcd.kill();
        jobs.run(work);
        return done(`accepted the ${work.args.job.kind} job`);
      case 'adopt-draft':
        await jobs.forget();
        await etcd.adoptDraft(work.identity);
        return await this.#do(order, workFor(etcd.view(), order));
      case 'discard':
        if (work.args.what === 'old-epochs') {
          await volume.removeEpochsBefore(order.epoch);
          return done(`deleted the data of all epochs before ${order.epoch}`);
        }
        await jobs.forget();
        await volume.removeWorkFiles();
        return done('deleted the work files');
      case 'mark-outvoted':
        await volume.markOutvoted(work.args.epoch);
        return done('marked the data as outvoted');
      case 'tls':
        await volume.storeCredentials(work.args);
        return done('stored the TLS state');
      case 'password':
        etcd.storePassword(work.args);
        return done('stored the password');
      case 'retry-now':
        etcd.process.retryNow();
        return done('etcd is restarting');
      case 'stop':
        if (work.graceMs > 0) await this.#options.notice.awaitLeaving();
        await etcd.process.stop(work.graceMs);
        return done('etcd has stopped');
      case 'crash':
        return done(await this.#crash(work.args));
      case 'member-add':
      case 'member-remove':
      case 'member-promote':
      case 'member-update':
      case 'move-leader':
      case 'downgrade':
        return await this.#askEtcd(order, CLUSTER_ORDER_MS_MAX, async (client, signal) => ({
          memberId: await changeCluster(client, work, this.#options.notice, signal),
        }));
      case 'defragment':
        if (work.args.run === this.#space.defragmented)
          return done('this defragmentation has already completed');
        return await this.#options.notice.withoutClients(() => this.#workOnSpace(work));
      case 'hash-kv':
        return await this.#hash(work);
      case 'compact':
      case 'disarm':
      case 'measure-space':
        return await this.#workOnSpace(work);
    }
  }

  async #crash({ target, pid }: (Order & { kind: 'crash' })['args']): Promise<string> {
    const { clock, etcd, killSelf } = this.#options;
    if (etcd.process.pid !== pid) return `etcd no longer has the pid ${pid}, so nothing was killed`;
    if (target === 'etcd') await etcd.process.crash();
    else void clock.sleep(RECEIPT_MS).then(killSelf);
    return `sent SIGKILL to the ${target} process`;
  }

  #hash(order: Order & { kind: 'hash-kv' }): Promise<Receipt> {
    const { etcd, notice } = this.#options;
    const { probe } = etcd.status();
    const scan = () => this.#workOnSpace(order, extraScanMs(probe));
    return isScanLong(probe) ? notice.withoutClients(scan) : scan();
  }

  async #workOnSpace(order: Order & SpaceOrder, extraMs = 0): Promise<Receipt> {
    const { clock, onChange } = this.#options;
    const receipt = await this.#askEtcd(order, spaceOrderMsMax(order) + extraMs, async (client, signal) => {
      this.#busy = order.kind === 'defragment' ? 'defragmenting' : null;
      onChange();
      return { finding: await workOnSpace({ clock, client }, order, signal) };
    });
    this.#busy = null;
    if (receipt.outcome === 'done') this.#space = withDone(this.#space, order);
    return receipt;
  }

  /** Runs `request` against etcd and returns a receipt with the result or the error. Never rejects. */
  async #askEtcd(
    order: Order,
    limitMs: number,
    request: (client: EtcdClient, signal: AbortSignal) => Promise<Partial<Receipt>>,
  ): Promise<Receipt> {
    const { clock, etcd } = this.#options;
    const failed = (problem: OrderProblem, message: string) =>
      receiptOf(order.id, 'failed', problem, message);
    const receipt = await etcd.use(order.kind, async (client) => {
      try {
        const answer = await withDeadline(
          clock,
          limitMs,
          new AbortController().signal,
          async (signal) => await request(client, signal),
        );
        return { ...receiptOf(order.id, 'done', null, `${order.kind} done`), ...answer };
      } catch (error) {
        if (error instanceof VotersError) return failed('membership-changed', error.message);
        if (error instanceof EtcdError) return failed(PROBLEMS[error.code] ?? 'etcd-error', error.message);
        return failed('timeout', `etcd did not respond to the ${order.kind} request within ${limitMs} ms`);
      }
    });
    return receipt ?? failed('not-running', 'etcd is not responding yet');
  }
}

function failureOf(error: unknown): OrderProblem {
  if (error instanceof VolumeError) return error.code === 'missing' ? 'volume-missing' : 'volume-error';
  if (error instanceof DeliveryError) return 'malformed';
  return error instanceof JobError ? 'timeout' : 'etcd-refused';
}

const PROBLEMS: Partial<Record<EtcdError['code'], OrderProblem>> = {
  timeout: 'timeout',
  aborted: 'timeout',
  'unhealthy-cluster': 'unhealthy-cluster',
  'learner-not-ready': 'learner-not-ready',
  'too-many-learners': 'too-many-learners',
  compacted: 'revision-unavailable',
  'future-revision': 'revision-unavailable',
};
