import { CodedError } from '../../base/errors.ts';

/** A failure of the trial cluster that `etcd-mesos local up` runs. */
export class LocalTrialError extends CodedError<
  /** The scheduler exited on its own. The message includes the scheduler's error. */
  | 'scheduler-ended'
  /** The --dir directory or the system's temporary directory cannot be used. */
  | 'directory-unusable'
  /** Another trial cluster is using the directory. */
  | 'directory-in-use'
  /** There is not enough free disk space. */
  | 'no-room'
> {
  /** The scheduler's exit code, if it has exited. */
  readonly exitCode: number | null;
  constructor(
    code: LocalTrialError['code'],
    message: string,
    options: { readonly cause?: unknown; readonly hint?: string; readonly exitCode?: number | null } = {},
  ) {
    const { exitCode = null, ...rest } = options;
    super(code, message, rest);
    this.exitCode = exitCode;
  }
}
