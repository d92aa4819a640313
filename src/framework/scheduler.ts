import type { ArchiveAccess } from '../archiving/archive-access.ts';
import { CatalogueVersions } from '../archiving/catalogue-versions.ts';
import type { TakenFull } from '../archiving/verified-fulls.ts';
import { archiveEndsOf } from '../assessment/archive-status.ts';
import { describeError } from '../base/errors.ts';
import {
  type Clock,
  type HttpTransport,
  type Ids,
  type Logger,
  type Random,
  type StateStore,
  StateStoreError,
  type UninstallNote,
} from '../base/ports.ts';
import type { MasterHeaders } from '../mesos/credentials.ts';
import type { MasterSource } from '../mesos/master-source.ts';
import { createOperatorClient } from '../mesos/operator-client.ts';
import type { RestorePreview, RestoreQuery } from '../protocol/api/recoveries.ts';
import type { Activity } from '../protocol/api/view.ts';
import type { Members } from '../protocol/members-port.ts';
import { type ClusterRecord, isUninstalling } from '../protocol/record/cluster-record.ts';
import type { RecoveryReport } from '../protocol/record/recovery.ts';
import type { OrderKey } from '../protocol/signature.ts';
import type { Authorities } from '../protocol/tls/authority.ts';
import { timesOf } from '../reconcile/clocks.ts';
import type { CommandAnswer } from '../reconcile/command-answers.ts';
import type { OperatorCommand } from '../reconcile/commands.ts';
import { tlsOfLostEpoch } from './adoption/archived-epoch.ts';
import type { Admission } from './adoption/first-start.ts';
import { createFirstStartCheck } from './adoption/first-start-check.ts';
import { createLateSeatSearch } from './adoption/late-seats.ts';
import type { OldClusterPorts } from './adoption/old-cluster.ts';
import { type Archiving, ConfiguredArchiving, NO_ARCHIVING } from './archiving/archiving.ts';
import { createServedBackups, type ServeBackups } from './archiving/served-backups.ts';
import { versionsIn } from './archiving/version-log.ts';
import { createCommandQueue } from './command-queue.ts';
import { frameworkInfoOf, type SchedulerConfig } from './config.ts';
import { createDrillKeeper, type Drills } from './drills/drill-keeper.ts';
import { createWake, type LoopParts, runPasses } from './loop.ts';
import { DataComparison } from './members/data-comparison.ts';
import { MemberScans } from './members/member-scans.ts';
import { createOrderSender, describeOrder, type OrderResult } from './members/order-sender.ts';
import { createPasswordDelivery, type EtcdPassword } from './members/password-delivery.ts';
import { measureSpace, type SpaceMeasurement } from './members/space-measurement.ts';
import { createStatusWatch } from './members/status-watch.ts';
import { MesosDriver } from './mesos/driver.ts';
import { describeRemoval } from './mesos/registration.ts';
import { createRecordKeeper } from './record-keeper.ts';
import { previewRestore, resolveRestore } from './recovery/archive-queries.ts';
import { createGateway, type Gateway } from './recovery/gateway.ts';
import type { RecoveryPorts } from './recovery/recovery-ports.ts';
import { createRecoveryWork, type RecoveryWork } from './recovery/recovery-work.ts';
import { createReportKeeper } from './recovery/report-keeper.ts';
import { createTickets, type Tickets } from './recovery/tickets.ts';
import { createPass, type PassParts } from './run-pass.ts';
import { takeOver } from './take-over.ts';
import { createAuthorityKeeper, whileSeeking } from './tls/authority-keeper.ts';
import { type ClientCertificates, createClientCertificates } from './tls/client-certificates.ts';
import { createDeliveries } from './tls/deliveries.ts';
import { createTlsArchiver } from './tls/tls-archiver.ts';
import { UninstallMemory } from './uninstall-memory.ts';
import { createMonitor, type Monitor } from './view/monitor.ts';
import type { SchedulerSnapshot } from './view/snapshot.ts';

/**
 * Manages the cluster in a reconciliation loop. The scheduler can safely be killed at any time. After a restart, it
 * rebuilds its state by reading the cluster record and observing the cluster.
 */
