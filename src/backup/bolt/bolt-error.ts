import { CodedError } from '../../base/errors.ts';

/** An error while reading a bbolt database, the file format of etcd's backend. */
export class BoltError extends CodedError<
  /** Both meta pages are incomplete or have a bad checksum. */
  | 'not-a-database'
  /** The file is shorter than the size recorded in its newest meta page. */
  | 'truncated'
  /** A page or a bucket is invalid. */
  | 'corrupt'
  /** A page is larger than any that etcd writes. */
  | 'page-too-large'
> {}
