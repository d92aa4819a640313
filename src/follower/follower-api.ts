import { Hono } from 'hono';
import type { FullRequests } from '../archiving/full-requests.ts';
import type { Logger } from '../base/ports.ts';
import { mountRoutes, reportErrors } from '../framework/api/api-access.ts';
import { auditRoute } from '../framework/api/api-audit.ts';
import { backupRoutes, type Objection } from '../framework/api/api-backup.ts';
import type { Gate } from '../framework/api/api-guard.ts';
import {
  type ApiEnvironment,
  type ApiRoute,
  describeRoute,
  json,
  metricsRoute,
  status,
} from '../framework/api/api-routes.ts';
import { tokenFileRoute } from '../framework/api/api-token-file.ts';
import { FOLLOWER_PATH, type FollowerStatus } from '../protocol/api/follower-status.ts';
import type { MetricRegistry } from '../protocol/api/metric-series.ts';
import { FOLLOWER_HEADER } from '../protocol/api/token-header.ts';

export interface FollowerApiOptions {
  readonly view: () => FollowerStatus;
  /** Never rejects. */
  readonly saveBookmark: () => Promise<void>;
  readonly fulls: FullRequests;
  readonly metrics: MetricRegistry<FollowerStatus>;
  readonly gate: Gate;
  readonly auditLog: () => Promise<readonly string[]>;
  readonly log: Logger;
}

/** The HTTP API of `backup follow`. */
export function createFollowerApi(options: FollowerApiOptions): Hono<ApiEnvironment> {
  const { view, saveBookmark, fulls, metrics, gate, auditLog, log } = options;
  const routes: readonly ApiRoute[] = [
    status('/', 'this list', (context) => json(context, { routes: routes.map(describeRoute) })),
    status('/v1/liveness', 'whether this process is alive', (context) =>
      json(context, { role: view().role }),
    ),
    healthRoute(view),
    status(FOLLOWER_PATH, 'everything that `backup status` shows', (context) => json(context, view())),
    ...backupRoutes({ view, fulls, standbyObjection: () => objectAsStandby(view()) }),
    metricsRoute(metrics, view),
    tokenFileRoute(gate),
    auditRoute(auditLog),
  ];

  const app = new Hono<ApiEnvironment>();
  app.use(async (context, next) => {
    await next();
    context.header(FOLLOWER_HEADER, 'true');
    // A revision that somebody was told is archived must be known after a crash, so that its loss is named (rule F9).
    if ([FOLLOWER_PATH, '/v1/backup'].includes(context.req.path)) await saveBookmark();
  });
  mountRoutes(app, routes, gate);
  reportErrors(app, log);
  return app;
}

function objectAsStandby({ role, writer }: FollowerStatus): Objection | null {
  if (role !== 'standby') return null;

  const other = writer?.host ? `on ${writer.host}, which writes the backups` : 'whose role is writer';
  return { message: 'this follower is a standby', hint: `Ask the follower ${other}.` };
}

function healthRoute(view: () => FollowerStatus): ApiRoute {
  return status('/v1/health', 'whether etcd is being backed up, with reasons', (context) => {
    const { healthy, role, warnings, archive } = view();
    const reasons = warnings.map(({ message }) => message);
    const isCatchingUp = archive.state === 'following' && archive.isCatchingUp === true;
    const activity = isCatchingUp ? 'the follower is catching up' : 'the follower is starting';
    if (!healthy && reasons.length === 0) reasons.push(archive.problem ?? activity);

    return json(context, { healthy, role, reasons }, healthy ? 200 : 503);
  });
}
