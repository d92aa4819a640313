import { excerpt } from '../../base/printable-text.ts';

/**
 * Whether an error is an ACL denial. Checks the message, because operation updates have no reason code. Mesos 1.11
 * misspells "not authorized" as "no authorized".
 */
export function isDenial(message: string): boolean {
  return /\bnot? authorized to /i.test(message);
}

/**
 * Removes the resource or `TaskInfo` that Mesos appends to a denial. The appended text can be several kilobytes long.
 */
export function shortenDenial(message: string): string {
  if (!isDenial(message)) return message;
  return excerpt(message.replace(/ on object .*|(?<=is not authorized to launch task) .*/s, ''));
}
