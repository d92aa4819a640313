import type { SpareHasher } from '../../backup/archiver/proof-taker.ts';
import { orAborted } from '../../base/deadline.ts';
import type { Clock } from '../../base/ports.ts';
import { compareUint64 } from '../../protocol/identifiers.ts';
import { extraScanMs, isScanLong } from '../../protocol/long-scans.ts';
import type { KvHashAt, Probe } from '../../protocol/member-status.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import type { Decision, MemberState } from '../../reconcile/decision.ts';
import type { OrderSender } from './order-sender.ts';

interface ScanPass {
  readonly record: ClusterRecord;
  readonly decision: Pick<Decision, 'members'>;
}

/** How long a long scan waits for its turn. The member that was scanned before needs a moment to catch up. */
const TURN_MS_MAX = 30_000;
const POLL_MS = 250;

/**
 * Has members hash their databases for the routine checks. Long scans run one at a time, and only while the cluster can
 * spare a member. The member's supervisor sends the proxies away first (rule H6).
 */
export class MemberScans implements SpareHasher {
  readonly #clock: Clock;
  readonly #orders: Pick<OrderSender, 'ask'>;
  #pass: ScanPass | null = null;
  #isScanning = false;

  constructor(clock: Clock, orders: Pick<OrderSender, 'ask'>) {
    this.#clock = clock;
    this.#orders = orders;
  }

  passed(pass: ScanPass): void {
    this.#pass = pass;
  }

  /** A single member has no other to take its clients. */
  isNeeded(): boolean {
    return this.#pass?.record.size !== 1 && this.#voters().some(({ status }) => isScanLong(status?.probe));
  }

  /** Uses the last follower, because the archiver watches the first. */
  readonly proofAt: SpareHasher['proofAt'] = async (revision, signal) => {
    const follower = (): MemberState | undefined =>
      this.#voters().findLast(({ status }) => status?.probe?.leaderId !== status?.probe?.memberId);
    const found = await orAborted(signal, this.#inTurn(follower, revision, signal));
    if (found === null) return null;
    const { hash, compactRevision, probe } = found;
    return {
      revision,
      hash,
      compactRevision,
      etcdVersion: probe.version,
      memberId: probe.memberId,
      clusterId: probe.clusterId,
    };
  };

  /** Returns `null` if the member gives no hash, or cannot be spared. */
  hashOf(seat: Seat, probe: Probe, revision: string): Promise<KvHashAt | null> {
    if (!isScanLong(probe)) return this.#ask(seat.id, probe, revision);
    return this.#inTurn(() => this.#voters().find((voter) => voter.seat === seat.id), revision);
  }

  async #inTurn(
    choose: () => MemberState | undefined,
    revision: string,
    signal?: AbortSignal,
  ): Promise<(KvHashAt & { readonly probe: Probe }) | null> {
    for (let waitedMs = 0; waitedMs < TURN_MS_MAX && signal?.aborted !== true; waitedMs += POLL_MS) {
      const member = this.#canSpareOne() ? choose() : undefined;
      const probe = member?.status?.probe;
      if (member !== undefined && probe != null && compareUint64(probe.revision, revision) >= 0) {
        this.#isScanning = true;
        const hash = await this.#ask(member.seat, probe, revision);
        this.#isScanning = false;
        return hash && { ...hash, probe };
      }
      await this.#clock.sleep(POLL_MS, signal);
    }
    return null;
  }

  #canSpareOne(): boolean {
    if (this.#pass === null || this.#isScanning) return false;
    const { intent, disruption, recovery, size } = this.#pass.record;
    const serving = this.#voters().filter(
      ({ healthy, status }) => healthy && status?.busy === null && !status.isPausing,
    );
    return (
      (intent ?? disruption ?? recovery) === null && serving.length >= Math.max(size, this.#voters().length)
    );
  }

  #voters(): readonly MemberState[] {
    return this.#pass?.decision.members.filter(({ role }) => role === 'voter') ?? [];
  }

  async #ask(seatId: string, probe: Probe, revision: string): Promise<KvHashAt | null> {
    const record = this.#pass?.record;
    const seat = record?.seats.find(({ id }) => id === seatId);
    if (record === undefined || seat === undefined) return null;
    const body = { kind: 'hash-kv', args: { revision } } as const;
    const receipt = await this.#orders.ask({ seat, body }, record, extraScanMs(probe));
    return typeof receipt !== 'string' && receipt.finding?.kind === 'hash-kv' ? receipt.finding : null;
  }
}
