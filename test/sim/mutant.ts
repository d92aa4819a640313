import type { MesosView } from '../../src/framework/mesos/mesos-view.ts';
import type { SchedulerSnapshot } from '../../src/framework/view/snapshot.ts';
import type { Move } from '../../src/protocol/record/move.ts';
import type { Intent } from '../../src/protocol/record/open-changes.ts';
import type { Stop } from '../../src/protocol/record/recovery.ts';
import type { Verdict } from '../../src/reconcile/members/comparison.ts';
import type { Membership } from '../../src/reconcile/members/membership.ts';
import type { Draft, DraftSeat, Pass } from '../../src/reconcile/pass.ts';
import type { MemberFate } from '../../src/reconcile/recovery/fates.ts';
import type { DisasterName, ScenarioName } from './scenario-names.ts';

/** A bug that can be planted in src. */
export interface Mutant {
  readonly name: string;
  /** A description of the faulty behavior. */
  readonly about: string;
  /** The functions to replace, by module and name. */
  readonly replace: { readonly [Path in keyof Modules]?: Replacements<Modules[Path]> };
  /** The scenario that exposes the bug. Default: `faults`. */
  readonly scenario?: ScenarioName;
  /** For `disasters`. Which one a seed picks changes whenever a disaster is added. */
  readonly disaster?: DisasterName;
  /** The fault that exposes the bug. Without it, finding a new seed for a rare bug takes hundreds of runs. */
  readonly fault?: string;
}

/** Each entry takes the original function and returns its replacement. */
type Replacements<Module> = {
  readonly [Name in keyof Module]?: (original: Module[Name]) => Module[Name];
};

/**
 * The modules in which bugs are planted, keyed by path from the project root. Non-exported functions are declared here
 * with just the parameters that the bugs use. This type is exported so that an editor's rename refactoring also updates
 * the function names in the planted bugs.
 */
