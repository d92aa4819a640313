import { CodedError } from '../base/errors.ts';

/** The scheduler, a follower or a supervisor cannot start. Invalid options are reported with a different error class. */
export class StartError extends CodedError<
  /** The --config file cannot be read or parsed. */
  | 'config-unreadable'
  /** A token or secret file is unreadable or invalid. */
  | 'secret-unreadable'
  /** A CA certificate file is unreadable or invalid. */
  | 'ca-unusable'
  /** The key for signing orders cannot be read or stored. */
  | 'state-unusable'
  /** A cluster exists, but the signing key that its members trust is missing. */
  | 'order-key-missing'
  /** The options, the order key and the state do not all belong to one cluster. */
  | 'other-cluster'
  /** The configuration of a member's task is missing or invalid. */
  | 'launch-unusable'
  /** The limit of open files is too low for etcd. */
  | 'few-open-files'
  | 'port-in-use'
  | 'cannot-listen'
  /** The --archive path is not a directory, or a follower must not write there. */
  | 'archive-unusable'
  /** The tarball is unreadable or has the wrong checksum. */
  | 'artifact-unusable'
> {}
