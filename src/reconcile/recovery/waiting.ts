import type { Recovery } from '../../protocol/record/recovery.ts';
import { hasRejectedData } from '../members/rejected-data.ts';
import type { Pass } from '../pass.ts';
import type { MemberFate } from './fates.ts';

/* Decides whether waiting can still gain something, so that a recovery starts neither late nor too early (rule E10). */

/** Long enough for several starts to fail in the same way. */
const REJECTING_MS = 60_000;

export function keepsRejectingData(member: MemberFate): boolean {
  return rejectsData(member) && member.seat.absentMs >= REJECTING_MS;
}

export function rejectsData({ status, hasDisk }: MemberFate): boolean {
  return status !== null && hasDisk && hasRejectedData(status);
}

/** Returns a member whose disk is missing, although nothing but a timeout speaks against its return. */
export function findReturnableDisk({ seen }: Pass, fates: readonly MemberFate[]): MemberFate | undefined {
  return fates.find(({ seat, fate, isPresumed }) =>
    isPresumed === true ? seen.recovery.power.get(seat.id)?.answer !== 'off' : fate === 'ended',
  );
}

/** Returns what a recovery may lose without approval. That is nothing as long as a missing disk may return. */
export function allowedLossMs(pass: Pass, fates: readonly MemberFate[]): number {
  return findReturnableDisk(pass, fates) === undefined ? pass.spec.recovery.maxLossMs : 0;
}

/** A recovery that began on the promise of losing nothing gets the usual limit once no disk can return. */
export function allowLossAfterWait(pass: Pass, recovery: Recovery, fates: readonly MemberFate[]): void {
  if (recovery.by === null && recovery.maxLossMs === 0) recovery.maxLossMs = allowedLossMs(pass, fates);
}
