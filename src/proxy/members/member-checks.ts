import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { MemberAddress } from './address.ts';
import type { MemberReport } from './member-report.ts';
import type { MemberTable } from './member-table.ts';
import { type KnownMember, type MemberState, stateOf } from './routing.ts';

export interface MemberChecksOptions {
  readonly clock: Clock;
  readonly log: Logger;
  readonly table: MemberTable;
  readonly ask: (address: MemberAddress, signal: AbortSignal) => Promise<MemberReport>;
}

/**
 * The proxy uses no long polls, because a supervisor allows only a few and the scheduler needs them. Supervisors poll
 * etcd at this same interval.
 */
const CHECK_EVERY_MS = 500;
const CHECK_MS_MAX = 2_000;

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
    }
  };
}

async function poll(
  member: KnownMember,
  { clock, log, table, ask }: MemberChecksOptions,
  signal: AbortSignal,
): Promise<void> {
  let logged: MemberState = 'unchecked';
  while (!signal.aborted && table.routing().members.includes(member)) {
    const askedAtMs = clock.monotonicMs();
    const check = await withDeadline(clock, CHECK_MS_MAX, signal, (within) =>
      ask(member.address, within),
    ).then(
      (report) => ({ report }),
      (error: unknown) => ({ problem: describeError(error) }),
    );
    if (signal.aborted) return;
    table.noteCheck(member, check, askedAtMs);
    const state = stateOf(member, table.routing());
    const { slot, client } = member.address;
    if (state !== logged)
      log.info('member state', { slot, client, state, ...('problem' in check ? check : {}) });
    logged = state;
    await clock.sleep(CHECK_EVERY_MS, signal);
  }
}
