import { CodedError } from '../../base/errors.ts';

/** An error while reading or writing an etcd backend file. */
export class BackendError extends CodedError<
  /** The schema does not match etcd 3.4 to 3.6. The etcd version that wrote the file can still read it. */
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
