import { excerpt } from '../../base/printable-text.ts';

/** Whether an error is an ACL denial. Operations have no reason code to check. Mesos 1.11 writes "no authorized". */
export function isDenial(message: string): boolean {
  return /\bnot? authorized to /i.test(message);
}

/** Removes the resource or the `TaskInfo` that Mesos appends to a denial, which can be several kilobytes long. */
export function shortenDenial(message: string): string {
  if (!isDenial(message)) return message;
  return excerpt(message.replace(/ on object .*|(?<=is not authorized to launch task) .*/s, ''));
}
