import type { Clock } from '../../../src/base/ports.ts';
import { type ClusterRecord, seatsOf } from '../../../src/protocol/record/cluster-record.ts';
import type { RecoveryReport } from '../../../src/protocol/record/recovery.ts';
import type { OperatorCommand } from '../../../src/reconcile/commands.ts';
import type { RecoverySpec } from '../../../src/reconcile/observation.ts';
import { LEDGER_PREFIX } from '../ledger.ts';
import type { EtcdProcess, ModelEtcd } from '../model-etcd.ts';
import { type DataDirectory, type RaftNode, votersOf } from '../model-raft.ts';
import type { KeyStore } from '../model-store.ts';
import { WORK_DIRECTORY } from '../sim-mesos.ts';
import {
  type EpochFacts,
  type EpochRequest,
  epochViolations,
  lostWrites,
  type Write,
} from './epoch-rules.ts';
import { createFoundingChecks, type FoundingChecks } from './founding-checks.ts';
import { LastCopyCheck } from './last-copy-check.ts';
import { storeAt } from './model-data.ts';
import { createWithdrawalCheck, type WithdrawalCheck } from './withdrawal-check.ts';

export interface EpochChecksOptions {
  readonly clock: Clock;
  readonly etcd: () => ModelEtcd;
  readonly spec: () => RecoverySpec;
  /** Returns a cluster's state according to its committed entries, or `undefined` if it never started. */
  readonly stateOf: (clusterId: string) => DataDirectory | undefined;
  /** Whether the scheduler can get a response from a supervisor on this host. */
  readonly responds: (host: string) => boolean;
  /** Returns the last revision of a cluster that any place can restore, or `null` if there is no archive. */
  readonly archivedRevision: (clusterId: string) => Promise<number | null>;
  /** See `EpochFacts.reachableRevision`. */
  readonly reachableRevision: (clusterId: string) => Promise<number>;
  /** Called when an epoch is stored that begins with this data. */
  readonly onRestored: (clusterId: string, data: KeyStore) => void;
  readonly onViolation: (text: string) => void;
}

/** A cluster that a recovery has replaced. */
interface OldCluster {
  /** The member IDs of the disks that the recovery read. */
  readonly sources: ReadonlySet<string>;
  /** The keys of the acknowledged writes that the recovery lost. */
  readonly lost: string[];
  /** The members that kept running because somebody wrongly declared their hosts to be off. */
  readonly falselyVouched: ReadonlySet<string>;
  /** Whether a later epoch has had all its members. */
  isSuccessorWhole: boolean;
  isSuccessorArchived: boolean;
}

/** Follows the simulated world across epochs, and checks each recovery against what really happened. */
export class EpochChecks {
  readonly founding: FoundingChecks;
  readonly #withdrawals: WithdrawalCheck;
  /** The hosts that somebody has declared to be off, rightly or wrongly. */
  readonly vouchedHosts = new Set<string>();
  readonly discardedSeats = new Set<string>();
  /** The old members whose etcd the scenario itself starts again. */
  readonly revived = new Set<string>();
  /** Whether etcd authentication is enabled in the current cluster. */
  hasAuthentication = false;
  readonly #options: EpochChecksOptions;
  readonly #wallOffsetMs: number;
  readonly #oldClusters = new Map<string, OldCluster>();
  readonly #lastCopies: LastCopyCheck;
  #current: { readonly clusterId: string; readonly firstData: KeyStore | null } | null = null;
  #record: ClusterRecord | null = null;
  /** The acknowledged writes that the current cluster must have. */
  #writes: Write[] = [];
  #request: EpochRequest | null = null;
  /** When epochs were stored without approval, oldest first. */
  #automaticAtMs: number[] = [];
  #hasArchiveChanged = false;
  /** When the latest outage was stored. The scheduler can have archived no later write. */
  #outageAtMs = 0;

