import { Hono } from 'hono';
import { collectDefaultMetrics } from 'prom-client';
import { createFullRequests } from '../../archiving/full-requests.ts';
import { ArchiveError } from '../../backup/errors.ts';
import type { Clock, Leadership, LeadershipTerm, Logger, StateStore } from '../../base/ports.ts';
import { type ApiOptions, createApi } from '../../framework/api/api.ts';
import type { ServedArtifact } from '../../framework/api/api-artifact.ts';
import { createAudit } from '../../framework/api/api-audit.ts';
import type { AccessPolicy, Gate } from '../../framework/api/api-guard.ts';
import type { Liveness } from '../../framework/api/api-health.ts';
import { withUnavailablePage } from '../../framework/api/api-root.ts';
import type { ApiEnvironment } from '../../framework/api/api-routes.ts';
import { createStandbyApi, type Relay } from '../../framework/api/api-standby.ts';
import type { SchedulerConfig } from '../../framework/config.ts';
import { historyOf } from '../../framework/page/page-data.ts';
import { SchedulerError } from '../../framework/scheduler-error.ts';
import { createMetrics } from '../../framework/view/metrics.ts';
import { type Closure, closureOf } from '../../framework/view/published-tls.ts';
import { publishedViewOf } from '../../framework/view/published-view.ts';
import { DIAGNOSTICS_PATH } from '../../protocol/api/diagnostics.ts';
import { TOKEN_FILE_PATH } from '../../protocol/api/generated-token.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import type { Installation } from '../../protocol/options/package-app.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import { parseRecord } from '../../protocol/record/stored-record.ts';
import { sharedRead } from '../machine/shared-read.ts';
import type { ActiveScheduler } from './active-scheduler.ts';
import type { ApiSecurity } from './api-security.ts';
import { withGateway } from './gateway-route.ts';
import type { ProgramOutputs } from './program-outputs.ts';
import type { Monitoring } from './scheduler-monitoring.ts';

/** Serves API requests. While this process is a standby, requests are forwarded to the active scheduler. */
export interface ApiFront {
  /** Returns the API that should handle the next request. */
  readonly app: () => Hono<ApiEnvironment>;
  /** Returns the cluster's status, or `null` if no scheduler is active in this process. */
  readonly view: () => PublishedView | null;
  /** @param baseUrl the advertised URL of this process */
  setAddress(baseUrl: string, leadership: Leadership | null): void;
  /** Connects the API to the scheduler's data. Before this call, the API cannot report on the cluster. */
  setSource(source: ApiSource): void;
  /** Passes on each newer cluster record, also on a standby. */
  noteRecord(record: ClusterRecord): void;
  /** @param term `null` when a term has ended */
  readonly setTerm: (term: LeadershipTerm | null) => void;
  /** Stops forwarding API requests to the active scheduler. This process then handles all requests itself. */
  endElection(): void;
}

export interface ApiSource {
  readonly config: SchedulerConfig;
  readonly artifacts: readonly ServedArtifact[];
  /** `null` if no scheduler is active in this process. */
  readonly scheduler: ActiveScheduler['current'];
  readonly forgetUninstall?: ApiOptions['forgetUninstall'];
}

export interface ApiFrontOptions {
  readonly programOutputs: ProgramOutputs['list'];
  /** Whether the active scheduler is chosen by election. If false, this process is always active. */
  readonly isElected: boolean;
  readonly installation: Installation;
  readonly relay: Relay;
  readonly clock: Clock;
  readonly log: Logger;
  readonly security: ApiSecurity;
  readonly monitoring: Pick<Monitoring, 'warnings' | 'files' | 'diagnostics' | 'noteProxy'>;
  readonly store: Pick<StateStore, 'load' | 'append' | 'read'>;
  readonly build: string;
}

