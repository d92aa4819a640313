import type { ArchiveAccess } from '../../archiving/archive-access.ts';
import { BUILD, BUILD_ID, VERSION } from '../../base/build.ts';
import { option, sentences } from '../../base/message.ts';
import { type Clock, type HttpTransport, type Logger, StateStoreError } from '../../base/ports.ts';
import type { RecoveryPorts } from '../../framework/recovery/recovery-ports.ts';
import type { SchedulerPorts } from '../../framework/scheduler.ts';
import { actInTerms } from '../../framework/terms.ts';
import { MesosError } from '../../mesos/errors.ts';
import { readPin } from '../../protocol/artifact-pin.ts';
import { EtcdBinaryError, objectionToUsing } from '../../protocol/etcd-versions.ts';
import { urlOf } from '../../protocol/launch.ts';
import { type ResolvedOptions, resolveOptions } from '../../protocol/options/option-sources.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import {
  type Deployment,
  type Installation,
  readDeployment,
  readInstallation,
} from '../../protocol/options/package-app.ts';
import type { OrderKey } from '../../protocol/signature.ts';
import { fingerprintOf } from '../../protocol/signature.ts';
import { initialSnapshotOf } from '../archive/initial-snapshot.ts';
import { archiveAccessOf, removeArchivingFiles } from '../archive/scheduler-archive.ts';
import type { EtcdProgram } from '../artifact/etcd-program.ts';
import { findEtcdFor, prepareMemberArtifact } from '../artifact/member-artifact.ts';
import { SCHEDULER_LOG_LINES } from '../diagnostics/own-diagnostics.ts';
import { createHttpTransport } from '../http/http-transport.ts';
import { type OldEtcd, openOldEtcd } from '../http/old-etcd.ts';
import { rotateLogs } from '../log/log-rotation.ts';
import { createLogger } from '../log/logger.ts';
import { createRecentLines, type RecentLines } from '../log/recent-lines.ts';
import { createSystemClock } from '../machine/clock.ts';
import { createSystemIds } from '../machine/ids.ts';
import { fitConnections, readOpenFilesLimit } from '../machine/open-files.ts';
import { createSystemRandom } from '../machine/random.ts';
import { admitDoubts } from '../option-doubts.ts';
import { openPasswordFile } from '../password/password-file.ts';
import { withFormerPath } from '../state/former-path.ts';
import { isInSandbox, type PlacedOptions, spoolKeyOf } from '../state/sandbox.ts';
import { openSchedulerState, type SchedulerState } from '../state/scheduler-state.ts';
import { createOwnerNote } from '../state/state-owner.ts';
import { type GivenAuthority, readGivenAuthority } from '../tls/given-authority.ts';
import { type ActiveSchedulerOptions, createActiveScheduler } from './active-scheduler.ts';
import { createAdmission, prepareArchiveKeys } from './admission.ts';
import { serverAddressOf } from './advertised-host.ts';
import { createAfterUninstall, type ProcessEnd } from './after-uninstall.ts';
import { createApiFront } from './api-front.ts';
import { openApiSecurity } from './api-security.ts';
import { API_CONNECTIONS_MAX, type ApiServer, startApiServer } from './api-server.ts';
import { readConfigFile } from './config-file.ts';
import { assertKeysDelivered } from './delivered-keys.ts';
import { fenceCommandOf, powerCheckOf } from './host-commands.ts';
import { assertOwnKey, assertOwnState, readOwnKey } from './identity.ts';
import { type MasterAccess, openMasterAccess } from './master-access.ts';
import { type FileWatch, watchNamedFiles } from './named-files.ts';
import { probePort } from './port-probe.ts';
import { createProgramOutputs, type ProgramOutputs } from './program-outputs.ts';
import { admitAuthority } from './scheduler-authority.ts';
import { schedulerConfigOf } from './scheduler-config.ts';
import { createMonitoring } from './scheduler-monitoring.ts';
import { createSchedulerTls, type SchedulerTls } from './scheduler-tls.ts';
import { findTermLocations } from './term-locations.ts';

