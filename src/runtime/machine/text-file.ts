import { constants } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { CodedError, hasCode } from '../../base/errors.ts';
import { decodeText } from '../../text/decoded-text.ts';

/** A user-supplied file cannot be read. Reading can also fail with a system error or a `TextError`. */
export class TextFileError extends CodedError<'not-a-file' | 'too-large' | 'nothing-comes'> {}

/** The maximum file size. Config files, secrets, keys and certificates are all much smaller. */
const FILE_BYTES_MAX = 1024 ** 2;
/** The read timeout if the path refers to a pipe, as in `--config <(jq …)`. */
const PIPE_MS_MAX = 30_000;
/** How long to wait for a writer to open the pipe. */
const WRITER_MS_MAX = 3_000;
const POLL_MS = 10;

/**
 * Reads a text file in any encoding that `decodeText` supports. Rejects with a {@link TextFileError}, a `TextError` or
 * a system error.
 * @param signal aborts the wait if the file is a pipe
 */
export async function readTextFile(path: string, signal?: AbortSignal): Promise<string> {
  return decodeText(await readSmallFile(path, signal), path);
}

/** Reads a file as raw bytes. Rejects with a {@link TextFileError} or a system error. */
export async function readSmallFile(path: string, signal?: AbortSignal): Promise<Uint8Array> {
  // `path` may be a named pipe. Without O_NONBLOCK, `open` would wait for a writer, and this process could not exit.
  const handle = await open(path, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    const stat = await handle.stat();
    if (!stat.isFile() && !stat.isFIFO()) {
      const type = stat.isDirectory() ? 'a directory' : 'a device';
      throw new TextFileError('not-a-file', `${path} is ${type}, not a file`, { hint: 'Use a file.' });
    }
    return stat.isFile()
      ? await readAll(path, async (rest) => (await handle.read(rest)).bytesRead)
      : await readAll(path, pipeReader(path, handle, signal));
  } finally {
    await handle.close();
  }
}

/** @param read reads into a buffer and returns the number of bytes read, or 0 at the end of the file */
async function readAll(path: string, read: (buffer: Buffer) => Promise<number>): Promise<Uint8Array> {
  const bytes = Buffer.alloc(FILE_BYTES_MAX + 1);
  for (let size = 0; size < bytes.length; ) {
    const count = await read(bytes.subarray(size));
    if (count === 0) return bytes.subarray(0, size);
    size += count;
  }
  throw new TextFileError('too-large', `${path} is larger than ${FILE_BYTES_MAX / 1024 ** 2} MiB`, {
    hint: 'Check the path. Config files, secrets, keys and certificates are never this large.',
  });
}

/** Polls a pipe for data. Until a writer opens the pipe, reads return 0 bytes, which must not be mistaken for EOF. */
function pipeReader(
  path: string,
  handle: FileHandle,
  signal: AbortSignal | undefined,
): (buffer: Buffer) => Promise<number> {
  const [pipeTimeout, writerTimeout] = [AbortSignal.timeout(PIPE_MS_MAX), AbortSignal.timeout(WRITER_MS_MAX)];
  let hasWriter = false;
  return async (buffer) => {
    while (!pipeTimeout.aborted && (hasWriter || !writerTimeout.aborted)) {
      signal?.throwIfAborted();
      const count = await readAvailable(handle, buffer);
      if (count !== 0) hasWriter = true;
      if (count !== null && hasWriter) return count;
      await sleep(POLL_MS);
    }
    const problem = hasWriter ? `was not closed within ${PIPE_MS_MAX / 1000} s` : 'has no writer';
    throw new TextFileError('nothing-comes', `${path} is a pipe that ${problem}`, {
      hint: 'Use a file, or let another process write to the pipe and then close it.',
    });
  };
}

/** Returns the number of bytes read from the pipe, or `null` if the pipe has a writer but no data yet. */
async function readAvailable(handle: FileHandle, buffer: Buffer): Promise<number | null> {
  try {
    return (await handle.read(buffer, 0, buffer.length, null)).bytesRead;
  } catch (error) {
    if (hasCode(error, 'EAGAIN')) return null;
    throw error;
  }
}
