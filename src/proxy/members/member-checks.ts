import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { MembersError, type StatusWait } from '../../protocol/members-port.ts';
import type { MemberAddress } from './address.ts';
import { knowsLeader, type MemberReport } from './member-report.ts';
import type { MemberTable } from './member-table.ts';
import { type KnownMember, LEADERLESS_MS_MAX, latestReport, type MemberState, stateOf } from './routing.ts';

export interface MemberChecksOptions {
  /** The running clock. */
  readonly clock: Clock;
  readonly log: Logger;
  readonly table: MemberTable;
  /** Tells this proxy from others. */
  readonly id: string;
  readonly ask: (
    address: MemberAddress,
    wait: StatusWait | null,
    signal: AbortSignal,
  ) => Promise<MemberReport>;
  readonly isHealthy: (address: MemberAddress, signal: AbortSignal) => Promise<boolean>;
  /** Resolves once the requests in flight are answered, or after a short time. */
  readonly awaitAnswers: () => Promise<void>;
  readonly isMovingFrom: (member: KnownMember) => boolean;
}

/** The length of a long poll, or else the pause between two checks. Supervisors poll etcd at this same interval. */
const CHECK_EVERY_MS = 500;
/** The pause for a member that allows no long poll, and has just lost its quorum. */
const UNSETTLED_EVERY_MS = 100;
const CHECK_MS_MAX = 2_000;
/** A supervisor that runs has newer facts than this. etcd then has as long again to answer for itself. */
const OVERDUE_MS = LEADERLESS_MS_MAX / 2;

/**
 * Returns a function that starts polling each new member in the table. Polling stops when the member leaves the table
 * or `signal` aborts.
 */
export function createMemberChecks(options: MemberChecksOptions, signal: AbortSignal): () => void {
  const polled = new WeakSet<KnownMember>();
  return () => {
    for (const member of options.table.routing().members) {
      if (polled.has(member)) continue;
      polled.add(member);
      void poll(member, options, signal);
      void askBeforeEviction(member, options, signal);
    }
  };
}

async function poll(member: KnownMember, options: MemberChecksOptions, signal: AbortSignal): Promise<void> {
  const { clock, log, table, id, ask, awaitAnswers, isMovingFrom } = options;
  let logged: MemberState = 'unchecked';
  while (!signal.aborted && table.routing().members.includes(member)) {
    const after = latestReport(member)?.sequence ?? null;
    const wait =
      after === null ? null : { after, waitMs: CHECK_EVERY_MS, proxy: id, isMoving: isMovingFrom(member) };
    const waitMs = wait?.waitMs ?? 0;
    const [dueAtMs, realDueAtMs] = [clock.monotonicMs() + waitMs, table.routing().realNowMs + waitMs];
    const check = await withDeadline(clock, CHECK_MS_MAX + waitMs, signal, (within) =>
      ask(member.address, wait, within),
    ).then(
      (report) => ({ report }),
      (error: unknown) => ({
        problem: describeError(error),
        isDisconnected: error instanceof MembersError && error.code === 'unreachable',
      }),
    );
    if (signal.aborted) return;
    const { nowMs, realNowMs } = table.routing();
    table.noteCheck(member, check, Math.min(dueAtMs, nowMs), Math.min(realDueAtMs, realNowMs));
    const state = stateOf(member, table.routing());
    const { slot, client } = member.address;
    if (state !== logged)
      log.info('member state', {
        slot,
        client,
        state,
        ...('problem' in check && { problem: check.problem }),
      });
    logged = state;
    // The next request tells the supervisor that it may go ahead.
    if (latestReport(member)?.handover != null) await awaitAnswers();
    await clock.sleep(pauseMsOf(member, after, dueAtMs, clock.monotonicMs()), signal);
  }
}

/** A silent supervisor says nothing about its etcd, so the clients stay for as long as etcd itself answers (rule E8). */
async function askBeforeEviction(
  member: KnownMember,
  { clock, table, isHealthy }: MemberChecksOptions,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted && table.routing().members.includes(member)) {
    const [report, askedAtMs] = [latestReport(member), clock.monotonicMs()];
    const leftMs = member.servedAtMs + OVERDUE_MS - askedAtMs;
    if (leftMs <= 0 && member.connections > 0 && (report === null || knowsLeader(report))) {
      const answer = withDeadline(clock, OVERDUE_MS, signal, (within) => isHealthy(member.address, within));
      if (await answer.catch(() => false)) member.servedAtMs = Math.max(member.servedAtMs, askedAtMs);
    }
    await clock.sleep(leftMs > 0 ? Math.ceil(leftMs) : CHECK_EVERY_MS, signal);
  }
}

function pauseMsOf(member: KnownMember, after: number | null, dueAtMs: number, nowMs: number): number {
  const { sequence = null, health } = latestReport(member) ?? {};
  // A supervisor with too many long polls responds at once, with an unchanged status.
  if (sequence !== null) return sequence === after ? Math.max(0, dueAtMs - nowMs) : 0;
  const isUnsettled = health !== 'quorum' && nowMs - member.servedAtMs < LEADERLESS_MS_MAX;
  return isUnsettled ? UNSETTLED_EVERY_MS : CHECK_EVERY_MS;
}