export interface SchedulerInputs {
  /** The arguments after `etcd-mesos scheduler`. */
  readonly argv: readonly string[];
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Lets tests observe the scheduler's I/O calls, or kill the scheduler in the middle of a call. */
  readonly wrapPorts?: (ports: SchedulerPorts) => SchedulerPorts;
}

/**
 * Runs `etcd-mesos scheduler` until it receives SIGTERM, SIGINT or SIGHUP. Stopping the scheduler leaves the members
 * running. Use `exitCodeOf` to map a rejection to an exit code.
 */
export async function runScheduler(inputs: SchedulerInputs): Promise<void> {
  const stop = new AbortController();
  for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP'] as const) process.on(signal, () => stop.abort());
  const resolved = await readOptions(inputs, stop.signal).catch((error: unknown) => {
    if (stop.signal.aborted) return null;
    throw error;
  });
  if (resolved === null) return;
  const { options, warnings, doubts } = resolved;
  const mistakes = admitDoubts(doubts);
  const recentLog = createRecentLines(SCHEDULER_LOG_LINES);
  const log = createLogger({ level: options.logLevel, onLine: recentLog.add });
  log.info('scheduler starts', {
    version: VERSION,
    build: BUILD_ID,
    node: process.version,
    pid: process.pid,
  });
  for (const warning of [...warnings, ...mistakes]) log.warn('option', { warning });

  try {
    await assertKeysDelivered(options, inputs.environment);
    const ownKey = await readOwnKey(options.orderKeyFile, inputs.environment);
    const wrapPorts = inputs.wrapPorts ?? ((ports) => ports);
    const placed = await withFormerPath(options, inputs.environment, log, stop.signal);
    const sandbox = inputs.environment['MESOS_SANDBOX'];
    const hosted = { ...placed, isInSandbox: await isInSandbox(options.stateDir, sandbox) };
    const installation = readInstallation(inputs.environment);
    const deployment = readDeployment(inputs.environment);
    const given = { log, recentLog, wrapPorts, ownKey, sandbox, installation, deployment };
    while ((await runWith(hosted, given, stop.signal)) === 'again')
      log.info('scheduler starts again after the uninstall');
  } catch (error) {
    if (!isCausedByStop(error, stop.signal)) {
      log.error('scheduler failed', { error });
      throw error;
    }
  }
  log.info('scheduler stopped', { members: 'left running' });
}

/** Whether the error is only a side effect of the shutdown, which aborts all pending operations. */
function isCausedByStop(error: unknown, signal: AbortSignal): boolean {
  if (!signal.aborted) return false;
  if (error instanceof StateStoreError) return error.code === 'unavailable';
  return error === signal.reason || (error instanceof MesosError && error.code === 'aborted');
}

async function runWith(
  options: PlacedOptions,
  given: Pick<
    Parts,
    'log' | 'recentLog' | 'wrapPorts' | 'installation' | 'deployment' | 'ownKey' | 'sandbox'
  >,
  signal: AbortSignal,
): Promise<ProcessEnd> {
  const { log, sandbox } = given;
  const connectionsMax = fitConnections(API_CONNECTIONS_MAX, readOpenFilesLimit(), log);
  const clock = createSystemClock();
  const fileWatch = await watchNamedFiles(options, clock);
  const etcd = await findEtcdFor(options);
  if (etcd !== null) {
    const { path, version, warnings } = etcd;
    if (warnings.length === 0) log.info('etcd found', { path, version });
    else log.warn('this etcd version has known defects or is untested', { path, version, defects: warnings });
  }
  const access = await openMasterAccess(options, sandbox);
  const caFiles = await readGivenAuthority(options);
  if (caFiles === null && options.tlsCaCertificateFile !== null)
    log.warn('ignoring --tls-ca-certificate-file, because a rehearsal signs with its own ca');
  const password = await openPasswordFile(options.etcdPasswordFile, clock, log);
  const tls = createSchedulerTls(options, clock, log, password?.login);
  const outputs = createProgramOutputs();
  const { fenceCommand, powerCheckCommand } = options;
  const hostCommands = {
    fence: fenceCommand === null ? null : await fenceCommandOf(fenceCommand, outputs),
    checkPower: powerCheckCommand === null ? null : await powerCheckOf(powerCheckCommand, outputs),
  };
  const old = await openOldEtcd(options, clock, password?.login);
  const state = await openSchedulerState(options, log);
  const ended = new AbortController();
  if (sandbox !== undefined) void rotateLogs({ directory: sandbox, clock, log }, ended.signal);
  try {
    if (etcd !== null) await assertFitForNewCluster(options, etcd, state);
    const admission = createAdmission(options, etcd?.version ?? options.artifactEtcdVersion, clock);
    await prepareArchiveKeys(options, { state, admission, sandbox, clock, log }, signal);
    const archive = await archiveAccessOf(
      options,
      clock,
      tls.connector,
      options.isInSandbox ? () => spoolKeyOf(tls.orderKey()) : null,
    );
    const givenCa = caFiles && (await admitAuthority(caFiles, options, { store: state.store, clock, log }));
    // Load the key that signs orders now, to detect an invalid key early. With an election, the key is loaded later.
    if (state.election === null) await state.orderKey();
    return await serve(
      {
        options,
        ...given,
        access,
        givenCa,
        archive,
        password,
        hostCommands,
        old,
        outputs,
        fileWatch,
        connectionsMax,
        state,
        tls,
        clock,
      },
      etcd,
      signal,
    );
  } finally {
    ended.abort();
    await Promise.all([state.close(), tls.close(), old.close()]);
  }
}

