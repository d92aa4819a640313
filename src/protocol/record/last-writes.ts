import * as z from 'zod';
import { uint64Text } from '../identifiers.ts';

/* What an uninstall stores until a backup location has the members' last writes (rule D5). */

export const lastWritesSchema = z.strictObject({
  /**
   * - `open`: the cluster serves as ever.
   * - `fenced`: an alarm makes etcd refuse all requests, so that its revision is final. It is still repaired.
   * - `stopped`: the members are being stopped. Their volumes stay until the locations have been checked again.
   */
  state: z.enum(['open', 'fenced', 'stopped']),
  /** The revision that a location must restore in this state, or `null` until a member has told it. */
  revision: uint64Text.nullable(),
});
export type LastWrites = z.infer<typeof lastWritesSchema>;

export const UNCHECKED_WRITES: LastWrites = { state: 'open', revision: null };

/** The fence is a CORRUPT alarm for a member ID that begins with these digits, "uni" in ASCII. */
const ALARM_PREFIX = '756e69';
const TIME_DIGITS = 10;

/** Each uninstall has its own alarm, so that a late disarming after a cancelled one cannot lift the next fence. */
export function uninstallAlarmOf({ askedAtMs }: { readonly askedAtMs: number }): string {
  return ALARM_PREFIX + Math.trunc(askedAtMs).toString(16).padStart(TIME_DIGITS, '0').slice(-TIME_DIGITS);
}

export function isUninstallAlarm(memberId: string): boolean {
  return memberId.length === ALARM_PREFIX.length + TIME_DIGITS && memberId.startsWith(ALARM_PREFIX);
}
