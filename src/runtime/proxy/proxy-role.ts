import { createHash } from 'node:crypto';
import { homedir } from 'node:os';
import path from 'node:path';
import { BUILD_ID, VERSION } from '../../base/build.ts';
import { describeError } from '../../base/errors.ts';
import type { Logger } from '../../base/ports.ts';
import { defaultStatusPort, type ProxyStatus } from '../../protocol/api/proxy-status.ts';
import { flattenFrameworkName } from '../../protocol/identifiers.ts';
import { type Endpoint, urlOf } from '../../protocol/launch.ts';
import { createProxy } from '../../proxy/proxy.ts';
import { createProxyApi } from '../../proxy/proxy-api.ts';
import { createLogger, type LogLevel } from '../log/logger.ts';
import { fitConnections, readOpenFilesLimit } from '../machine/open-files.ts';
import { type ApiServer, startApiServer } from '../scheduler/api-server.ts';
import { listenForClients } from './client-listeners.ts';
import { openProxyMachine } from './proxy-machine.ts';
import { openSources, type SourceOptions } from './proxy-sources.ts';
import { openSavedView } from './saved-view.ts';

export interface ProxyRoleOptions extends SourceOptions {
  readonly listen: readonly Endpoint[];
  /** If `null`, the status is served on loopback, at the {@link defaultStatusPort}. */
  readonly statusAddress: Endpoint | null;
  /** If `null`, the user's state directory is used. */
  readonly dataDir: string | null;
  readonly zone: string | null;
  readonly connectionsMax: number;
  readonly allowedOrigins: readonly string[];
  readonly logLevel: LogLevel;
}

const STATUS_FLAGS = { host: '--listen-metrics-urls', port: '--listen-metrics-urls' };
/** Few enough to fit into the open files that the proxy keeps for itself. */
const STATUS_CONNECTIONS_MAX = 32;

/** Runs `etcd-mesos proxy` until `signal` aborts. Rejects only during startup. */
export async function runProxy(options: ProxyRoleOptions, signal: AbortSignal): Promise<void> {
  const log = createLogger({ level: options.logLevel });
  const savedView = savedViewPathOf(options);
  log.info('proxy starts', { version: VERSION, build: BUILD_ID, pid: process.pid, savedView });
  const machine = openProxyMachine();
  const sources = await openSources(options, machine.clock, log);
  const saved = await openSavedView(savedView, machine.clock, log);
  const { zone, allowedOrigins } = options;
  const openFilesMax = readOpenFilesLimit();
  const connectionsMax = fitConnections(options.connectionsMax, openFilesMax, log);
  const proxy = createProxy(
    { ...machine, log, zone, connectionsMax, allowedOrigins, saved: saved.initial, save: saved.save },
    sources,
  );
  const listeners = await listenForClients(options.listen, {
    flag: '--listen-client-urls',
    log,
    accept: proxy.accept,
  });
  const listen = listeners.bound.map(urlOf);
  const status = (): ProxyStatus => {
    const { ready, warnings, ...rest } = proxy.status();
    const isShortOfFiles = connectionsMax < options.connectionsMax && rest.connections.ended['limit'] !== 0;
    const shortage = `clients were turned away, because the limit of ${openFilesMax} open files allows only ${connectionsMax} connections`;
    return {
      ready: ready && !signal.aborted,
      listen,
      ...rest,
      warnings: [...warnings, saved.problem(), isShortOfFiles ? shortage : null].filter(
        (one) => one !== null,
      ),
    };
  };
  const api = await serveStatus(options, status, log);
  log.info('proxy listens', { urls: listen, statusUrl: api.url });
  signal.addEventListener('abort', listeners.close);
  if (signal.aborted) listeners.close();
  await proxy.run(signal);
  await Promise.all([api.close(), saved.close(), sources.close(), machine.close()]);
  log.info('proxy stopped');
}

async function serveStatus(
  { statusAddress, listen }: ProxyRoleOptions,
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
  if (statusAddress !== null) return await start(statusAddress);
  const host = '127.0.0.1';
  // If the default status port is taken, use any free port, so that the proxy can still serve clients.
  return await start({ host, port: defaultStatusPort(listen[0]?.port ?? 0) }).catch((error: unknown) => {
    log.warn('using a free port for the status', { reason: describeError(error) });
    return start({ host, port: 0 });
  });
}

/** The file name includes a hash of the discovery options, so proxies of different clusters can share a directory. */
function savedViewPathOf({
  dataDir,
  frameworkName,
  masterUrls,
  schedulers,
  discoverySrv,
}: ProxyRoleOptions): string {
  const sources = JSON.stringify([frameworkName, masterUrls.toSorted(), schedulers.toSorted(), discoverySrv]);
  const hash = createHash('sha256').update(sources).digest('hex').slice(0, 12);
  const name = `${flattenFrameworkName(frameworkName ?? 'etcd').slice(0, 100)}-${hash}.view`;
  return path.resolve(dataDir ?? path.join(stateHome(), 'etcd-mesos'), name);
}

function stateHome(): string {
  try {
    return process.env['XDG_STATE_HOME'] || path.join(homedir(), '.local/state');
  } catch {
    // A container can run under a user ID that has no home directory.
    return '.';
  }
}
