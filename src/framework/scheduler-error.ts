import { CodedError } from '../base/errors.ts';

/** A scheduler error. Most codes are fatal and would recur after a restart with the same configuration. */
export class SchedulerError extends CodedError<
  /** Another scheduler has written the record. */
  | 'record-conflict'
  /** The cluster record belongs to a framework with a different name. */
  | 'wrong-record'
  /** An option was changed, but that option is immutable while the cluster has members. */
  | 'option-frozen'
  /** No cluster record is stored, but there are signs of an existing cluster that the scheduler cannot adopt. */
  | 'not-a-first-start'
  /** An older revision of the DC/OS package, or another framework, has this name or role. See `docs/migrate.md`. */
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
