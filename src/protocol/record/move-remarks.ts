import type { RecoveryReport } from './recovery.ts';

/** A report's format has no fields for these facts. They are stored as words in its `reason`, so the words must stay. */
export const MOVE_REMARKS = {
  v2Left: 'the keys of the v2 API were left behind',
  v2Unread: 'the v2 API could not be read, and any keys there were left behind',
  onlyVoter: 'it had only one voter',
  continued: 'It has the data of the cut-over, without what the old cluster has taken since',
} as const;

export function hasRemark({ reason }: RecoveryReport, remark: keyof typeof MOVE_REMARKS): boolean {
  return reason.includes(MOVE_REMARKS[remark]);
}