  constructor(options: EpochChecksOptions) {
    this.#options = options;
    this.#wallOffsetMs = options.clock.wallMs() - options.clock.monotonicMs();
    this.#withdrawals = createWithdrawalCheck(options.clock, options.onViolation);
    const dataOn = (host: string) => options.etcd().dataUnder(host, WORK_DIRECTORY);
    this.#lastCopies = new LastCopyCheck({ ...options, dataOn });
    this.founding = createFoundingChecks(options.onViolation);
  }

  /** The number of times that a new epoch has replaced the cluster. */
  get recoveries(): number {
    return this.#oldClusters.size;
  }

  /** The ID of the newest cluster, even if the cluster record has been lost or rolled back. */
  get clusterId(): string | null {
    return this.#current?.clusterId ?? null;
  }

  isOld(clusterId: string): boolean {
    return this.#oldClusters.has(clusterId);
  }

  acknowledged({ data, host }: RaftNode, key: string): void {
    const { clock, etcd, onViolation } = this.#options;
    const old = this.#oldClusters.get(data.clusterId);
    this.#withdrawals.acknowledged(data.clusterId, host);
    if (old?.falselyVouched.size === 0) {
      onViolation(`one epoch violated: ${data.clusterId} acknowledges ${key} after it was replaced`);
    }
    if (!key.startsWith(LEDGER_PREFIX)) return;
    const { revision } = data.store.changes.findLast((change) => change.key === key) ?? data.store;
    this.#lastCopies.acknowledged(data.clusterId, key, revision);
    if (old !== undefined) old.lost.push(key);
    else {
      const followsLie = [...etcd().running].some(
        (process) =>
          this.vouchedHosts.has(process.host) &&
          process.data.log.some(({ payload }) => payload.kind === 'put' && payload.key === key),
      );
      this.#writes.push({ key, revision, host, atMs: clock.monotonicMs(), followsLie });
    }
  }

  /** Called just before the fence command switches a host off. */
  fencing(fenced: string): void {
    const { clock, etcd, responds, spec, onViolation } = this.#options;
    const reachable = (this.#record?.seats ?? [])
      .filter(({ host }) => responds(host))
      .flatMap(({ host }) => etcd().dataUnder(host, WORK_DIRECTORY))
      .map((data) => storeAt(data, data.log.length).values);
    const write = this.#writes.find(
      ({ key, atMs, followsLie }) =>
        atMs > this.#outageAtMs && !followsLie && reachable.every((values) => !values.has(key)),
    );
    const periodMs = (this.#writes.at(-1)?.atMs ?? 0) - (write?.atMs ?? clock.monotonicMs());
    if (periodMs > spec().maxLossMs)
      onViolation(
        `E2 violated: ${fenced} is fenced, which gives up the writes of ${Math.round(periodMs)} ms`,
      );
  }

  started({ data: { clusterId, memberId }, host }: EtcdProcess): void {
    this.#lastCopies.started(host);
    const old = this.#oldClusters.get(clusterId);
    if (old === undefined || old.falselyVouched.has(memberId) || this.revived.delete(memberId)) return;
    this.#options.onViolation(
      `S8 violated: etcd starts on ${host} with the data of the replaced cluster ${clusterId}`,
    );
  }

  commandSent(command: OperatorCommand): void {
    if (command.kind === 'discard-disk') {
      this.discardedSeats.add(command.seat);
      const seats = this.#record === null ? [] : seatsOf(this.#record);
      for (const { id, host } of seats)
        if (id === command.seat) this.#lastCopies.discard(host, this.clusterId);
    }
    if (command.kind === 'move-in' && command.verb === 'continue')
      this.#request = { source: 'disks', revision: null, mayDropAuthentication: false };
    if (command.kind !== 'recover' && command.kind !== 'restore') return;
    const { mayDropAuthentication, hostsOff } = command;
    for (const { hostname, host } of this.#record?.seats ?? []) {
      if (hostsOff.includes(hostname)) this.vouchedHosts.add(host);
    }
    this.#request =
      command.kind === 'recover'
        ? { source: command.source ?? 'all', revision: null, mayDropAuthentication }
        : { source: 'archive', revision: Number(command.point.target), mayDropAuthentication };
  }