export interface Scheduler {
  /**
   * Runs until `signal` aborts or the service is uninstalled. Rejects with a {@link SchedulerError} or a `MesosError`
   * on a fatal error. Rejects with a `StateStoreError` or `RecordError` if the cluster record cannot be read at
   * startup. Call this method only once.
   */
  run(signal: AbortSignal): Promise<SchedulerEnd>;
  /** Rejects with a {@link SchedulerError} (`command-not-stored`) if the command cannot be stored. */
  submit(command: OperatorCommand): Promise<CommandAnswer>;
  /** Asks a member to measure the space used by each key prefix. Never rejects. */
  measure(): Promise<SpaceMeasurement>;
  /**
   * Takes a full backup and verifies it with a test restore. Does not retry on failure. Rejects with an `ArchiveError`
   * (`missing`) if no archive is configured or the archiver is not running.
   * @param reason a human-readable note that is stored with the backup.
   */
  fullNow(reason: string): Promise<TakenFull>;
  /**
   * Checks that the archive can restore the requested point. Rejects with a `RestoreError` if that point cannot be
   * restored. Rejects with an `ArchiveError`, `ArchiveStoreError` or `DeadlineError` if there is no readable archive.
   */
  resolveRestore(request: RestoreQuery, isPreview?: boolean): Promise<RestorePreview>;
  /** Lists the recovery reports, oldest first. Never rejects. */
  reports(): Promise<readonly RecoveryReport[]>;
  /** The same, without waiting for the state store. */
  knownReports(): readonly RecoveryReport[];
  readonly archiveWindow: Archiving['window'];
  readonly serveSource: Gateway;
  readonly serveBackups: ServeBackups;
  readonly noteMovingProxy: RecoveryWork['noteProxy'];
  readonly drills: Drills;
  readonly certificates: ClientCertificates;
  snapshot(): SchedulerSnapshot;
}

/** `uninstalled` means that the service was removed completely, including the cluster record. */
export type SchedulerEnd = 'stopped' | 'uninstalled';

export interface SchedulerOptions {
  readonly config: SchedulerConfig;
  readonly ports: SchedulerPorts;
  /** Called after every pass. */
  readonly onChange?: () => void;
  readonly onActivity?: (activity: Activity) => void;
}

export interface SchedulerPorts extends OldClusterPorts {
  readonly transport: HttpTransport;
  readonly masters: MasterSource;
  /** Optional authentication headers for requests to the master. */
  readonly masterHeaders?: MasterHeaders;
  readonly clock: Clock;
  readonly random: Random;
  readonly ids: Ids;
  readonly log: Logger;
  readonly store: StateStore;
  readonly uninstallNote: UninstallNote;
  readonly members: Members;
  readonly orderKey: OrderKey;
  /** Without them, the cluster cannot use TLS. */
  readonly authorities?: Authorities | undefined;
  readonly password?: EtcdPassword | undefined;
  /** The cluster's archive, or `null` if no archive is configured. */
  readonly archive: ArchiveAccess | null;
  readonly recovery: RecoveryPorts;
  readonly admission?: Admission;
}

