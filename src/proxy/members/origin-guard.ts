import { withDeadline } from '../../base/deadline.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { EndpointView } from '../../protocol/api/endpoint-view.ts';
import { OTHER_ORIGIN_HINT, whyOtherOrigin } from '../../protocol/cluster-origin.ts';
import type { OldMembers } from './old-members.ts';

const ANSWER_MS_MAX = 2_000;

/** Returns the cluster ID of each member at `--move-from` that tells it in time. Never rejects. */
export async function namedClusters(
  old: Pick<OldMembers, 'urls' | 'openEtcd'>,
  clock: Clock,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const ask = async (url: string): Promise<string> => {
    const etcd = await old.openEtcd(url);
    const status = await withDeadline(clock, ANSWER_MS_MAX, signal, etcd.status).finally(etcd.close);
    return status.clusterId;
  };
  const answers = await Promise.allSettled(old.urls.map(ask));
  return answers.flatMap((answer) => (answer.status === 'fulfilled' ? answer.value : []));
}

/** Keeps a proxy with `--move-from` away from a cluster whose data is known to come from elsewhere (rule M9). */
export class OriginGuard {
  readonly #log: Logger;
  /** `null` until the old members have answered, or have had the time to. */
  #named: readonly string[] | null = null;
  /** The latest view that had an origin. A scheduler that loses its record publishes none. */
  #view: EndpointView | null = null;
  /** What a scheduler says later never takes this cluster from its clients (rule H1). */
  #admitted: { readonly cluster: string | null } | null = null;
  #warning: string | null = null;

  constructor(log: Logger) {
    this.#log = log;
  }

  get warning(): string | null {
    return this.#warning;
  }

  admits(cluster: string | null): boolean {
    return this.#admitted?.cluster === cluster;
  }

  noteNamed(clusterIds: readonly string[]): void {
    this.#named = clusterIds;
  }

  /** Call whenever the proxy would otherwise forward to this cluster. */
  judge(cluster: string | null, view: EndpointView | null): void {
    if (view?.origin !== undefined) this.#view = view;
    const known = this.#view?.cluster === cluster ? this.#view : null;
    const why = known && whyOtherOrigin(known, this.#named ?? []);
    if (why === null && (known === null || this.#named !== null)) this.#admitted = { cluster };
    const effect = this.admits(cluster)
      ? 'the proxy will serve nobody after a restart'
      : 'the proxy serves nobody';
    const warning = why && `${effect}: ${why}. ${OTHER_ORIGIN_HINT}`;
    if (warning !== null && warning !== this.#warning) this.#log.error(warning);
    this.#warning = warning;
  }
}