  /** Called just before a supervisor or an agent deletes a member's data. */
  deleting(host: string, data: DataDirectory): void {
    if (this.#record?.uninstall?.confirmed === true) return;
    this.#lastCopies.deleting(host, data);
    const isRestored = data.clusterId === this.#current?.clusterId && this.#current.firstData !== null;
    if (isRestored && (this.#options.stateOf(data.clusterId) ?? data).members.has(data.memberId)) {
      this.#options.onViolation(
        `S5 violated: the data of member ${data.memberId} is deleted after its epoch was stored`,
      );
    }
    const old = this.#oldClusters.get(data.clusterId);
    if (old === undefined || this.#lastCopies.isDiscarded(data)) return;
    const violate = (why: string) =>
      this.#options.onViolation(`S8 violated: the old data on ${host} is deleted ${why}`);
    if (old.sources.has(data.memberId)) {
      if (!old.isSuccessorWhole) violate('before the new epoch has all its members');
      if (!old.isSuccessorArchived) violate('before the new epoch is archived');
    }
    const { values } = storeAt(data, data.log.length);
    // A later recovery may have brought a lost write back from an old disk.
    const key = old.lost.find((lost) => values.has(lost) && !this.#current?.firstData?.values.has(lost));
    if (key !== undefined) violate(`although it holds the lost write ${key}`);
  }

  unspooled(host: string, clusterId: string, revisions: readonly number[]): void {
    this.#lastCopies.unspooled(host, clusterId, revisions);
  }

  /** Called when an operator starts a scheduler with `--bootstrap=restore`, and without a record. */
  restoreRequested(): void {
    this.#record = null;
    this.#request = { source: 'archive', revision: null, mayDropAuthentication: false };
  }

  fullWritten(): void {
    this.#hasArchiveChanged = true;
  }

  /** Called when the cluster record is lost or rolled back. Only the record remembers the last automatic recovery. */
  recordGone(): void {
    this.#automaticAtMs = [];
  }

  /** Must be called after every simulation step, with the stored record. */
  async step(record: ClusterRecord | null): Promise<void> {
    await this.#lastCopies.step();
    if (record === null) return;
    if (record !== this.#record) await this.#recordStored(record);
    this.#record = record;
    if (this.#current === null || this.#oldClusters.size === 0) return;
    const { clusterId } = this.#current;
    const state = this.#options.stateOf(clusterId);
    const isArchived = this.#hasArchiveChanged && (await this.#options.archivedRevision(clusterId)) !== 0;
    this.#hasArchiveChanged = false;
    for (const old of this.#oldClusters.values()) {
      old.isSuccessorWhole ||= state !== undefined && votersOf(state).length >= record.size;
      old.isSuccessorArchived ||= isArchived;
    }
  }

  async #recordStored(record: ClusterRecord): Promise<void> {
    const { clusterId, source } = record.epoch;
    const previous = this.#current;
    this.founding.recordStored(record);
    this.#withdrawals.recordStored(record);
    if (record.outage?.id !== this.#record?.outage?.id) this.#outageAtMs = this.#options.clock.monotonicMs();
    // An approval ends with its outage.
    if (this.#record?.outage != null && record.outage === null && clusterId === previous?.clusterId)
      this.#request = null;
    if (clusterId === null || clusterId === previous?.clusterId || this.isOld(clusterId)) return;
    const after = source.kind === 'restored' ? this.founding.founded(clusterId) : null;
    this.#current = { clusterId, firstData: after };
    if (after === null) return;
    this.#options.onRestored(clusterId, after);
    this.#lastCopies.restored(clusterId, after);
    if (previous === null) return;
    const before = this.#options.stateOf(previous.clusterId)?.store ?? previous.firstData;
    const report = record.recoveries.at(-1);
    if (before === null || report?.result?.clusterId !== clusterId) {
      this.#options.onViolation(`S7 violated: cluster ${clusterId} is stored without a report`);
      return;
    }
    // A request that was refused or never arrived excuses nothing.
    if (report.by === null) this.#request = null;
    await this.#replace(previous.clusterId, { before, after }, report.members, report.result);
  }

  async #replace(
    oldId: string,
    { before, after }: Pick<EpochFacts, 'before' | 'after'>,
    members: RecoveryReport['members'],
    { loss, servedUntilMs }: NonNullable<RecoveryReport['result']>,
  ): Promise<void> {
    const { clock, etcd, stateOf, responds } = this.#options;
    const nowMs = clock.monotonicMs();
    const running = [...etcd().running].filter(({ data }) => data.clusterId === oldId);
    const voters = running.filter(
      ({ data }) => stateOf(oldId)?.members.get(data.memberId)?.isLearner === false,
    );
    const disks = (this.#record?.seats ?? [])
      .filter(
        ({ id, host }) => responds(host) && members.some(({ seat, log }) => seat === id && log?.last != null),
      )
      .flatMap(({ host }) => etcd().dataUnder(host, WORK_DIRECTORY))
      .filter(({ clusterId }) => clusterId === oldId);
    const archivedRevision = await this.#options.archivedRevision(oldId);
    const hasClockJumped = Math.abs(clock.wallMs() - nowMs - this.#wallOffsetMs) > 1;
    // The brake allows a second try if the first automatic epoch never served a client.
    const hasServed = this.#writes.some(({ atMs }) => atMs > (this.#automaticAtMs.at(-1) ?? 0));
    const facts: EpochFacts = {
      before: { ...before, authentication: this.hasAuthentication },
      after,
      writes: this.#writes,
      runningHosts: voters.map(({ host }) => host),
      vouchedHosts: this.vouchedHosts,
      disks: disks
        .filter(({ databaseDamage }) => databaseDamage !== 'torn-and-purged')
        .map((data) => storeAt(data, data.log.length)),
      archivedRevision: archivedRevision ?? 0,
      reachableRevision: await this.#options.reachableRevision(oldId),
      request: this.#request,
      spec: this.#options.spec(),
      isPaused: this.#record?.plans.paused.some(({ plan }) => plan === 'recovery') === true,
      sinceAutomaticEpochMs:
        nowMs - (this.#automaticAtMs.at(hasServed ? -1 : -2) ?? Number.NEGATIVE_INFINITY),
      loss,
      servedUntilMs: hasClockJumped ? null : servedUntilMs - this.#wallOffsetMs,
    };
    for (const violation of epochViolations(facts)) this.#options.onViolation(violation);
    const lost = lostWrites(facts);
    for (const { key, revision } of this.#request?.revision == null ? [] : lost)
      if (revision <= facts.archivedRevision) this.#lastCopies.undone(key);
    this.#oldClusters.set(oldId, {
      sources: new Set(disks.map(({ memberId }) => memberId)),
      // The writes that a restore undoes are not lost if the archive has them.
      lost: lost.filter(({ revision }) => revision > facts.archivedRevision).map(({ key }) => key),
      falselyVouched: new Set(
        running.filter(({ host }) => this.vouchedHosts.has(host)).map(({ data }) => data.memberId),
      ),
      isSuccessorWhole: false,
      // A cluster with authentication cannot be archived.
      isSuccessorArchived: archivedRevision === null || after.authentication,
    });
    this.#writes = this.#writes.filter((write) => !lost.includes(write));
    if (this.#request === null) this.#automaticAtMs.push(nowMs);
    this.#request = null;
    this.hasAuthentication = after.authentication;
  }
}
