import { createFullRequests } from '../../archiving/full-requests.ts';
import type { Finding } from '../../assessment/problems.ts';
import type { Clock, Logger, StateStore } from '../../base/ports.ts';
import type { Follower } from '../../follower/follower.ts';
import { createFollowerApi } from '../../follower/follower-api.ts';
import { FOLLOWER_SERIES } from '../../follower/follower-metrics.ts';
import { assessFollower } from '../../follower/follower-status.ts';
import { createAudit } from '../../framework/api/api-audit.ts';
import type { FollowerStatus, ServedStatus } from '../../protocol/api/follower-status.ts';
import { createRegistry } from '../../protocol/api/metric-series.ts';
import { urlOf } from '../../protocol/launch.ts';
import type { FollowOptions } from '../../protocol/options/follower-options.ts';
import { type ApiSecurity, openApiSecurity } from '../scheduler/api-security.ts';
import { type ApiServer, startApiServer } from '../scheduler/api-server.ts';

interface ServerParts {
  readonly store: StateStore;
  /** About the follower's own host. */
  readonly findings: () => readonly Finding[];
  readonly clock: Clock;
  readonly log: Logger;
}

/** Far below any limit of open files, so that callers cannot take those of the archive. */
const CONNECTIONS_MAX = 100;

/** Rejects with a `StartError` if a file of the API cannot be used. */
export async function openFollowerSecurity(
  options: FollowOptions,
  { clock, log }: Pick<ServerParts, 'clock' | 'log'>,
): Promise<ApiSecurity> {
  return await openApiSecurity(
    { ...options, apiToken: null, tls: 'off' },
    { identity: () => null, clock, log },
  );
}

/** Serves a follower's API. Rejects with a `StartError`. */
export async function startFollowerServer(
  follower: Follower,
  options: FollowOptions,
  { store, findings, clock, log }: ServerParts,
): Promise<Pick<ApiServer, 'close' | 'port'> & { readonly status: () => FollowerStatus }> {
  const security = await openFollowerSecurity(options, { clock, log });
  const audit = createAudit({ clock, log, append: (entry) => store.append('audit', entry) });
  const startMs = clock.monotonicMs();
  const status = (): ServedStatus => ({
    ...assessFollower(follower.view(), [...findings(), ...security.warnings()]),
    uptimeMs: Math.round(clock.monotonicMs() - startMs),
  });
  const app = createFollowerApi({
    view: status,
    saveBookmark: () => follower.saveBookmark(),
    fulls: createFullRequests({ clock, fullNow: (reason) => follower.fullNow(reason) }),
    metrics: createRegistry(FOLLOWER_SERIES),
    gate: { policy: async () => ({ ...(await security.policy()), server: 'follower' }), audit },
    auditLog: () => store.read('audit'),
    log,
  });

  const { listen } = options;
  const address = { listen, port: options.port, tlsOptions: security.tlsOptions };
  const server = await startApiServer(() => app, address, CONNECTIONS_MAX);
  const { port } = server;
  await security.start({ port, stateDir: options.stateDir, sandbox: process.env['MESOS_SANDBOX'] });
  log.info('api listens', { address: listen, port, url: urlOf({ host: listen, port }) });

  return { port, status, close: () => server.close().finally(() => security.close()) };
}
