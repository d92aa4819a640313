import { CodedError } from '../base/errors.ts';

/** Finds and kills processes left behind by a previous supervisor of this member. */
export interface Orphans {
  /**
   * Kills this member's leftover supervisors and then its leftover etcd processes. Waits for them to exit, and rejects
   * with an {@link OrphanError} if they do not. Unrelated processes on the member's ports are reported but not killed.
   */
  sweep(signal: AbortSignal): Promise<SweepReport>;
}
export interface SweepReport {
  readonly killed: readonly FoundProcess[];
  /** Unrelated processes that are using one of this member's ports. */
  readonly foreign: readonly PortHolder[];
}
export interface FoundProcess {
  readonly pid: number;
  readonly command: string;
}
export interface PortHolder {
  readonly port: number;
  /** `null` if the process cannot be identified, for example because it belongs to another user. */
  readonly process: FoundProcess | null;
}

/** Processes left behind by a previous supervisor could not be cleaned up. */
export class OrphanError extends CodedError<'still-alive' | 'unsupported'> {}

export function describeHolder(holder: PortHolder): string {
  const who =
    holder.process === null
      ? 'another user’s process'
      : `pid ${holder.process.pid} (${holder.process.command})`;
  return `port ${holder.port} is held by ${who}`;
}
