import { CodedError } from '../../base/errors.ts';
import type { ReadableFile, WritableFile } from './file-port.ts';
import { fillFile } from './fill-file.ts';
import { readAhead } from './read-ahead.ts';
import { ReadBackCheck } from './read-back-check.ts';

/** The local disk is at fault, so this is no reason to give up the source for an older one. */
export class WorkFileError extends CodedError<'changed'> {}

export function changedWorkFile(how: 'downloaded' | 'copied'): WorkFileError {
  return new WorkFileError('changed', `the work file on this host’s disk differs from what was ${how}`, {
    hint: 'Check the disk and the memory of the host, and try again.',
  });
}

/**
 * Fills a file and reads it back. If the file is then edited or rebuilt, it gets a new hash, which would otherwise vouch
 * for a wrong write.
 */
export async function fillWorkFile(
  file: ReadableFile & WritableFile,
  chunks: AsyncIterable<Uint8Array>,
  onWritten: (doneBytes: number) => void,
  signal: AbortSignal,
): Promise<void> {
  const readBack = new ReadBackCheck();
  await fillFile(file, readBack.following(chunks), onWritten);
  const written = async function* (): AsyncGenerator<Uint8Array, void, undefined> {
    for await (const chunk of readAhead(file)) {
      signal.throwIfAborted();
      // Work that reports no progress counts as stuck.
      onWritten(file.sizeBytes);
      yield chunk;
    }
  };
  if (!(await readBack.matches(written()))) throw changedWorkFile('downloaded');
}
