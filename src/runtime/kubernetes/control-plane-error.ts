import { CodedError } from '../../base/errors.ts';

/** Our Kubernetes control plane must not start. Trying again does not help. */
export class ControlPlaneError extends CodedError<
  /** A file in the secrets directory is not a key. */
  | 'bad-key'
  /** The prefix holds the state of a Kubernetes with other keys. */
  | 'prefix-taken'
  /** The stored Secrets are encrypted with a key that this control plane lacks. */
  | 'other-encryption-key'
> {}
