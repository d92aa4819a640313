import { RestoreError } from '../backup/restore/restore-error.ts';
import { CodedError, OperatorError } from '../base/errors.ts';
import { StateStoreError } from '../base/ports.ts';
import { SchedulerError } from '../framework/scheduler-error.ts';
import { LocalMesosError } from '../local/processes/local-error.ts';
import { MesosError } from '../mesos/errors.ts';
import { ServiceAccountError } from '../mesos/service-account.ts';
import { EtcdBinaryError } from '../protocol/etcd-versions.ts';
import { OptionsError } from '../protocol/options/option-sources.ts';
import { RecordError } from '../protocol/record/stored-record.ts';
import { OrderKeyError } from '../protocol/signature.ts';
import { TASK_EXIT } from '../protocol/task-exit.ts';
import { ProxyError } from '../proxy/proxy-error.ts';
import { ZooKeeperError } from '../zookeeper/errors.ts';
import { ArtifactError } from './artifact/artifact-contents.ts';
import { EtcdAccessError } from './http/etcd-access-error.ts';
import { SchedulerClientError } from './http/scheduler-client.ts';
import { ControlPlaneError } from './kubernetes/control-plane-error.ts';
import { systemErrorHint } from './machine/system-error.ts';
import { StartError } from './start-error.ts';
import { LocalTrialError } from './trial/local-trial-error.ts';

/** See `docs/reference/exit-codes.md`. */
export const EXIT = {
  ok: 0,
  /** The command ran but found a problem, such as an unhealthy cluster. */
  failed: 1,
  badOptions: TASK_EXIT.badLaunch,
  noMaster: 3,
  cannotListen: TASK_EXIT.portInUse,
  state: 5,
  /** The master has rejected or removed the framework, or another scheduler has taken over the framework. */
  refused: 6,
  etcd: TASK_EXIT.etcdUnusable,
  notFirstStart: 8,
  artifact: 9,
  /** An immutable option was changed. */
  frozen: 10,
  fewOpenFiles: TASK_EXIT.fewOpenFiles,
  otherCluster: 14,
  /** The clients of a proxy with `--one-epoch` must be restarted. */
  newEpoch: 15,
  /** An unexpected error, which is a bug. */
  internal: 70,
} as const;
export type ExitCode = (typeof EXIT)[keyof typeof EXIT];

export function exitCodeOf(error: unknown): ExitCode {
  if (error instanceof OperatorError) return error.exitCode;
  if (error instanceof OptionsError || error instanceof EtcdAccessError) return EXIT.badOptions;
  if (error instanceof ControlPlaneError) return EXIT.badOptions;
  if (error instanceof StartError) return START_CODES[error.code];
  if (error instanceof SchedulerError) return SCHEDULER_CODES[error.code];
  if (error instanceof MesosError) return mesosCode(error);
  if (error instanceof ServiceAccountError) return EXIT.badOptions;
  if (error instanceof StateStoreError || error instanceof RecordError) return EXIT.state;
  if (error instanceof OrderKeyError) return EXIT.state;
  if (error instanceof EtcdBinaryError) return EXIT.etcd;
  if (error instanceof ArtifactError) return EXIT.artifact;
  if (error instanceof LocalMesosError) return LOCAL_CODES[error.code];
  if (error instanceof LocalTrialError) return trialCode(error);
  if (error instanceof ZooKeeperError) return EXIT.state;
  if (error instanceof ProxyError && error.code === 'new-epoch') return EXIT.newEpoch;
  if (error instanceof RestoreError && isBadInput(error)) return EXIT.badOptions;
  if (error instanceof SchedulerClientError && error.code === 'token-unreadable') return EXIT.badOptions;
  return error instanceof CodedError || systemErrorHint(error) !== null ? EXIT.failed : EXIT.internal;
}

const isBadInput = ({ code }: RestoreError): boolean => code === 'bad-target' || code === 'bad-output';

/** Returns the exit code for a local cluster that failed. If the scheduler failed, its exit code is reused. */
function trialCode({ code, exitCode }: LocalTrialError): ExitCode {
  if (code === 'directory-unusable') return EXIT.badOptions;
  if (code === 'directory-in-use') return EXIT.state;
  return Object.values(EXIT).find((known) => known !== EXIT.ok && known === exitCode) ?? EXIT.failed;
}

