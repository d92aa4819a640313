/** The exit statuses with which a member's task reports that it cannot run. */
export const TASK_EXIT = {
  badLaunch: 2,
  portInUse: 4,
  etcdUnusable: 7,
  wrongChecksum: 9,
  /** The program on the volume is missing or damaged. */
  needsDownload: 11,
  cannotUnpack: 12,
  fewOpenFiles: 13,
  /** The task cannot run under the cluster's own user ID. */
  noOwnUser: 16,
  /** The shell's statuses for a program that it cannot execute, and for one that it cannot find. */
  cannotExecute: 126,
  notFound: 127,
} as const;

/** Reads the exit status from the message of a Mesos status update. Returns `null` if the message has none. */
export function exitStatusIn(message: string): number | null {
  const digits = /^(?:Command|Container) exited with status (\d+)\b/.exec(message)?.[1];
  return digits === undefined ? null : Number(digits);
}
