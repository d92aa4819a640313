import { CodedError } from '../../base/errors.ts';

/** An error while reading or writing an etcd backend file. */
export class BackendError extends CodedError<
  /** The database layout differs from that of etcd 3.4 to 3.7. The file may still be intact. */
  | 'schema-unknown'
  /** A record is invalid. */
  | 'malformed'
  /** The revision was compacted, so its content is lost. */
  | 'compacted'
  /** The requested revision does not exist yet. */
  | 'future-revision'
  /** The file has no trailing hash. */
  | 'hash-missing'
  /** The trailing hash does not match, so the file was modified or damaged. */
  | 'hash-mismatch'
  /** A revision is missing. */
  | 'gap'
> {}

/** Whether the error means that a database has an unknown format. Such data must not be called damaged. */
export const hasUnknownFormat = (error: unknown): error is BackendError =>
  error instanceof BackendError && error.code === 'schema-unknown';
