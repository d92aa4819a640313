import { isNameTaskId, slotOfTask } from '../protocol/identifiers.ts';
import { supervisorUrlOf } from '../protocol/launch.ts';
import { pinOf } from '../protocol/members-port.ts';
import type { ClusterRecord } from '../protocol/record/cluster-record.ts';
import { isRoutine } from '../reconcile/commands/certificate-commands.ts';
import { decide } from '../reconcile/decide.ts';
import { unknownMemberTasks } from '../reconcile/members/unknown-tasks.ts';
import type { Observation, Spec } from '../reconcile/observation.ts';
import type { FirstStartCheck } from './adoption/first-start-check.ts';
import type { LateSeatSearch } from './adoption/late-seats.ts';
import type { AfterPass, StoredPass } from './after-pass.ts';
import type { Archiving } from './archiving/archiving.ts';
import type { CommandQueue, TakenCommands } from './command-queue.ts';
import { createDecisionGuard } from './decision-guard.ts';
import type { DrillKeeper } from './drills/drill-keeper.ts';
import type { DataComparison } from './members/data-comparison.ts';
import type { MemberScans } from './members/member-scans.ts';
import type { OrderSender } from './members/order-sender.ts';
import type { StatusWatch, WatchTarget } from './members/status-watch.ts';
import type { MesosDriver } from './mesos/driver.ts';
import { createObserver, type Observed, type ObserverParts } from './observe.ts';
import type { Match } from './placement/match-offers.ts';
import { OfferMatcher, type OfferMatcherOptions } from './placement/offer-matcher.ts';
import { keptOffers, wantedKeys } from './placement/wanted-offers.ts';
import type { Kept, RecordKeeper } from './record-keeper.ts';
import type { RecoveryWork } from './recovery/recovery-work.ts';
import type { ReportKeeper } from './recovery/report-keeper.ts';
import type { AuthorityKeeper } from './tls/authority-keeper.ts';
import type { TlsArchiver } from './tls/tls-archiver.ts';
import type { Monitor } from './view/monitor.ts';

export interface PassParts extends ObserverParts, OfferMatcherOptions {
  readonly keeper: RecordKeeper;
  readonly commands: CommandQueue;
  readonly mesos: MesosDriver;
  readonly watch: StatusWatch;
  readonly orders: OrderSender;
  readonly scans: MemberScans;
  readonly comparison: DataComparison;
  readonly archiving: Archiving;
  readonly recoveryWork: RecoveryWork;
  readonly reports: ReportKeeper;
  readonly drills: DrillKeeper;
  readonly firstStartCheck: FirstStartCheck;
  readonly lateSeats: LateSeatSearch;
  readonly authorityKeeper: AuthorityKeeper;
  readonly tlsArchiver: TlsArchiver;
  readonly deliveries: AfterPass;
  readonly passwordDelivery: AfterPass;
  readonly monitor: Monitor;
  readonly audit: (entry: object) => Promise<void>;
}

/**
 * After subscribing, wait at least this long before tearing down the framework, so that the first offers can arrive.
 */
const FIRST_OFFERS_MS = 3_000;

/**
 * Each pass observes, decides, matches offers, stores the cluster record, and only then acts. Because the record is
 * stored first, the next scheduler can finish any work that a crash interrupts.
 * @returns a function that runs one pass and resolves with the milliseconds until the next pass is due. If the record
 * cannot be stored, the function takes no action and rejects with a `StateStoreError`.
 */