export interface Modules {
  'src/assessment/outage-status.ts': typeof import('../../src/assessment/outage-status.ts');
  'src/backup/archiver/archiver.ts': typeof import('../../src/backup/archiver/archiver.ts');
  'src/backup/copy/backfill.ts': typeof import('../../src/backup/copy/backfill.ts');
  'src/archiving/catalogue-versions.ts': { isSame(): boolean };
  'src/backup/catalogue/losses.ts': typeof import('../../src/backup/catalogue/losses.ts');
  'src/backup/catalogue/pruned.ts': typeof import('../../src/backup/catalogue/pruned.ts');
  'src/backup/follow/checked-client.ts': typeof import('../../src/backup/follow/checked-client.ts');
  'src/backup/follow/end-pins.ts': typeof import('../../src/backup/follow/end-pins.ts');
  'src/backup/follow/history-check.ts': typeof import('../../src/backup/follow/history-check.ts') & {
    compareEvent(): Promise<string>;
  };
  'src/backup/log/archive.ts': typeof import('../../src/backup/log/archive.ts');
  'src/backup/recovery/build.ts': typeof import('../../src/backup/recovery/build.ts');
  'src/backup/archiver/spool-overlay.ts': typeof import('../../src/backup/archiver/spool-overlay.ts');
  'src/backup/recovery/disk-source.ts': {
    replaceDatabase(error: unknown): Promise<never>;
    withLog(extent: unknown, history: object, ports: unknown): Promise<unknown>;
  };
  'src/backup/recovery/overlap.ts': { shareOf(): Promise<string> };
  'src/etcd/log-line.ts': typeof import('../../src/etcd/log-line.ts');
  'src/framework/adoption/archived-epoch.ts': typeof import('../../src/framework/adoption/archived-epoch.ts');
  'src/framework/adoption/first-start.ts': typeof import('../../src/framework/adoption/first-start.ts');
  'src/framework/adoption/late-seats.ts': typeof import('../../src/framework/adoption/late-seats.ts');
  'src/archiving/living-writer.ts': { tracesIn(): Promise<object> };
  'src/framework/adoption/seats-found-in-offers.ts': typeof import('../../src/framework/adoption/seats-found-in-offers.ts');
  'src/framework/api/api-trust.ts': typeof import('../../src/framework/api/api-trust.ts');
  'src/framework/archiving/archive-opening.ts': typeof import('../../src/framework/archiving/archive-opening.ts');
  'src/follower/claim.ts': {
    addEmptySegments(options: unknown, count: number, signal: AbortSignal): Promise<bigint>;
  };
  'src/follower/follower-host.ts': { withCheckedFulls(context: unknown, opened: object): object };
  'src/backup/archiver/spool-files.ts': typeof import('../../src/backup/archiver/spool-files.ts');
  'src/backup/archiver/spooler.ts': {
    chooseStart(options: { readonly revision: bigint }, files: unknown, bookmark: object | null): unknown;
  };
  'src/follower/unlocked-copy.ts': { assertContinued(): Promise<void>; findRival(): Promise<string | null> };
  'src/archiving/stale-spool.ts': typeof import('../../src/archiving/stale-spool.ts');
  'src/follower/standby-check.ts': { findRefusal(): Error | null };
  'src/framework/mesos/maintenance-window.ts': typeof import('../../src/framework/mesos/maintenance-window.ts');
  'src/framework/mesos/mesos-view.ts': { withoutReturned(view: MesosView): MesosView['answered'] };
  'src/framework/mesos/offer-interest.ts': typeof import('../../src/framework/mesos/offer-interest.ts');
  'src/framework/mesos/task-states.ts': typeof import('../../src/framework/mesos/task-states.ts');
  'src/framework/observe.ts': typeof import('../../src/framework/observe.ts');
  'src/framework/placement/maintenance-rule.ts': typeof import('../../src/framework/placement/maintenance-rule.ts');
  'src/framework/record-keeper.ts': typeof import('../../src/framework/record-keeper.ts');
  'src/framework/take-over.ts': typeof import('../../src/framework/take-over.ts');
  'src/archiving/kept-spool.ts': { appendStretches(): Promise<void> };
  'src/archiving/takeover.ts': typeof import('../../src/archiving/takeover.ts');
  'src/framework/view/warnings.ts': { stallWarnings(snapshot: SchedulerSnapshot): readonly unknown[] };
  'src/member/cluster-orders.ts': { promote(): Promise<void> };
  'src/member/member-decisions.ts': typeof import('../../src/member/member-decisions.ts');
  'src/member/order-check.ts': typeof import('../../src/member/order-check.ts');
  'src/member/recovery/data-file.ts': typeof import('../../src/member/recovery/data-file.ts');
  'src/member/restart-policy.ts': typeof import('../../src/member/restart-policy.ts');
  'src/member/supervisor.ts': typeof import('../../src/member/supervisor.ts');
  'src/protocol/orders.ts': typeof import('../../src/protocol/orders.ts');
  'src/protocol/record/stored-record.ts': typeof import('../../src/protocol/record/stored-record.ts');
  'src/protocol/recovery/download.ts': typeof import('../../src/protocol/recovery/download.ts');
  'src/reconcile/clocks.ts': typeof import('../../src/reconcile/clocks.ts');
  'src/reconcile/cluster/disruption.ts': typeof import('../../src/reconcile/cluster/disruption.ts');
  'src/reconcile/cluster/formation.ts': typeof import('../../src/reconcile/cluster/formation.ts');
  'src/reconcile/cluster/next-intent.ts': {
    promotionOfLearner(): undefined;
    removalOfUnknownMember(): undefined;
    successorOf(pass: Pass, membership: Membership, slot: string): DraftSeat | undefined;
  };
  'src/reconcile/cluster/current-intent.ts': typeof import('../../src/reconcile/cluster/current-intent.ts') & {
    isDone(pass: Pass, membership: Membership, intent: Draft<Intent>): boolean;
  };
  'src/reconcile/recovery/outvoted-volumes.ts': typeof import('../../src/reconcile/recovery/outvoted-volumes.ts');
  'src/reconcile/seats/release.ts': typeof import('../../src/reconcile/seats/release.ts');
  'src/reconcile/cluster/repair.ts': typeof import('../../src/reconcile/cluster/repair.ts') & {
    retireReplaced(pass: Pass, membership: Membership): void;
  };
  'src/reconcile/seats/running-members.ts': typeof import('../../src/reconcile/seats/running-members.ts');
  'src/reconcile/cluster/scaling.ts': { applySizeOption(pass: Pass, membership: Membership | null): void };
  'src/reconcile/cluster/slot-choice.ts': typeof import('../../src/reconcile/cluster/slot-choice.ts') & {
    conditionOf(pass: Pass, membership: Membership, seat: DraftSeat, memberId: string): string;
    countEqualPairs(): number;
  };
  'src/reconcile/cluster/adopted-slots.ts': { sizeFor(pass: Pass, members: number): number };
  'src/reconcile/commands/tls-commands.ts': typeof import('../../src/reconcile/commands/tls-commands.ts');
  'src/reconcile/decision-checks.ts': typeof import('../../src/reconcile/decision-checks.ts');
  'src/reconcile/destruction.ts': {
    holdsEvidence(seat: DraftSeat): boolean;
    objectionToOldData(facts: Pass, listed: unknown, seat: DraftSeat): unknown;
  };
  'src/reconcile/losses.ts': typeof import('../../src/reconcile/losses.ts');
  'src/reconcile/seats/evidence.ts': {
    recordTaskState(pass: Pass, membership: Membership | null, seat: DraftSeat): void;
    mayBeAbandoned(pass: Pass): boolean;
  };
  'src/reconcile/members/empty-learner.ts': typeof import('../../src/reconcile/members/empty-learner.ts');
  'src/reconcile/members/find-loss.ts': {
    dataLoss(pass: Pass, seat: DraftSeat): DraftSeat['lost'];
    lossByTimeout(pass: Pass, seat: DraftSeat): DraftSeat['lost'];
  };
  'src/reconcile/members/membership.ts': typeof import('../../src/reconcile/members/membership.ts');
  'src/reconcile/members/silence.ts': { isSilentTooLong(): boolean; quorumMsOf(): number };
  'src/reconcile/recovery/waiting.ts': typeof import('../../src/reconcile/recovery/waiting.ts');
  'src/reconcile/members/name-tasks.ts': { stopNameTask(): void };
  'src/reconcile/members/unknown-tasks.ts': typeof import('../../src/reconcile/members/unknown-tasks.ts');
  'src/reconcile/pass.ts': typeof import('../../src/reconcile/pass.ts');
  'src/reconcile/quorum.ts': typeof import('../../src/reconcile/quorum.ts');
  'src/reconcile/places/best-place.ts': typeof import('../../src/reconcile/places/best-place.ts');
  'src/reconcile/places/last-copies.ts': typeof import('../../src/reconcile/places/last-copies.ts');
  'src/reconcile/places/without-record.ts': typeof import('../../src/reconcile/places/without-record.ts');
  'src/reconcile/recovery/fates.ts': {
    hasEnded(pass: Pass, seat: DraftSeat): boolean;
    voucherOf(pass: Pass, seat: DraftSeat): string | null;
  };
  'src/reconcile/recovery/dead-agents.ts': typeof import('../../src/reconcile/recovery/dead-agents.ts');
  'src/reconcile/recovery/witness.ts': { leaderlessMsOf(pass: Pass, fates: unknown): number | null };
  'src/reconcile/recovery/finish.ts': typeof import('../../src/reconcile/recovery/finish.ts');
  'src/reconcile/recovery/late-disks.ts': { lastQuorumAtMs(): null };
  'src/reconcile/recovery/lost-quorum.ts': typeof import('../../src/reconcile/recovery/lost-quorum.ts');
  'src/reconcile/recovery/move-in.ts': { awaitStart(pass: Pass, move: Move): 'halt' | 'continue' };
  'src/reconcile/recovery/move-steps.ts': { differenceOf(): null };
  'src/reconcile/recovery/old-etcd.ts': { alarmsToLift(pass: Pass, move: Move): readonly string[] };
  'src/reconcile/recovery/old-votes.ts': typeof import('../../src/reconcile/recovery/old-votes.ts');
  'src/reconcile/recovery/rehearsal.ts': { awaitMembers(): object | null; awaitProxies(): object | null };
  'src/member/recovery/job-work.ts': typeof import('../../src/member/recovery/job-work.ts');
  'src/reconcile/recovery/new-data.ts': { isRaisedEnough(): boolean };
  'src/reconcile/recovery/outage.ts': typeof import('../../src/reconcile/recovery/outage.ts');
  'src/reconcile/recovery/policy.ts': { brakeOf(): null };
  'src/reconcile/recovery/recover.ts': typeof import('../../src/reconcile/recovery/recover.ts');
  'src/reconcile/recovery/situation.ts': { dropsAuthentication(): boolean };
  'src/reconcile/recovery/sources.ts': typeof import('../../src/reconcile/recovery/sources.ts');
  'src/reconcile/recovery/stops.ts': typeof import('../../src/reconcile/recovery/stops.ts') & {
    noteLogEnd(pass: Pass, stopped: Record<string, Stop>, member: MemberFate, stop: Stop): Stop;
  };
  'src/reconcile/cluster/voters.ts': typeof import('../../src/reconcile/cluster/voters.ts');
  'src/reconcile/recovery/write-loss.ts': typeof import('../../src/reconcile/recovery/write-loss.ts');
  'src/reconcile/space/compaction.ts': typeof import('../../src/reconcile/space/compaction.ts');
  'src/reconcile/space/corruption.ts': {
    condemn(pass: Pass, membership: Membership, verdict: Verdict): void;
  };
  'src/reconcile/space/refused-members.ts': { isWanted(): boolean; stopEtcd(): void };
  'src/reconcile/members/suspects.ts': { sourcesOf(): null };
  'src/protocol/options/disk-and-memory.ts': typeof import('../../src/protocol/options/disk-and-memory.ts');
  'src/reconcile/cluster/waiting-moves.ts': typeof import('../../src/reconcile/cluster/waiting-moves.ts');
  'src/reconcile/updates/quotas.ts': typeof import('../../src/reconcile/updates/quotas.ts');
  'src/reconcile/updates/update-steps.ts': typeof import('../../src/reconcile/updates/update-steps.ts');
  'src/reconcile/updates/cures.ts': { holdersOf(): readonly DraftSeat[] };
  'src/framework/members/comparison-round.ts': typeof import('../../src/framework/members/comparison-round.ts');
  'src/reconcile/space/space.ts': {
    disarmAlarms(pass: Pass, membership: Membership, relief: unknown, fills: readonly unknown[]): void;
    windowOf(pass: Pass, membership: Membership): bigint;
  };
  'src/reconcile/tls/authorities.ts': { doAllTrust(): boolean };
  'src/reconcile/tls/certificates.ts': typeof import('../../src/reconcile/tls/certificates.ts');
  'src/reconcile/tls/setups.ts': typeof import('../../src/reconcile/tls/setups.ts');
  'src/reconcile/tls/wanted-state.ts': typeof import('../../src/reconcile/tls/wanted-state.ts');
  'src/reconcile/versions/upgrade-backup.ts': typeof import('../../src/reconcile/versions/upgrade-backup.ts');
  /** The model of the proxy's check of a certificate. */
  'test/sim/sim-proxy.ts': { localProblemOf(): string };
  /** The model of the name task's shell command. */
  'test/sim/sim-name.ts': typeof import('./sim-name.ts');
}
