import { CodedError, describeError } from '../../base/errors.ts';

/** A restore from the archive failed. */
export class RestoreError extends CodedError<
  /** The revision, time or epoch to restore is invalid. */
  | 'bad-target'
  /** The restore target is before the oldest backup, inside a gap in the log, or past the end of the archive. */
  | 'unreachable'
  /** The hash of the restored data does not match the hash that a member reported. */
  | 'disproved'
  /** The disk is full, or too small. */
  | 'no-room'
  /** The result cannot be written to the output path. */
  | 'bad-output'
  /** The restore was interrupted by a signal. */
  | 'interrupted'
> {}

/** Creates the error for a restore that ran out of disk space. */
export function noRoom(directory: string, cause: unknown, reason = describeError(cause)): RestoreError {
  return new RestoreError('no-room', `the disk that holds ${directory} is full: ${reason}`, {
    cause,
    hint:
      'A snapshot file needs free space of about twice the size of the full backup. A data directory needs that ' +
      'size once, and 64 MiB for etcd’s WAL. No files were left behind.',
  });
}
