import { reportsBadFlag } from '../etcd/log-line.ts';

/** The flags of `--etcd-flags` that etcd is started with. A member without a flag is better than no member. */
export interface OperatorFlags {
  readonly used: readonly string[];
  /** Says which flags are left out and why, or is `null` if none is. */
  readonly problem: string | null;
}

export function operatorFlagsOf(flags: string | undefined): OperatorFlags {
  return { used: flags?.split(' ') ?? [], problem: null };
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