export function createApiFront(options: ApiFrontOptions): ApiFront {
  const { isElected, installation, security } = options;
  const metrics = createMetrics();
  collectDefaultMetrics({ register: metrics.registry });
  let source: ApiSource | null = null;
  let record: ClusterRecord | null = null;
  let baseUrl: string | null = null;
  let leadership: Leadership | null = null;
  let term: LeadershipTerm | null = null;
  let hasElection = isElected;
  let terms = isElected ? 0 : 1;

  /** Whether this scheduler is active. Becomes false as soon as its term ends, even if cleanup is still running. */
  const isActive = (): boolean => !hasElection || term?.over.aborted === false;
  const liveness = (): Liveness => ({
    role: isActive() ? 'leader' : 'standby',
    leader: isActive() ? baseUrl : (leadership?.leaderUrl() ?? null),
    terms,
    files: options.monitoring.files(),
  });
  const view = (): PublishedView | null => {
    const scheduler = source?.scheduler();
    if (source === null || scheduler == null) return null;
    const snapshot = scheduler.snapshot();
    return publishedViewOf(snapshot, source.config, {
      build: options.build,
      scheduler: {
        url: baseUrl ?? '',
        elected: isElected,
        terms,
        files: options.monitoring.files(),
        ...installation,
      },
      findings: [
        ...options.monitoring.warnings(snapshot.decision?.health.leader != null),
        ...security.warnings(),
      ],
      drills: scheduler.drills.view(),
    });
  };
  const apiOf = (): Hono<ApiEnvironment> => activeApiOf(source, options, { metrics, liveness, view });
  const forwarding = withUnavailablePage(
    createStandbyApi({ ...options, liveness, ownUrl: () => baseUrl, secureRelay: security.secureRelay }),
  );
  let api = apiOf();
  // While no scheduler is active, a standby's own log is what a bug report needs.
  const standby = new Hono<ApiEnvironment>()
    .on('GET', [DIAGNOSTICS_PATH, TOKEN_FILE_PATH], ({ req, env }, next) =>
      liveness().leader === null ? api.fetch(req.raw, env) : next(),
    )
    .route('/', forwarding);

  return {
    app: () => (isActive() ? api : standby),
    setAddress(url, newLeadership) {
      baseUrl = url;
      leadership = newLeadership;
    },
    view,
    setSource(newSource) {
      source = newSource;
      security.followRecord(() => {
        const snapshot = newSource.scheduler()?.snapshot();
        return closureOf({ record: snapshot?.record ?? record, observation: snapshot?.observation ?? null });
      });
      api = withGateway(apiOf(), () => newSource.scheduler()?.serveSource ?? null);
    },
    noteRecord(newest) {
      record = newest;
    },
    endElection() {
      hasElection = false;
    },
    setTerm(newTerm) {
      term = newTerm;
      if (newTerm !== null) terms += 1;
    },
  };
}

function activeApiOf(
  source: ApiSource | null,
  options: ApiFrontOptions,
  front: Pick<ApiOptions, 'metrics' | 'liveness' | 'view'>,
): Hono<ApiEnvironment> {
  const { security, monitoring, store, log } = options;
  return createApi({
    view: front.view,
    timeline: () => source?.scheduler()?.timeline(),
    history: async () => {
      const scheduler = source?.scheduler();
      return scheduler == null ? undefined : await historyOf(scheduler);
    },
    offers: () => source?.scheduler()?.snapshot().offers ?? { summaries: [], explanations: [] },
    submit: async (command) => {
      const scheduler = source?.scheduler();
      if (scheduler != null) return await scheduler.submit(command);
      throw new SchedulerError('command-not-stored', 'the scheduler is starting', {
        hint: 'Try again in a moment.',
      });
    },
    forgetUninstall: source?.forgetUninstall,
    measure: async () =>
      (await source?.scheduler()?.measure()) ?? {
        slot: null,
        problem: 'the scheduler is starting',
      },
    fulls: createFullRequests({
      clock: options.clock,
      fullNow: async (reason) => {
        const scheduler = source?.scheduler();
        if (scheduler != null) return await scheduler.fullNow(reason);
        throw new ArchiveError('missing', 'the scheduler is starting');
      },
    }),
    backups: () => source?.scheduler()?.serveBackups,
    certificates: () => source?.scheduler()?.certificates ?? null,
    reports: async () => (await source?.scheduler()?.reports()) ?? [],
    largestKey: () => source?.scheduler()?.snapshot().record?.move?.rehearsal?.largestKey,
    resolveRestore: async (query, isPreview) => {
      const scheduler = source?.scheduler();
      if (scheduler != null) return await scheduler.resolveRestore(query, isPreview);
      throw new ArchiveError('missing', 'the scheduler is starting');
    },
    drills: () => {
      const scheduler = source?.scheduler();
      // A report after the uninstall would create the scheduler's state again.
      if (scheduler?.snapshot().decision == null || scheduler.snapshot().uninstalled) return null;
      return { ...scheduler.drills, settings: source?.config.drillSettings };
    },
    metrics: front.metrics,
    liveness: front.liveness,
    artifacts: source?.artifacts ?? [],
    gate: gateOf(source, options),
    trust: security.trust,
    auditLog: async () => await store.read('audit'),
    programOutputs: options.programOutputs,
    diagnostics: monitoring.diagnostics,
    noteProxy: monitoring.noteProxy,
    noteMovingProxy: (proxy) => source?.scheduler()?.noteMovingProxy(proxy),
    logger: log,
  });
}

function gateOf(source: ApiSource | null, { security, store, clock, log }: ApiFrontOptions): Gate {
  const append = async (entry: string): Promise<void> => {
    // An entry after the uninstall would create the scheduler's state again.
    if (source?.scheduler()?.snapshot().uninstalled === false) await store.append('audit', entry);
  };
  const load = sharedRead(clock, async () => await store.load());
  const storedClosure = async (): Promise<Closure> => {
    const stored = await load();
    return stored === null ? 'open' : closureOf({ record: parseRecord(stored.bytes), observation: null });
  };
  // A command can be queued before the first pass. If --tls was forgotten, only the stored record then shows the TLS.
  const policy = async (): Promise<AccessPolicy> => {
    const known = await security.policy();
    if (known.tls !== 'unknown' || source?.scheduler()?.snapshot().record != null) return known;
    return { ...known, tls: await storedClosure().catch(() => known.tls) };
  };
  return { policy, audit: createAudit({ clock, log, append }) };
}
