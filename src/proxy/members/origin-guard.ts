import { withDeadline } from '../../base/deadline.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { EndpointView } from '../../protocol/api/endpoint-view.ts';
import { OTHER_ORIGIN_HINT, whyOtherOrigin } from '../../protocol/cluster-origin.ts';
import { alarmsIn, isMoveAlarm } from '../../protocol/record/move.ts';
import type { FollowedEpoch } from './followed-epoch.ts';
import { knowsLeader, type MemberReport } from './member-report.ts';
import type { OldMembers } from './old-members.ts';

const ANSWER_MS_MAX = 2_000;
const ASK_EVERY_MS = 2_000;
const NO_ORIGIN =
  'and no scheduler has said where this cluster’s data came from. Let the proxy reach a scheduler. To serve this cluster ' +
  'as it is, remove --move-from.';
const NOT_MOVED = `the proxy serves nobody: the old cluster at --move-from is not read-only, ${NO_ORIGIN}`;
const EMPTY = `the proxy serves nobody: this cluster is empty, the old cluster at --move-from does not answer or has no leader, ${NO_ORIGIN}`;
/** The revision of a cluster that has never taken a write. */
const FIRST_REVISION = 1n;

type Old = Pick<OldMembers, 'urls' | 'openEtcd'>;

/** What a member at `--move-from` says. Without a leader, it may have missed the fence. */
interface NamedMember {
  readonly clusterId: string;
  readonly hasLeader: boolean;
  readonly isFenced: boolean;
}

/** Returns the answers that come in time. Never rejects. */
export async function namedMembers(
  old: Old,
  clock: Clock,
  signal: AbortSignal,
): Promise<readonly NamedMember[]> {
  const ask = async (url: string): Promise<NamedMember> => {
    const etcd = await old.openEtcd(url);
    const status = await withDeadline(clock, ANSWER_MS_MAX, signal, etcd.status).finally(etcd.close);
    const isFenced = alarmsIn(status.errors).some(isMoveAlarm);
    return { clusterId: status.clusterId, hasLeader: status.leaderId !== null, isFenced };
  };
  const answers = await Promise.allSettled(old.urls.map(ask));
  return answers.flatMap((answer) => (answer.status === 'fulfilled' ? answer.value : []));
}

/** Keeps a proxy with `--move-from` away from a cluster whose data is known to come from elsewhere (rule M9). */
export class OriginGuard {
  readonly #log: Logger;
  /** `null` until the old members have answered, or have had the time to. */
  #named: readonly string[] | null = null;
  /** Only a fence takes `writable` back, because silence proves no move. */
  #old: 'unknown' | 'writable' | 'fenced' = 'unknown';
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

  /** Asks the members at `--move-from`, and asks again for as long as their answer could decide whom the proxy serves. */
  async run(old: Old, clock: Clock, signal: AbortSignal): Promise<void> {
    do {
      this.noteNamed(await namedMembers(old, clock, signal));
      await clock.sleep(ASK_EVERY_MS, signal);
    } while (!signal.aborted && this.#old !== 'fenced' && this.#admitted === null && this.#view === null);
  }

  noteNamed(members: readonly NamedMember[]): void {
    if (this.#named === null || this.#named.length === 0)
      this.#named = members.map(({ clusterId }) => clusterId);
    if (members.some(({ isFenced }) => isFenced)) this.#old = 'fenced';
    else if (members.some(({ hasLeader }) => hasLeader)) this.#old = 'writable';
  }

  /** Call whenever the proxy would otherwise forward to this cluster. */
  judge(followed: FollowedEpoch, view: EndpointView | null, reports: readonly MemberReport[]): void {
    const warning =
      view === null ? this.#judgeByFence(followed, reports) : this.#judgeByOrigin(followed, view);
    if (warning !== null && warning !== this.#warning) this.#log.error(warning);
    this.#warning = warning;
  }

  #judgeByOrigin({ cluster }: FollowedEpoch, view: EndpointView): string | null {
    if (view.origin !== undefined) this.#view = view;
    const known = this.#view?.cluster === cluster ? this.#view : null;
    const why = known && whyOtherOrigin(known, this.#named ?? []);
    if (why === null && (known === null || this.#named !== null)) this.#admitted = { cluster };
    const effect = this.admits(cluster)
      ? 'the proxy will serve nobody after a restart'
      : 'the proxy serves nobody';
    return why && `${effect}: ${why}. ${OTHER_ORIGIN_HINT}`;
  }

  /**
   * The master and DNS tell no origin. But a cluster that has moved never takes writes again (rule M5), and leaves its
   * successor with data. Silence alone refuses nobody, because the old cluster is switched off after every move.
   */
  #judgeByFence({ cluster, clusterId }: FollowedEpoch, reports: readonly MemberReport[]): string | null {
    if (this.#named === null || this.admits(cluster)) return null;

    // One of our proxies may have taken over an old member's address.
    if (this.#old === 'writable' && this.#named.every((id) => id !== clusterId)) return NOT_MOVED;

    const serving = reports.filter((report) => report.clusterId === clusterId && knowsLeader(report));
    if (serving.length === 0) return null;

    const isEmpty = serving.every(({ revision }) => revision === FIRST_REVISION);
    if (this.#old === 'unknown' && isEmpty) return EMPTY;

    this.#admitted = { cluster };
    return null;
  }
}
