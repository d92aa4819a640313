import { CodedError } from '../../base/errors.ts';

/** The copy for a drill cannot be made, or has to be given up. */
export class CopyError extends CodedError<
  /** The archive or snapshot cannot be opened on this machine. */
  | 'source-unreadable'
  /** The archive is readable, but does not restore to its end. A real recovery from it would lose writes. */
  | 'archive-damaged'
  /** The disk has too little free space. */
  | 'no-room'
  /** The copy did not become healthy. */
  | 'not-started'
> {}
