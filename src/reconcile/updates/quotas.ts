import { command, type Message, option, optionName, sentences } from '../../base/message.ts';
import { formatBytes } from '../../base/quantities.ts';
import type { PublishedMember } from '../../protocol/api/view.ts';
import { formatSize } from '../../protocol/options/option-kinds.ts';
import { QUOTA_WARNING_RATIO } from '../space/usage.ts';

/* A new quota is judged against the data that the members have today (rule H13). */

const MIB = 1024 ** 2;

export type Database = Pick<PublishedMember, 'quotaBytes' | 'dbSizeBytes' | 'dbSizeInUseBytes'>;

export interface QuotaRefusal {
  readonly problem: string;
  readonly advice: Message;
}

export function isLowered(databases: readonly Pick<Database, 'quotaBytes'>[], quotaBytes: number): boolean {
  return databases.some((database) => (database.quotaBytes ?? 0) > quotaBytes);
}

/**
 * Refuses to lower the quota so far that a database would be nearly full. etcd compares the whole file with the quota,
 * and one member that exceeds it stops the writes of all.
 */
export function objectionToQuota(databases: readonly Database[], quotaBytes: number): QuotaRefusal | null {
  const largest = (name: keyof Database): number => Math.max(0, ...databases.map((one) => one[name] ?? 0));
  const limitBytes = QUOTA_WARNING_RATIO * quotaBytes;
  const fileBytes = largest('dbSizeBytes');
  if (!isLowered(databases, quotaBytes) || fileBytes < limitBytes) return null;

  const fittingBytes = (Math.floor(fileBytes / QUOTA_WARNING_RATIO / MIB) + 1) * MIB;
  const leastBytes = Math.min(fittingBytes, largest('quotaBytes'));
  const shrink = largest('dbSizeInUseBytes') < limitBytes ? 'run' : 'delete keys, compact, and run';
  const problem =
    `a quota of ${formatSize(quotaBytes)} is too small for the database, whose file has ${formatBytes(fileBytes)} ` +
    `and must stay below ${QUOTA_WARNING_RATIO * 100} % of it`;
  const raise = sentences`Keep ${option('--quota-backend-bytes')} at ${formatSize(leastBytes)} or more; if it is not set, it follows ${optionName('--disk')} and ${optionName('--mem')}`;
  return { problem, advice: sentences`${raise}. Or first ${shrink} ${command('defragment')}` };
}
