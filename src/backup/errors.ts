import { CodedError } from '../base/errors.ts';

/** An error that prevents an archive from being used. */
export class ArchiveError extends CodedError<
  /** A hash does not match, or the content is invalid. */
  | 'corrupt'
  /** The archive was written by a newer release. */
  | 'unsupported'
  /** The options no longer name the location, and do not decline it either. */
  | 'forgotten'
  /** A new location would not be encrypted, and nobody has chosen that. */
  | 'unchosen'
  /** A required object does not exist. */
  | 'missing'
  /** The store contains an archive with a different ID than expected. */
  | 'other-archive'
  /** A copy has writes that its original lacks, or has other writes under the same revisions. */
  | 'other-history'
  /** The archive belongs to another cluster or framework. */
  | 'other-owner'
  /** A newer scheduler has taken over the archive, so this scheduler must stop writing. */
  | 'fenced'
  /** A full backup was stored, but it is not proven that a recovery can use it. */
  | 'unverified'
  /** The archive is encrypted, but no key was provided. */
  | 'encrypted'
  /** A key was provided, but the archive is not encrypted. */
  | 'not-encrypted'
  /** The archive is encrypted with a different key. */
  | 'wrong-key'
> {}

const DAMAGE: ReadonlySet<ArchiveError['code']> = new Set(['corrupt', 'wrong-key', 'not-encrypted']);

/**
 * Whether the error indicates a damaged object. The encryption key was verified when the archive was opened. A later
 * `wrong-key` or `not-encrypted` error therefore means that the object's header is damaged.
 */
export const isDamage = (error: unknown): error is ArchiveError =>
  error instanceof ArchiveError && DAMAGE.has(error.code);

/** Whether an archive could not be opened because of its key. */
export const isKeyError = (error: unknown): boolean =>
  error instanceof ArchiveError && ['encrypted', 'not-encrypted', 'wrong-key'].includes(error.code);

export const isMissing = (error: unknown): error is ArchiveError =>
  error instanceof ArchiveError && error.code === 'missing';
