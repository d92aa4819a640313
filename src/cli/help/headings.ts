import type { Command } from 'commander';
import { OPTION_HEADINGS } from '../../protocol/options/option-headings.ts';

/** The headings of the options that many commands share, in the order of `--help`. */
export const SHARED_HEADINGS = {
  archive: 'The archive:',
  s3: 'Reaching S3:',
  copy: 'The copy:',
  etcd: 'Reaching etcd:',
  scheduler: 'Reaching the scheduler:',
  archiver: 'Reaching the scheduler or the backup follower:',
} as const;

/** The usual options come first, then a command's own groups in their order, and the shared groups last. */
export function rankHeading(heading: string): number {
  if (heading === OPTION_HEADINGS.usual) return 0;
  return 2 + Object.values<string>(SHARED_HEADINGS).indexOf(heading);
}

/** Lists the options that `add` adds under a heading, unless they have one of their own. */
export function addGroup(command: Command, heading: string, add: () => void): Command {
  const outer = command.optionsGroup();
  command.optionsGroup(heading);
  add();
  return command.optionsGroup(outer);
}
