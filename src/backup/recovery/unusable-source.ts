import { CodedError } from '../../base/errors.ts';
import { readHint, readMessage } from '../../base/message.ts';
import { hasUnknownFormat } from '../backend/backend-error.ts';
import { RestoreError } from '../restore/restore-error.ts';
import { isUnusableFull } from '../restore/splice-restore.ts';

/** The input of a recovery job cannot be used, so repeating the job would not help. */
export class UnusableSourceError extends CodedError<
  /** The data is missing, incomplete or corrupt. */
  | 'damaged'
  /** The data disagrees with the archive's log or hashes. */
  | 'contradicted'
  /** The data may be intact, but this cluster cannot run on it. */
  | 'unsuitable'
> {}

/** Whether the data itself caused the error, as opposed to an unreachable store, a full disk or a cancellation. */
export function isDataError(error: unknown): error is CodedError<string> {
  return error instanceof UnusableSourceError || error instanceof RestoreError || isUnusableFull(error);
}

/** Runs `work`, and converts errors that the data caused to {@link UnusableSourceError}. */
export async function classifyErrors<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (cause) {
    if (cause instanceof UnusableSourceError || !isDataError(cause)) throw cause;
    const code = hasUnknownFormat(cause) ? 'unsuitable' : 'damaged';
    throw new UnusableSourceError(code, readMessage(cause), { cause, hint: readHint(cause) });
  }
}
