import { BUILD, BUILD_ID, VERSION } from '../../base/build.ts';
import { describeError } from '../../base/errors.ts';
import type { Logger } from '../../base/ports.ts';
import type { ProxyStatus } from '../../protocol/api/proxy-status.ts';
import { type Endpoint, urlOf } from '../../protocol/launch.ts';
import { heldSchema } from '../../proxy/certificate/certificate-keeper.ts';
import { savedMembersSchema } from '../../proxy/members/member-table.ts';
import { createProxy } from '../../proxy/proxy.ts';
import { createProxyApi } from '../../proxy/proxy-api.ts';
import { type MoveOptions, openOldEtcd } from '../http/old-etcd.ts';
import { createLogger, type LogLevel } from '../log/logger.ts';
import { createSystemClock } from '../machine/clock.ts';
import { fitConnections, readOpenFilesLimit } from '../machine/open-files.ts';
import { readSecret } from '../machine/secret-file.ts';
import { type ApiServer, startApiServer } from '../scheduler/api-server.ts';
import { type AddressOptions, exposureOf, rememberNotes, settleClientAddresses } from './client-addresses.ts';
import { type ClientListeners, lendsCertificateAt, listenForClients } from './client-listeners.ts';
import { openEpochFile } from './epoch-file.ts';
import { certificatePathOf, savedViewPathOf } from './proxy-files.ts';
import { openProxyMachine } from './proxy-machine.ts';
import { openSources } from './proxy-sources.ts';
import { openSavedFile } from './saved-file.ts';
import { settleStatusPort } from './status-port.ts';

export interface ProxyRoleOptions extends AddressOptions, MoveOptions {
  readonly socketGroup?: string | undefined;
  /** If `null`, the proxy holds no certificate. */
  readonly tokenFile: string | null;
  /** If `null`, the status is served on loopback, at the port of {@link settleStatusPort}. */
  readonly statusAddress: Endpoint | null;
  /** If it is set, the proxy serves only one epoch. */
  readonly epochFile?: string | undefined;
  readonly zone: string | null;
  readonly connectionsMax: number;
  readonly allowedOrigins: readonly string[];
  readonly logLevel: LogLevel;
}

const SAVED_VIEW = {
  name: 'view',
  parse: savedMembersSchema.parse,
  otherwise: 'find the members again',
} as const;
const SAVED_CERTIFICATE = {
  name: 'certificate',
  parse: heldSchema.parse,
  otherwise: 'reach a scheduler',
} as const;
const STATUS_FLAGS = { host: '--listen-metrics-urls', port: '--listen-metrics-urls' };
/** Few enough to fit into the open files that the proxy keeps for itself. */
const STATUS_CONNECTIONS_MAX = 32;

/**
 * Runs `etcd-mesos proxy` until `signal` aborts. Rejects only during startup, and because of `epochFile`.
 * @param mistakes warnings about the options
 */
export async function runProxy(
  options: ProxyRoleOptions,
  signal: AbortSignal,
  mistakes: readonly string[] = [],
): Promise<void> {
  const log = createLogger({ level: options.logLevel });
  const savedView = savedViewPathOf(options);
  log.info('proxy starts', { version: VERSION, build: BUILD_ID, pid: process.pid, savedView });
  for (const warning of mistakes) log.warn('option', { warning });
  const certificate = await openCertificate(
    options.tokenFile,
    certificatePathOf(options, options.tokenFile),
    log,
  );
  const epochFile = options.epochFile === undefined ? undefined : await openEpochFile(options.epochFile);
  const machine = openProxyMachine(certificate && { ...certificate, saved: certificate.initial, log });
  const sources = await openSources(options, machine.clock, log);
  const saved = await openSavedFile(savedView, SAVED_VIEW, { ...machine, log });
  const save: typeof saved.save = (known) => {
    if (known.view !== null || known.dns.length + known.master.length > 0) saved.save(known);
  };
  const { zone, allowedOrigins } = options;
  const openFilesMax = readOpenFilesLimit();
  const connectionsMax = fitConnections(options.connectionsMax, openFilesMax, log);
  const old = options.moveFrom === null ? undefined : await openOldEtcd(options, machine.clock);
  const proxy = createProxy(
    {
      ...machine,
      old,
      log,
      zone,
      connectionsMax,
      allowedOrigins,
      saved: saved.initial,
      save,
      savedView,
      epochFile,
      lendsNoCertificate: options.listen?.some(lendsCertificateAt) === false,
      listenProblems: () => listeners.problems(),
    },
    sources,
  );
  const hasMoved = (saved.initial?.view?.epoch ?? 0) > 0;
  const statusPort = await settleStatusPort(options, old !== undefined && !hasMoved);
  const listeners: ClientListeners = await listenForClients(await settleClientAddresses(options), {
    flag: '--listen-client-urls',
    socketGroup: options.socketGroup,
    log,
    accept: proxy.accept,
    onMended: await rememberNotes(options),
  });
  const listen = [...listeners.urls];
  const exposure = exposureOf(options, listen);
  if (exposure !== null) log.warn(exposure);
  const status = (): ProxyStatus => {
    const { ready, warnings, ...rest } = proxy.status();
    const isShortOfFiles = connectionsMax < options.connectionsMax && rest.connections.ended['limit'] !== 0;
    const shortage = `clients were turned away, because the limit of ${openFilesMax} open files allows only ${connectionsMax} connections`;
    return {
      ready: ready && !signal.aborted,
      listen,
      build: BUILD,
      ...rest,
      warnings: [
        ...warnings,
        ...mistakes,
        saved.problem(),
        certificate?.problem(),
        exposure,
        isShortOfFiles ? shortage : null,
      ].filter((one) => one != null),
    };
  };
  const api = await serveStatus(options.statusAddress ?? statusPort, status, log);
  log.info('proxy listens', { urls: listen, statusUrl: api.url });
  signal.addEventListener('abort', listeners.close);
  if (signal.aborted) listeners.close();
  await proxy.run(signal).finally(() => {
    listeners.close();
    return Promise.all([
      api.close(),
      saved.close(),
      certificate?.close(),
      sources.close(),
      machine.close(),
      old?.close(),
    ]);
  });
  log.info('proxy stopped');
}

/** Rejects with a `StartError` if the token file is unusable. Later, the file is read again for each request. */
async function openCertificate(tokenFile: string | null, file: string, log: Logger) {
  if (tokenFile === null) return null;
  const readToken = (): Promise<string> => readSecret('--proxy-token-file', tokenFile, 'header');
  await readToken();
  return {
    readToken,
    ...(await openSavedFile(file, SAVED_CERTIFICATE, { clock: createSystemClock(), log })),
  };
}

/** @param address the typed address, or else the default port */
async function serveStatus(
  address: Endpoint | number,
  status: () => ProxyStatus,
  log: Logger,
): Promise<Pick<ApiServer, 'close'> & { readonly url: string }> {
  const app = createProxyApi(status);
  const start = async ({ host, port }: Endpoint) => {
    const server = await startApiServer(
      () => app,
      { listen: host, port, flags: STATUS_FLAGS },
      STATUS_CONNECTIONS_MAX,
    );
    return { url: urlOf({ host, port: server.port }), close: server.close };
  };
  if (typeof address !== 'number') return await start(address);
  const host = '127.0.0.1';
  // If the default status port is taken, use any free port, so that the proxy can still serve clients.
  return await start({ host, port: address }).catch((error: unknown) => {
    log.warn('using a free port for the status', { reason: describeError(error) });
    return start({ host, port: 0 });
  });
}
