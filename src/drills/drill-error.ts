import { CodedError } from '../base/errors.ts';

/** A drill cannot start or go on. */
export class DrillError extends CodedError<
  /** The cluster did not do in time what the drill was waiting for. */
  | 'timed-out'
  /** The scheduler says that it cannot repair the cluster. */
  | 'unrepairable'
  /** The cluster has too few members for the drill. */
  | 'too-small'
  /** The member that the drill is meant to break cannot be found. */
  | 'no-target'
  /** The history has no drill with the given ID or name. */
  | 'no-such-drill'
> {}