export function createScheduler(options: SchedulerOptions): Scheduler {
  const { config, ports } = options;
  const { clock, ids, log, members, orderKey, authorities, archive: access } = ports;
  const wake = createWake(clock);
  const onChange = wake.mark;
  const common = { config, clock, ids, log, onChange };
  const keeper = createRecordKeeper(ports.store, clock);
  const counted = () => ({ mesos, saves: keeper.saves, orders: orders.counts() });
  const monitor = createMonitor({ ...common, counted, onActivity: options.onActivity });
  const report = (text: string, reason: string): void => monitor.report({ slot: null, text, reason });
  const audit = createAuditLog(ports);

  const tickets = createTickets(ports);
  const watch = createStatusWatch({ clock, members, onChange });
  const orders = createOrderSender({
    ...common,
    members,
    orderKey,
    tickets,
    sequenceOf: watch.sequenceOf,
    probeOf: (seatId) => watch.views().get(seatId)?.status?.probe,
    onResult: (result) => {
      reportOrder(result, log, monitor);
      onChange();
    },
  });
  const scans = new MemberScans(clock, orders, (command) => commands.submit(command));
  const comparison = new DataComparison({ clock, scans, store: ports.store, onFound: report, onChange });

  const mesos = new MesosDriver({
    ports,
    frameworkInfo: () => frameworkInfoOf(config.framework, keeper.current),
    record: () => keeper.current,
    mayRegisterAgain: () => !hasReleasedAll(keeper.current),
    onEvent: (event) => {
      monitor.onMesosEvent(event);
      if (event.kind === 'event' && event.event.type === 'UPDATE') {
        watch.askNow(event.event.update.status.task_id.value);
      }
    },
    onRemoved: async (removal) => {
      const { frameworkId, message, count } = removal;
      monitor.report({ slot: null, text: describeRemoval(removal), reason: message, level: 'bad' });
      await audit({ what: 'framework-removed', frameworkId, message, count });
    },
    onChange,
  });
  const commands = createCommandQueue({
    clock,
    onCommand: onChange,
    obstacle: () =>
      mesos.view.subscribed ? null : `not subscribed to a Mesos master: ${mesos.view.problem}`,
  });

  const versions = new CatalogueVersions(versionsIn(ports.store));
  const archiving: Archiving =
    access === null
      ? NO_ARCHIVING
      : new ConfiguredArchiving({ ...common, access, versions, report, spare: scans });
  const firstStartCheck = createFirstStartCheck({ config, ports, log }, onChange);
  const tlsArchiver = createTlsArchiver({ ...common, authorities, commands, places: archiving.places });
  const client = createOperatorClient(ports);
  const parts: PassParts = {
    ...common,
    keeper,
    monitor,
    audit,
    watch,
    orders,
    scans,
    comparison,
    mesos,
    client,
    schedulerKey: orderKey.publicKey,
    commands,
    archiving,
    recoveryWork: createRecoveryWork({ ...ports, archiving, tickets, monitor, audit, onChange }),
    reports: createReportKeeper({ ...ports, archiving }),
    drills: createDrillKeeper({ ...ports, onChange }),
    firstStartCheck,
    lateSeats: createLateSeatSearch({ ...common, client }),
    authorityKeeper: createAuthorityKeeper({ ...common, authorities, isSeeking: tlsArchiver.isSeeking }),
    tlsArchiver,
    passwordDelivery: createPasswordDelivery({ ...ports, orders }),
    deliveries: createDeliveries({ ...common, authorities, orders }),
  };
  const onPassEnd = options.onChange ?? (() => undefined);
  const uninstallMemory = new UninstallMemory(config, ports);
  return schedulerOf({ ...parts, ports, wake, uninstallMemory, pass: createPass(parts), onPassEnd }, tickets);
}

function schedulerOf(parts: RunParts, tickets: Tickets): Scheduler {
  const { config, ports, keeper, commands, orders, monitor, archiving, comparison } = parts;
  const { authorities } = ports;
  let end: SchedulerEnd | null = null;

  return {
    run: async (signal) => {
      end = await run(parts, signal);
      return end;
    },
    submit: commands.submit,
    measure: async () => await measureSpace(orders, monitor.snapshot()),
    fullNow: async (reason) => await archiving.fullNow(reason),
    resolveRestore: (request, isPreview) => (isPreview ? previewRestore : resolveRestore)(parts, request),
    reports: parts.reports.list,
    knownReports: parts.reports.known,
    archiveWindow: archiving.window,
    drills: parts.drills,
    noteMovingProxy: parts.recoveryWork.noteProxy,
    serveSource: createGateway({ ...ports, archiving, tickets, record: () => monitor.snapshot().record }),
    serveBackups: createServedBackups({
      places: archiving.places,
      record: () => monitor.snapshot().record,
      clock: ports.clock,
    }),
    certificates: createClientCertificates({
      ...parts,
      authorities:
        authorities && whileSeeking(authorities, () => parts.tlsArchiver.isSeeking(keeper.current.tls)),
      // `/v1/trust` must answer while a start waits for its first record.
      tls: () => (monitor.snapshot().record === null ? undefined : keeper.current.tls),
      times: () => timesOf({ wallMs: ports.clock.wallMs(), members: parts.watch.views() }),
    }),
    snapshot: () => ({
      ...monitor.snapshot(),
      archive: archiving.view(),
      comparison: comparison.newest(),
      uncompactedMs: config.spec.autoCompactionRetentionMs > 0 ? 0 : comparison.uncompactedMs(),
      authority: {
        problem: parts.authorityKeeper.problem(),
        exposure: authorities?.exposure() ?? null,
        copyProblem: authorities?.hasCopies === true ? null : parts.tlsArchiver.problem(),
      },
      uninstalled: end === 'uninstalled',
      notReleased: parts.uninstallMemory.skipped,
    }),
  };
}

