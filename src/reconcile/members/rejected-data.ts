import type { MemberStatus } from '../../protocol/member-status.ts';
import { isFailing } from './failing-launches.ts';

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

/** Whether etcd has exited because of its data, and has not served since. Stopping it does not change that. */
export function hasRejectedData(status: MemberStatus): boolean {
  if (!isFailing(status) && status.problem === null) return false;

  const line = status.etcd?.lastExit?.line ?? '';
  return REJECTIONS.some((rejection) => rejection.test(line));
}
