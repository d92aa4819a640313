import type { MemberStatus } from '../../protocol/member-status.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { type Facts, freshStatus } from '../pass.ts';

/*
 * A member whose files have vanished is not healthy (rule E11). But its process may hold the only copy of the data, so it
 * keeps its vote and its clients until its successor is ready, and nothing stops it.
 */

/** Returns why the member's running etcd could not start again, or `null`. */
export function whyUnrestartable(status: MemberStatus | null | undefined): string | null {
  if (status?.phase !== 'running' || status.lostFiles === undefined) return null;
  return `etcd runs, but could not start again, because ${status.lostFiles}`;
}

export function runsWithoutFiles(facts: Facts, seat: Seat): boolean {
  return whyUnrestartable(freshStatus(facts, seat)) !== null;
}