/** Throws if a new cluster is about to be created with an etcd version that is untested or has serious bugs. */
async function assertFitForNewCluster(
  { bootstrap, uninstall, allowUntestedEtcd }: SchedulerOptions,
  { path, version }: EtcdProgram,
  { store, uninstallNote }: Pick<SchedulerState, 'store' | 'uninstallNote'>,
): Promise<void> {
  const refusal = objectionToUsing(version, allowUntestedEtcd === 'true');
  if (refusal === null || bootstrap === 'adopt' || uninstall === 'true') return;
  if ((await store.load()) !== null || (await uninstallNote.load()) !== null) return;
  throw new EtcdBinaryError('refused', `${path} cannot be used for a new cluster: ${refusal}`, {
    hint: sentences`Set ${option('--etcd-binary')} to another etcd version. If a running cluster has lost its record, add ${option('--bootstrap', 'adopt')}.`,
  });
}

interface Parts {
  readonly options: PlacedOptions;
  readonly log: Logger;
  readonly recentLog: RecentLines;
  readonly installation: Installation;
  readonly deployment: Deployment;
  readonly sandbox: string | undefined;
  /** The order key that the options were written for, if they say so. */
  readonly ownKey: OrderKey | null;
  readonly wrapPorts: NonNullable<SchedulerInputs['wrapPorts']>;
  readonly access: MasterAccess;
  readonly givenCa: GivenAuthority | null;
  readonly archive: ArchiveAccess | null;
  readonly password: SchedulerPorts['password'];
  readonly hostCommands: Pick<RecoveryPorts, 'fence' | 'checkPower'>;
  readonly old: OldEtcd;
  readonly outputs: ProgramOutputs;
  readonly fileWatch: FileWatch | null;
  readonly connectionsMax: number;
  readonly state: SchedulerState;
  readonly tls: SchedulerTls;
  readonly clock: Clock;
}

