import type { Clock } from '../../src/base/ports.ts';
import { healthOf } from '../../src/framework/api/api-health.ts';
import type { PublishedView } from '../../src/protocol/api/view.ts';

export interface HealthCheckOptions {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  /** The truth, from the model of etcd. */
  readonly hasQuorum: (clusterId: string) => boolean;
  /** What the active scheduler publishes now. */
  readonly view: () => PublishedView | null;
}

/** docs/contributing/simulation.md gives the reason. */
export const HEALTHY_WITHOUT_QUORUM_MS_MAX = 16_000;
/** Building a view takes much longer than a step. */
const LOOK_MS = 250;

/**
 * Checks that a cluster without a quorum is not called healthy for long, by `status` or by the health routes. The
 * times add up until the quorum is back, so a status that flaps is caught too.
 * @returns a function to call regularly with the ID of the cluster that the scheduler reports on. It throws on a
 * violation.
 */
export function createHealthCheck({
  clock,
  hasQuorum,
  view,
}: HealthCheckOptions): (clusterId: string | null) => void {
  let lookedAtMs = 0;
  let wasWrong = false;
  let wrongMs = 0;
  return (clusterId) => {
    const nowMs = clock.monotonicMs();
    if (clusterId !== null && hasQuorum(clusterId)) {
      wasWrong = false;
      wrongMs = 0;
      return;
    }
    if (nowMs - lookedAtMs < LOOK_MS) return;
    const shown = view();
    // The health routes also succeed after an uninstall, to tell DC/OS that it has finished. Before the commit of a
    // move they speak of the old cluster.
    const isWrong =
      shown !== null &&
      (shown.health.state === 'healthy' || (healthOf(shown).serving && shown.move?.state !== 'waiting')) &&
      shown.uninstall?.done !== true;
    if (isWrong && wasWrong) wrongMs += nowMs - lookedAtMs;
    lookedAtMs = nowMs;
    wasWrong = isWrong;
    if (isWrong && wrongMs > HEALTHY_WITHOUT_QUORUM_MS_MAX) {
      const seconds = (wrongMs / 1000).toFixed(1);
      throw new Error(
        `E6 violated: the cluster is shown as ${shown.health.state} after ${seconds} s without a quorum`,
      );
    }
  };
}