const LOCAL_CODES: Readonly<Record<LocalMesosError['code'], ExitCode>> = {
  'port-in-use': EXIT.cannotListen,
  'no-free-ports': EXIT.cannotListen,
  'not-loopback': EXIT.badOptions,
  'bad-agent': EXIT.badOptions,
  'bad-masters': EXIT.badOptions,
  'bad-acls': EXIT.badOptions,
  'bad-credentials': EXIT.badOptions,
  'work-directory-unusable': EXIT.badOptions,
  'work-directory-in-use': EXIT.state,
  'checkpoint-unreadable': EXIT.state,
  'start-failed': EXIT.failed,
  'operator-call-failed': EXIT.failed,
  'processes-left': EXIT.failed,
  'registry-taken': EXIT.failed,
};

const START_CODES: Readonly<Record<StartError['code'], ExitCode>> = {
  'config-unreadable': EXIT.badOptions,
  'secret-unreadable': EXIT.badOptions,
  'ca-unusable': EXIT.badOptions,
  'archive-unusable': EXIT.badOptions,
  'state-unusable': EXIT.state,
  'order-key-missing': EXIT.state,
  'other-cluster': EXIT.otherCluster,
  'port-in-use': EXIT.cannotListen,
  'cannot-listen': EXIT.cannotListen,
  'few-open-files': EXIT.fewOpenFiles,
  'launch-unusable': EXIT.badOptions,
  'artifact-unusable': EXIT.artifact,
};

const SCHEDULER_CODES: Readonly<Record<SchedulerError['code'], ExitCode>> = {
  'no-master': EXIT.noMaster,
  'command-not-stored': EXIT.state,
  'record-conflict': EXIT.state,
  'wrong-record': EXIT.state,
  'option-frozen': EXIT.frozen,
  'already-running': EXIT.refused,
  'not-a-first-start': EXIT.notFirstStart,
  'old-cluster': EXIT.notFirstStart,
  'mesos-too-old': EXIT.refused,
  'nothing-to-adopt': EXIT.notFirstStart,
};

function mesosCode(error: MesosError): ExitCode {
  switch (error.code) {
    case 'bad-master-address':
      return EXIT.badOptions;
    case 'refused-login':
    case 'refused-unauthenticated':
    case 'refused-forbidden':
    case 'refused-subscription':
    case 'framework-removed':
    case 'failed-over':
    case 'bad-call':
      return EXIT.refused;
    default:
      return EXIT.noMaster;
  }
}

const SCHEDULER_EXITS: ReadonlyMap<number | null, string> = new Map([
  [EXIT.ok, 'the scheduler was told to stop'],
  [EXIT.failed, 'the scheduler lacks disk space, memory or a permission, or cannot use its backups'],
  [EXIT.badOptions, 'an option is invalid, or a file that it names cannot be read'],
  [EXIT.noMaster, 'no Mesos master has accepted the scheduler, or ZooKeeper has not answered'],
  [EXIT.cannotListen, 'the scheduler’s port is in use'],
  [
    EXIT.state,
    'the state is locked, damaged or too new, or ZooKeeper refuses the login, as for another cluster’s directory',
  ],
  [EXIT.refused, 'the Mesos master refuses the login or the role, or another scheduler has the framework'],
  [EXIT.etcd, 'etcd is missing, does not run, or is a release that must not be used'],
  [
    EXIT.notFirstStart,
    'the scheduler has no state, and finds backups or other traces of a cluster, or nothing to restore',
  ],
  [EXIT.artifact, 'the members’ tarball cannot be built or read'],
  [EXIT.frozen, 'an option has changed that is fixed while the cluster has members'],
  [EXIT.fewOpenFiles, 'the limit of open files is too low'],
  [EXIT.otherCluster, 'the scheduler has found another cluster with its name'],
  [EXIT.internal, 'the scheduler has met a bug in etcd-mesos'],
  [TASK_EXIT.cannotExecute, 'the scheduler’s program cannot be executed'],
  [TASK_EXIT.notFound, 'the scheduler’s program or a library is missing'],
]);

/** Marathon tells only the number. Returns no line for one that is not ours. */
export function explainSchedulerExit(code: number | null): readonly string[] {
  const meaning = SCHEDULER_EXITS.get(code);
  return meaning === undefined ? [] : [`Exit code ${code} means that ${meaning}.`];
}
