import type { Recovery } from '../../protocol/record/recovery.ts';
import { isFailing } from '../members/failing-launches.ts';
import type { Pass } from '../pass.ts';
import type { MemberFate } from './fates.ts';

/* Decides whether waiting can still gain something, so that a recovery starts neither late nor too early (rule E10). */

/** What etcd and bbolt say when they cannot use what is on the disk. A restart never mends that. */
const REJECTIONS: readonly RegExp[] = [
  /snapshot file doesn't exist/,
  /failed to open database: (invalid database|checksum error|version mismatch|file size too small)/,
  /^panic: (freepages: |page \d+ already freed|invalid (freelist )?page|cannot use none as id|cannot free page 0 or 1)/,
  /^panic: assertion failed: (page |the page ID|can't get freelist page|read: zero-length)/i,
  /^panic: (bolt\.DB\.meta\(\): invalid meta pages|inline bucket non-zero page|.* above high water mark)/,
  // The mapped database is shorter than its first page says.
  /^fatal error: fault/,
  // An entry points outside its page.
  /^panic: runtime error: (slice bounds|index) out of range/,
  // The pages are whole, but what they hold is torn.
  /^(failed to unmarshal |couldn't read members from backend)/,
  /\bwal(pb)?: (crc mismatch|file not found|file sequence numbers|snapshot (not found|mismatch))/,
  /\bwal: (conflicting metadata found|slice bounds out of range)/,
  /\bwal[:\]] max entry size limit exceeded/,
];

/** Long enough for several starts to fail in the same way. */
const REJECTING_MS = 60_000;

export function keepsRejectingData(member: MemberFate): boolean {
  return rejectsData(member) && member.seat.absentMs >= REJECTING_MS;
}

export function rejectsData({ status, hasDisk }: MemberFate): boolean {
  if (status === null || !hasDisk || !isFailing(status)) return false;

  const line = status.etcd?.lastExit?.line ?? '';
  return REJECTIONS.some((rejection) => rejection.test(line));
}

/** Returns a member whose disk is missing, although nothing but a timeout speaks against its return. */
export function findReturnableDisk({ seen }: Pass, fates: readonly MemberFate[]): MemberFate | undefined {
  return fates.find(({ seat, fate, isPresumed }) =>
    isPresumed === true ? seen.recovery.power.get(seat.id)?.answer !== 'off' : fate === 'ended',
  );
}

/** A recovery that began early on the promise of losing nothing gets the usual limit once the usual wait is over. */
export function allowLossAfterWait(pass: Pass, recovery: Recovery, fates: readonly MemberFate[]): void {
  const { spec, record } = pass;
  if (recovery.by !== null || recovery.maxLossMs !== 0) return;
  if ((record.outage?.waitedMs ?? 0) < spec.volumeTimeoutMs) return;

  if (findReturnableDisk(pass, fates) === undefined) recovery.maxLossMs = spec.recovery.maxLossMs;
}
