import { Hono } from 'hono';
import type { Logger } from '../../base/ports.ts';
import type {
  DebugOffers,
  OfferExplanation,
  OfferReport,
  OfferSummary,
} from '../../protocol/api/offer-report.ts';
import type { ProgramOutput } from '../../protocol/api/view.ts';
import type { Metrics } from '../view/metrics.ts';
import { mountRoutes, reportErrors } from './api-access.ts';
import { artifactRoute, type ServedArtifact } from './api-artifact.ts';
import { auditRoute } from './api-audit.ts';
import { type BackupSource, backupRoutes } from './api-backup.ts';
import { type DrillSource, drillRoutes } from './api-drills.ts';
import { type EndpointSource, endpointRoutes } from './api-endpoints.ts';
import { type Gate, mayReadSecrets } from './api-guard.ts';
import { healthRoutes, type Liveness, livenessRoute } from './api-health.ts';
import { type MonitoringSource, monitoringRoutes } from './api-monitoring.ts';
import { type MoveSource, moveRoutes } from './api-move.ts';
import { type ObjectSource, objectsRoute } from './api-objects.ts';
import { planRoutes } from './api-plans.ts';
import { podRoutes } from './api-pods.ts';
import { type RecoverySource, recoveryRoutes } from './api-recovery.ts';
import { type PageSource, pageRoutes } from './api-root.ts';
import {
  type ApiEnvironment,
  type ApiRoute,
  json,
  metricsRoute,
  problem,
  status,
  withView,
} from './api-routes.ts';
import { scaleRoute } from './api-scale.ts';
import { type SpaceSource, spaceRoutes } from './api-space.ts';
import { type TlsSource, tlsRoutes } from './api-tls.ts';
import { tokenFileRoute } from './api-token-file.ts';
import { type TrustSource, trustRoute } from './api-trust.ts';
import { undoRoute } from './api-undo.ts';

export interface ApiOptions
  extends SpaceSource,
    Pick<BackupSource, 'fulls'>,
    DrillSource,
    EndpointSource,
    MonitoringSource,
    MoveSource,
    ObjectSource,
    PageSource,
    RecoverySource,
    TlsSource {
  /** Reports why recent offers were accepted or rejected. */
  readonly offers: () => OfferReport;
  readonly metrics: Metrics;
  readonly liveness: () => Liveness;
  readonly artifacts: readonly ServedArtifact[];
  readonly gate: Gate;
  /** Default: the scheduler has no TLS. */
  readonly trust?: TrustSource;
  /** Returns the entries of the audit log, oldest first. Default: none. */
  readonly auditLog?: () => Promise<readonly string[]>;
  /** Shown only to callers who have all rights. Default: none. */
  readonly programOutputs?: () => readonly ProgramOutput[];
  readonly logger: Logger;
}

/** The scheduler's HTTP API. Its paths and responses are described in `docs/reference/http-api.md`. */
export function createApi(options: ApiOptions): Hono<ApiEnvironment> {
  const app = new Hono<ApiEnvironment>();
  const routes: readonly ApiRoute[] = [
    ...pageRoutes(options, () => routes),
    ...endpointRoutes(options),
    ...podRoutes(options),
    ...healthRoutes(options.view),
    ...planRoutes(options),
    scaleRoute(options),
    ...spaceRoutes(options),
    ...backupRoutes(options),
    objectsRoute(options),
    ...recoveryRoutes(options),
    ...moveRoutes(options),
    undoRoute,
    ...drillRoutes(options),
    ...tlsRoutes(options),
    livenessRoute(options.liveness),
    trustRoute(options),
    tokenFileRoute(options.gate),
    auditRoute(options.auditLog),
    ...viewRoutes(options),
    ...monitoringRoutes(options),
    artifactRoute(options.artifacts),
  ];
  mountRoutes(app, routes, options.gate, () => options.liveness().leader);
  reportErrors(app, options.logger);
  return app;
}

function viewRoutes({ view, offers, metrics, gate, programOutputs }: ApiOptions): readonly ApiRoute[] {
  const debugOffers = withView(view, (context) => {
    const { summaries, explanations } = offers();
    return json(context, { summary: summaries.map(summaryOf), offers: explanations.map(offerOf) });
  });
  return [
    status(
      '/v1/state/frameworkId',
      'the framework’s ID, in an array',
      withView(view, (context, { framework, uninstall }) => {
        // Respond with 404 after an uninstall. If DC/OS could not read the framework ID earlier, it removes the
        // scheduler only once this route stops returning an ID.
        if (uninstall?.done === true)
          return problem(context, 404, 'the service is uninstalled', 'Stop this scheduler.');
        return framework.id === null
          ? problem(
              context,
              404,
              'the framework has no ID yet, because no master has registered it',
              'Try again later.',
            )
          : json(context, [framework.id]);
      }),
    ),
    metricsRoute(metrics, view),
    status(
      '/v1/debug/offers',
      'why recent offers were accepted or rejected (oldest first), with a summary for each slot',
      debugOffers,
    ),
    status('/v2/debug/offers', 'same as /v1/debug/offers', debugOffers),
    status(
      '/v1/view',
      'everything that etcd-mesos status shows',
      withView(view, async (context, current) => {
        const outputs = programOutputs?.() ?? [];
        const isShown = outputs.length > 0 && mayReadSecrets(context, await gate.policy());
        return json(context, isShown ? { ...current, programOutputs: outputs } : current);
      }),
    ),
  ];
}

/** Converts a slot's offer summary to the format that `debugOffersSchema` defines. */
const summaryOf = ({ slot, sinceMs, lastMs, ...counts }: OfferSummary): DebugOffers['summary'][number] => ({
  'pod-instance-name': slot,
  since: new Date(sinceMs).toISOString(),
  last: new Date(lastMs).toISOString(),
  ...counts,
});

const offerOf = (entry: OfferExplanation): DebugOffers['offers'][number] => ({
  timestamp: new Date(entry.atMs).toISOString(),
  'pod-instance-name': entry.slot,
  outcome: entry.outcome,
  explanation: entry.explanation,
  requirements: entry.requirements,
  offer: { id: entry.offerId, agent_id: entry.agentId, hostname: entry.hostname, zone: entry.zone },
});
