import { CodedError } from '../../base/errors.ts';

/** Thrown if a local Mesos process cannot be started or controlled. */
export class LocalMesosError extends CodedError<
  | 'port-in-use'
  | 'not-loopback'
  | 'work-directory-in-use'
  /** --work-dir is not a directory and cannot be created. */
  | 'work-directory-unusable'
  | 'checkpoint-unreadable'
  | 'bad-agent'
  | 'start-failed'
  | 'no-free-ports'
  | 'operator-call-failed'
  | 'processes-left'
  /** Another master has become the leader and now owns the registry. */
  | 'registry-taken'
  /** The master configuration is invalid, for example multiple masters without ZooKeeper. */
  | 'bad-masters'
  /** The ACLs cannot be read. */
  | 'bad-acls'
  /** A credentials file or token file cannot be read. */
  | 'bad-credentials'
> {}