interface RunParts extends PassParts, Omit<LoopParts, 'pass'> {
  readonly pass: ReturnType<typeof createPass>;
  readonly ports: SchedulerPorts;
  readonly uninstallMemory: UninstallMemory;
}

async function run(parts: RunParts, signal: AbortSignal): Promise<SchedulerEnd> {
  const { keeper, monitor, mesos, archiving } = parts;
  const ended = new AbortController();
  const inner = AbortSignal.any([signal, ended.signal]);
  const begun = await takeOver(parts, signal);
  if (begun === 'uninstalled') return await removeState(parts, null, signal);
  const spec = { ...parts.config.spec, tlsOfLostEpoch: await tlsOfLostEpoch(keeper.current, parts, signal) };
  const loop: LoopParts = { ...parts, pass: (ending) => parts.pass(spec, ending) };
  monitor.begin(keeper.current);
  const work = [mesos.run(inner), runPasses(loop, inner).finally(() => ended.abort()), archiving.run(inner)];
  try {
    await Promise.all(work);
    if (!mesos.isRemoved) return 'stopped';
    for (const text of archiveEndsOf(archiving.view()))
      monitor.report({ slot: null, text: String(text), reason: 'the backups are kept' });
    return await removeState(parts, keeper.current, signal);
  } finally {
    ended.abort();
    await Promise.allSettled(work);
    parts.commands.close('the scheduler is stopping');
    parts.watch.stop();
    parts.orders.stop();
    parts.comparison.stop();
    parts.recoveryWork.stop();
    parts.reports.stop();
  }
}

/** Whether an uninstall has released all seats. From then on, the scheduler must not register a new framework. */
function hasReleasedAll(record: ClusterRecord): boolean {
  return isUninstalling(record) && record.seats.length + record.leaving.length === 0;
}

const CLEAR_RETRY_MS = 1_000;

/**
 * Deletes the stored state as the last step of an uninstall. Retries until it succeeds or `signal` aborts.
 * @param record `null` if it was already gone when this scheduler started
 */
async function removeState(
  { ports, monitor, commands, reports, uninstallMemory }: RunParts,
  record: ClusterRecord | null,
  signal: AbortSignal,
): Promise<SchedulerEnd> {
  commands.close('the service is uninstalled');
  reports.stop();
  const { store, clock, log } = ports;
  while (!signal.aborted) {
    try {
      await uninstallMemory.remember(record);
      await store.clear();
      const text = 'the service is uninstalled: its Mesos resources and stored state have been removed';
      monitor.report({ slot: null, text, reason: 'an uninstall was requested' });
      return 'uninstalled';
    } catch (error) {
      if (!(error instanceof StateStoreError)) throw error;
      log.error('the cluster record could not be removed', { error: describeError(error) });
      await clock.sleep(CLEAR_RETRY_MS, signal);
    }
  }
  return 'stopped';
}

/** The audit log is only for operators. The scheduler never reads it. */
function createAuditLog({ store, clock, log }: SchedulerPorts): PassParts['audit'] {
  return async (entry) => {
    try {
      await store.append('audit', JSON.stringify({ atMs: clock.wallMs(), ...entry }));
    } catch (error) {
      log.warn('the audit log could not be written', { error: describeError(error) });
    }
  };
}

function reportOrder(result: OrderResult, log: Logger, monitor: Pick<Monitor, 'report'>): void {
  const { action, outcome, message, repeated } = result;
  const { body, reason, seat } = action;
  const fields = { slot: seat.slot, order: body.kind, outcome, message, reason };
  if (outcome === 'done') log.info('order carried out', fields);
  else if (repeated) log.debug('order still not carried out', fields);
  else log.warn('order not carried out', fields);
  // Do not report successful `fence` orders. They are routine, because they only announce a new active scheduler.
  if (repeated || (body.kind === 'fence' && outcome === 'done')) return;
  const what = describeOrder(body);
  const text = outcome === 'done' ? what : `${what}: ${outcome}: ${message}`;
  monitor.report({ slot: seat.slot, text, reason });
}