/** Runs the API server and the scheduler. The API port is bound first, to detect a port conflict early. */
async function serve(
  parts: Parts,
  etcd: Parameters<typeof prepareMemberArtifact>[1],
  signal: AbortSignal,
): Promise<ProcessEnd> {
  const { options, log, state, tls, clock, ownKey } = parts;
  const security = await openApiSecurity(options, { identity: tls.apiIdentity, clock, log });
  const memberTransport = createHttpTransport();
  // Use a separate transport for the masters, because --master-ca-file must not apply to other connections.
  const masterTransport = createHttpTransport({ ca: parts.access.ca });
  const monitoring = createMonitoring({ ...parts, connector: tls.connector });
  const front = createApiFront({
    isElected: state.election !== null,
    installation: parts.installation,
    relay: memberTransport.relay,
    clock,
    log: log.child({ part: 'api' }),
    security,
    monitoring,
    store: state.store,
    programOutputs: parts.outputs.list,
    build: BUILD,
  });
  const { listen, host } = await serverAddressOf(options);
  const authorities = await tls.start(state.authorityKeys, host, parts.givenCa);
  const server = await startApiServer(
    front.app,
    { listen, port: options.port, tlsOptions: security.tlsOptions },
    parts.connectionsMax,
  );
  try {
    await security.start({ port: server.port, stateDir: options.stateDir, sandbox: parts.sandbox });
    const baseUrl = urlOf({ host, port: server.port });
    log.info('api listens', { address: listen, port: server.port, url: baseUrl });
    const leadership = state.election?.(baseUrl) ?? null;
    front.setAddress(baseUrl, leadership);
    const member = await prepareMemberArtifact(options, etcd, baseUrl, signal);
    for (const warning of member.warnings) log.warn('artifact', { warning });
    const { principal } = parts.access;
    const config = schedulerConfigOf(options, member, {
      host,
      apiUrl: baseUrl,
      principal,
      givenCa: parts.givenCa,
    });
    if (signal.aborted) return 'stopped';
    const active = createActiveScheduler({
      config: { ...config, deployment: parts.deployment },
      state: {
        ...state,
        orderKey: async () =>
          tls.useOrderKey(assertOwnKey(await state.orderKey(), ownKey, options.orderKeyFile)),
      },
      findLocations: () => findTermLocations({ ...parts, store: state.store, connector: tls.connector }),
      onOwnRecord: ownKey === null ? undefined : createOwnerNote(state.store, fingerprintOf(ownKey), log),
      onRecord: (record) => {
        tls.follow(record);
        front.noteRecord(record);
      },
      endpointsNode: state.endpointsNode,
      view: front.view,
      wrapPorts: parts.wrapPorts,
      ports: {
        ...portsOf(parts, baseUrl, { memberTransport, masterTransport }),
        authorities,
        admission: createAdmission(options, readPin(member.name).etcd, clock),
      },
    });
    const removeSpool = (): Promise<void> => removeArchivingFiles(options);
    const afterUninstall = createAfterUninstall({ options, state, removeSpool, clock, log });
    front.setSource({
      config,
      artifacts: member.served,
      scheduler: active.current,
      forgetUninstall: afterUninstall.forget,
    });
    monitoring.follow(() => active.current()?.snapshot().record ?? null);
    await state.connected(signal);
    if (ownKey !== null) await assertOwnState(ownKey, state.store, clock, signal);
    const end =
      leadership === null
        ? await active.act({ over: signal, holds: () => !signal.aborted, leads: () => true })
        : await actInTerms({ ...active, leadership, clock, log, onTerm: front.setTerm }, signal);
    if (end === 'stopped') return end;

    front.endElection();
    return await afterUninstall.run(signal);
  } finally {
    monitoring.stop();
    await closeQuietly(server, log);
    await Promise.all([memberTransport.close(), masterTransport.close(), security.close()]);
  }
}

function portsOf(
  { options, log, access, archive, password, hostCommands, old, state, tls, clock }: Parts,
  schedulerUrl: string,
  transports: { readonly memberTransport: HttpTransport; readonly masterTransport: HttpTransport },
): ActiveSchedulerOptions['ports'] {
  const { memberTransport, masterTransport } = transports;
  const masterHeaders = access.headers({ transport: masterTransport, clock });
  return {
    transport: masterTransport,
    masters: state.masters,
    ...(masterHeaders === undefined ? {} : { masterHeaders }),
    clock,
    random: createSystemRandom(),
    ids: createSystemIds(),
    log,
    members: tls.connector.members,
    archive,
    password,
    recovery: {
      schedulerUrl,
      probe: probePort,
      ...hostCommands,
      oldMember: old.member,
      initialSnapshot: initialSnapshotOf(options, { transport: memberTransport, clock }),
    },
  };
}

async function readOptions(inputs: SchedulerInputs, signal: AbortSignal): Promise<ResolvedOptions> {
  return resolveOptions({ ...inputs, file: await readConfigFile(inputs, signal) });
}

async function closeQuietly(server: ApiServer, log: Logger): Promise<void> {
  try {
    await server.close();
  } catch (error) {
    log.warn('failed to close the api server', { error });
  }
}
