import { CodedError } from '../../base/errors.ts';

/** A recovery command has stopped before it changed anything. */
export class RecoveryCommandError extends CodedError<
  /** The cluster has not lost its quorum, or has not been created yet. */
  | 'nothing-to-recover'
  /** The data to recover from is not available. */
  | 'no-source'
  /** A member on an unreachable host may still be running. */
  | 'host-may-run'
  /** The rehearsal of a move has found something that would lose data or lock clients out. */
  | 'move-has-hazards'
  /** There is no such report. */
  | 'not-found'
> {}
