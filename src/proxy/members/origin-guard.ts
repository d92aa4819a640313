import { withDeadline } from '../../base/deadline.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { EndpointView } from '../../protocol/api/endpoint-view.ts';
import { OTHER_ORIGIN_HINT, whyOtherOrigin } from '../../protocol/cluster-origin.ts';
import { alarmsIn, isMoveAlarm } from '../../protocol/record/move.ts';
import type { FollowedEpoch } from './followed-epoch.ts';
import type { OldMembers } from './old-members.ts';

const ANSWER_MS_MAX = 2_000;
const ASK_EVERY_MS = 2_000;
const NOT_MOVED =
  'the proxy serves nobody: the old cluster at --move-from is not fenced, and no scheduler has said where this cluster’s ' +
  'data came from. Let the proxy reach a scheduler. To serve this cluster as it is, remove --move-from.';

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
  /** Only a fence takes this back, because silence proves no move. */
  #isOldWritable = false;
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

  /** Asks the members at `--move-from`, and asks again for as long as a fence could end a refusal. */
  async run(old: Old, clock: Clock, signal: AbortSignal): Promise<void> {
    do {
      this.noteNamed(await namedMembers(old, clock, signal));
      await clock.sleep(ASK_EVERY_MS, signal);
    } while (!signal.aborted && this.#isOldWritable && this.#admitted === null && this.#view === null);
  }

  noteNamed(members: readonly NamedMember[]): void {
    this.#named ??= members.map(({ clusterId }) => clusterId);
    if (members.some(({ isFenced }) => isFenced)) this.#isOldWritable = false;
    else if (members.some(({ hasLeader }) => hasLeader)) this.#isOldWritable = true;
  }

  /** Call whenever the proxy would otherwise forward to this cluster. */
  judge(followed: FollowedEpoch, view: EndpointView | null): void {
    const warning = view === null ? this.#judgeByFence(followed) : this.#judgeByOrigin(followed, view);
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

  /** The master and DNS tell no origin. But a cluster that has moved never takes writes again (rule M5). */
  #judgeByFence({ cluster, clusterId }: FollowedEpoch): string | null {
    if (this.#named === null || this.admits(cluster)) return null;
    // One of our proxies may have taken over an old member's address.
    if (this.#isOldWritable && this.#named.every((id) => id !== clusterId)) return NOT_MOVED;
    this.#admitted = { cluster };
    return null;
  }
}