export function createPass(parts: PassParts): (spec: Spec, signal: AbortSignal) => Promise<number> {
  const { clock, commands, mesos, firstStartCheck, monitor } = parts;
  const observer = createObserver(parts);
  const matcher = new OfferMatcher(parts);
  const guard = createDecisionGuard(parts);
  const following = partsAfterPass(parts);
  const bornMs = clock.monotonicMs();
  let unknownTaskSeenMs = Number.NEGATIVE_INFINITY;

  const settleOffers = ({ seen, offers }: Observed, match: Match): number => {
    const nowMs = clock.monotonicMs();
    if (unknownMemberTasks({ record: match.record, seen }).length > 0) unknownTaskSeenMs = nowMs;

    const { isConfirmed } = firstStartCheck;
    const kept = isConfirmed
      ? [...keptOffers(seen, match.record, offers), ...match.awaitHistory]
      : match.unused;
    return mesos.settleOffers({
      wanted: wantedKeys(match, seen, {
        isConfirmed,
        ageMs: nowMs - bornMs,
        sinceUnknownTaskMs: nowMs - unknownTaskSeenMs,
      }),
      unused: match.unused,
      kept: new Set(kept),
    });
  };

  return async (spec, signal) => {
    monitor.onPassStart();
    const observed = observer.observe(matcher.refusals);
    const { seen, view } = observed;

    const taken = commands.take(observed.record, { spec, seen });
    const decision = decide(spec, taken.record, seen);

    // On its first start, the scheduler launches tasks only after confirming that the cluster name is not in use.
    const checkMs = firstStartCheck.check({ ...observed, record: taken.record, signal });
    const wants = view.subscribed && firstStartCheck.isConfirmed ? decision.wants : [];
    const match = matcher.match({ ...observed, wants, record: decision.record }, signal);
    const { record } = match;

    const proposal = { before: taken.record, seen, decision, after: record };
    if (await guard.refuses(proposal, taken, signal)) return 0;

    const kept = await store(parts, record, taken);
    observer.stored(observed, record);

    act(parts, match, observed);
    const wakesMs = [decision.wakeMs, checkMs];
    const pass: StoredPass = { record, seen, decision, signal, wakeIn: (ms) => void wakesMs.push(ms) };
    for (const part of following) part.afterPass(pass);
    const waitMs = Math.min(
      ...wakesMs,
      settleOffers(observed, match),
      mesos.answerInverseOffers(record, seen),
      mesos.reconcileTasks(record),
      matcher.followQuotas(match, signal),
    );

    const problems = parts.orders.problems();
    const tookMs = clock.monotonicMs() - seen.monotonicMs;
    monitor.onPass({ ...observed, decision, match, ...matcher.known, problems, tookMs });
    const isTimeToEnd = decision.givenUp && seen.monotonicMs - mesos.view.subscribedAtMs >= FIRST_OFFERS_MS;
    if (isTimeToEnd) await mesos.tearDown();
    return kept === 'saved' ? 0 : waitMs;
  };
}

/** Stores the cluster record, then responds to the operator commands that this pass has processed. */
async function store(
  { keeper, audit }: PassParts,
  record: ClusterRecord,
  taken: TakenCommands,
): Promise<Kept> {
  const kept = await keeper.keep(record).catch((error: unknown) => {
    taken.lost();
    throw error;
  });
  taken.stored();
  // The audit log is short, and the renewals of proxies would push everything else out of it.
  for (const command of taken.commands) if (!isRoutine(command)) void audit(command);
  return kept;
}

/** Everything that follows a pass. The order matters only where a comment says why. */
function partsAfterPass(parts: PassParts): readonly AfterPass[] {
  return [
    // A supervisor gets one order at a time, and the first one wins. etcd must start with its password in place, and
    // no certificate may hold up a repair.
    parts.passwordDelivery,
    { afterPass: (pass) => carryOut(parts, pass) },
    parts.deliveries,
    // The comparison asks the scans how large the databases are in this pass.
    parts.scans,
    parts.comparison,
    // It comes before all that open a place, because a place is checked against the last record that it has got.
    parts.archiving,
    parts.recoveryWork,
    parts.reports,
    parts.drills,
    parts.authorityKeeper,
    parts.tlsArchiver,
    parts.lateSeats,
  ];
}

/** Acknowledges and launches. The cluster record must already be stored. */
function act({ mesos, watch, monitor }: PassParts, match: Match, { seen, view }: Observed): void {
  watch.follow(watchTargetsOf(match.record, seen));
  mesos.acknowledge(view.acks);
  for (const { call, launched } of match.accepts) {
    monitor.onLaunch(launched);
    mesos.accept(call);
  }
}

function carryOut({ mesos, orders, monitor }: PassParts, { record, decision }: StoredPass): void {
  for (const action of decision.actions) {
    if (action.kind === 'order') orders.send(action, record);
    else if (mesos.kill(action)) {
      const text = isNameTaskId(action.task)
        ? 'its client DNS name is being removed'
        : 'its task is being stopped';
      monitor.report({ slot: slotOfTask(action.task), text, reason: action.reason });
    }
  }
}

/** Returns the supervisors to poll. A supervisor is polled for as long as its task might be running. */
function watchTargetsOf({ seats, oldDisks }: ClusterRecord, { mesos }: Observation): readonly WatchTarget[] {
  // The host of an old disk may never return. Poll the supervisor there only while Mesos reports the task as alive.
  const returned = oldDisks
    .filter(({ seat }) => mesos.tasks.get(seat.task)?.kind === 'alive')
    .map(({ seat }) => seat);
  return [...seats, ...returned]
    .filter(({ taskEnd }) => taskEnd === null || taskEnd.standing === 'asserted')
    .map((seat) => ({ seat: seat.id, task: seat.task, url: supervisorUrlOf(seat), pin: pinOf(seat) }));
}
