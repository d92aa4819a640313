import { assess, problemsAt } from '../../assessment/assess.ts';
import { unreachable } from '../../base/assert.ts';
import type { NamedFiles } from '../../protocol/api/named-files.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { type ApiRoute, json, status, withMembers } from './api-routes.ts';

/** The service health in DC/OS format: an SDK health code and a list of reasons. */
export interface ServiceHealth {
  /** Whether the cluster is serving clients. The HTTP status is 200 if true and 503 if false. */
  readonly serving: boolean;
  /** The DC/OS SDK's health code: 318 initializing, 202 deploying, 203 recovering, 200 running, 500 error. */
  readonly value: number;
  readonly reasons: readonly string[];
}

/** Serves `/v1/health` and the legacy routes from the 2015 release of etcd-mesos. */
export function healthRoutes(view: () => PublishedView | null): readonly ApiRoute[] {
  return [
    status(
      '/v1/health',
      'whether the cluster is serving clients, with a DC/OS SDK health code and reasons',
      (context) => {
        const health = healthOf(view());
        return json(context, { value: health.value, reasons: health.reasons }, health.serving ? 200 : 503);
      },
    ),
    status('/healthz', 'whether the cluster is serving clients (legacy route)', (context) =>
      healthOf(view()).serving
        ? context.text('cluster is healthy\n')
        : context.text('500 internal server error: cluster not healthy.\n', 500),
    ),
    status(
      '/members',
      'the running members (legacy route)',
      withMembers(view, (context, current) => json(context, membersOf(current))),
    ),
    status('/stats', 'counters since the scheduler started (legacy route)', (context) =>
      json(context, statsOf(view())),
    ),
  ];
}

export function healthOf(view: PublishedView | null): ServiceHealth {
  // A completed uninstall is reported as healthy.
  if (view?.uninstall?.done === true) return { serving: true, value: 200, reasons: ['uninstalled'] };
  if (view === null || (view.framework.id === null && !view.mesos.subscribed)) {
    const why = view?.mesos.problem ?? 'the scheduler has just started';
    return { serving: false, value: 318, reasons: [`not registered with Mesos yet: ${why}`] };
  }
  const { health, isServing: serving, blindness } = assess(view);
  const { state, voters, healthyVoters } = health;
  const reasons = reasonsOf(view);
  const count = `${healthyVoters} of ${voters} voters are healthy`;
  switch (state) {
    case 'healthy':
      return { serving, value: view.intent === null ? 200 : 203, reasons };
    case 'forming':
      return {
        serving: isOldServing(view),
        value: 202,
        reasons: ['the cluster has not formed yet', ...reasons],
      };
    case 'quorum-lost':
      return { serving, value: 500, reasons: [`the quorum is lost: ${count}`, ...reasons] };
    case 'degraded':
    case 'needs-user':
      return { serving, value: serving ? 203 : 500, reasons: [count, ...reasons] };
    case 'unknown':
      return {
        serving,
        value: 500,
        reasons: [...new Set([blindness?.message ?? 'no member answers', ...reasons])],
      };
    default:
      return unreachable(state);
  }
}

/** A move may wait for days, while the endpoints lead to an old cluster that has a quorum and no alarm. */
function isOldServing({ move, blocked }: PublishedView): boolean {
  const isImpaired = blocked.some(
    ({ code }) => code === 'old-cluster-fenced' || code === 'old-cluster-unusable',
  );
  return move?.state === 'waiting' && move.old !== null && !isImpaired;
}

function reasonsOf(view: PublishedView): readonly string[] {
  return [
    ...(view.mesos.subscribed ? [] : [`no Mesos master: ${view.mesos.problem ?? 'not connected'}`]),
    ...(view.intent === null ? [] : [`${view.intent.slot}: ${view.intent.step} (${view.intent.reason})`]),
    ...view.blocked.map((entry) => (entry.slot === null ? '' : `${entry.slot}: `) + entry.message),
    // Archive warnings are listed but do not change the health code, because clients are unaffected.
    ...problemsAt(view, 'warnings', 'archive').map(({ message }) => message),
  ];
}

/** Lists the members in the format of the 2015 etcd-mesos release. `httpPort` is the supervisor's port. */
function membersOf({ members }: PublishedView): readonly unknown[] {
  // After a scheduler restart, assume that a member is running until Mesos reports the state of its task.
  return members
    .filter(({ mesosState, memberId }) =>
      mesosState === null ? memberId !== null : mesosState === 'TASK_RUNNING',
    )
    .map((member) => ({
      name: member.slot,
      host: member.host,
      rpcPort: member.ports?.peer,
      clientPort: member.ports?.client,
      httpPort: member.ports?.supervisor,
      type: 'existing',
      slaveID: member.agentId,
    }));
}

/** Returns counters in the format of the 2015 etcd-mesos release. Each epoch after the first counts as a reseed. */
function statsOf(view: PublishedView | null): unknown {
  return {
    running_servers: view === null ? 0 : membersOf(view).length,
    launched_servers: view?.counters.launches ?? 0,
    failed_servers: view?.counters.tasksFailed ?? 0,
    cluster_livelocks: view?.counters.quorumLosses ?? 0,
    cluster_reseeds: Math.max(0, (view?.epoch?.number ?? 1) - 1),
    healthy: healthOf(view).serving ? 1 : 0,
  };
}

export interface Liveness {
  readonly role: 'standby' | 'leader';
  /** The base URL of the active scheduler's API, or `null` if it is unknown. */
  readonly leader: string | null;
  /** The number of times this process has become the active scheduler. */
  readonly terms: number;
  /** A standby has its own, which `/v1/view` does not show. */
  readonly files?: NamedFiles | undefined;
}

/**
 * Serves `/v1/liveness`, which succeeds even on a standby scheduler or while etcd is unhealthy. If the route failed in
 * those cases, a health check could kill a working scheduler.
 */
export function livenessRoute(liveness: () => Liveness): ApiRoute {
  return status(
    '/v1/liveness',
    'whether this scheduler process is alive, and whether it is active or on standby',
    (context) => json(context, liveness()),
  );
}
