import { reportsBadFlag } from '../etcd/log-line.ts';
import type { EtcdVersion } from '../protocol/etcd-versions.ts';

/** The flags of `--etcd-flags` that etcd is started with. A member without a flag is better than no member. */
export interface OperatorFlags {
  readonly used: readonly string[];
  /** Says which flags are left out and why, or is `null` if none is. */
  readonly problem: string | null;
}

/** `init` sets this flag, so it has to work with every version. etcd 3.6 has dropped its prefix. */
const PROGRESS_FLAG = /^--(?:experimental-)?(?=watch-progress-notify-interval=)/;

export function operatorFlagsOf(
  flags: string | undefined,
  { minor }: Pick<EtcdVersion, 'minor'>,
): OperatorFlags {
  const prefix = minor <= 5 ? '--experimental-' : '--';
  const used = flags?.split(' ').map((flag) => flag.replace(PROGRESS_FLAG, prefix));
  return { used: used ?? [], problem: null };
}

/**
 * Leaves out the flag that etcd has rejected, or all of them if etcd does not name one.
 * @param line the line that explains why etcd has exited
 */
export function withoutRejected(flags: OperatorFlags, line: string): OperatorFlags {
  if (flags.used.length === 0 || !reportsBadFlag(line)) return flags;
  const words = line.split(/[^\w-]+/).map((word) => word.replace(/^-+/, ''));
  const named = flags.used.filter((flag) => words.some((word) => flag.startsWith(`--${word}=`)));
  const rejected = named.length > 0 ? named : flags.used;
  const problem = `etcd runs without ${rejected.join(' ')}: ${line}`;
  return {
    used: flags.used.filter((flag) => !rejected.includes(flag)),
    problem: flags.problem === null ? problem : `${flags.problem}; ${problem}`,
  };
}
