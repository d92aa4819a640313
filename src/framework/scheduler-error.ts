import { CodedError } from '../base/errors.ts';

/** A scheduler error. Most codes are fatal and would recur after a restart with the same configuration. */
export class SchedulerError extends CodedError<
  /** Another scheduler has written the record. */
  | 'record-conflict'
  /** The cluster record belongs to a framework with a different name. */
  | 'wrong-record'
  /** An option was changed, although it must stay the same while the cluster has members. */
  | 'option-frozen'
  /** No cluster record is stored, yet a cluster seems to exist. The scheduler cannot adopt that cluster. */
  | 'not-a-first-start'
  /**
   * The framework name or role is in use by another framework, or by an older version of the DC/OS package. See
   * `docs/migrate.md`.
   */
  | 'old-cluster'
  /** The master's Mesos version is too old for a new cluster. */
  | 'mesos-too-old'
  /** `--bootstrap=adopt` was specified, but there is no cluster to adopt. */
  | 'nothing-to-adopt'
  /** Another scheduler with the same framework name is connected. */
  | 'already-running'
  /** The scheduler could not reach ZooKeeper or subscribe to a Mesos master within `--master-timeout`. */
  | 'no-master'
  /** An operator's command was not saved in the cluster record, for example because the write timed out. */
  | 'command-not-stored'
> {}
