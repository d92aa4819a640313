import { CodedError } from '../../base/errors.ts';

/** An error while salvaging a member's disk. */
export class SalvageError extends CodedError<
  /** The member's data is damaged or missing, so trying again would not help. */
  | 'damaged'
  /** etcd could not apply the log for another reason, such as a full disk. */
  | 'not-applied'
> {}
