import { close, constants, createReadStream, fstat, open, type Stats } from 'node:fs';
import { Socket } from 'node:net';
import { addAbortSignal } from 'node:stream';
import { promisify } from 'node:util';
import { OperatorError } from '../../base/errors.ts';
import { decodeText } from '../../text/decoded-text.ts';

/** Config files, secrets, keys and certificates are all much smaller. */
const FILE_BYTES_MAX = 1024 ** 2;
/** The time for reading a pipe, as in `--config <(jq …)`. */
const PIPE_MS_MAX = 30_000;
/** The time for a writer that fills a named pipe again and again, as with credentials that expire. */
const REFILL_MS_MAX = 1000;

const openPipes = new Set<Socket>();
/** By path. Two readers at once would each get a part. */
const pipeReadings = new Map<string, Promise<Uint8Array>>();
/** By path. A pipe gives its content once, but a key or a token is read whenever it is needed. */
const pipeContents = new Map<string, Uint8Array>();

/** Reads a user's text file. Rejects with an {@link OperatorError}, a `TextError` or a system error. */
export async function readTextFile(path: string, signal?: AbortSignal): Promise<string> {
  return decodeText(await readSmallFile(path, signal), path);
}

/**
 * Reads a user's file as bytes. Rejects with an {@link OperatorError} or a system error.
 * @param signal aborts the wait for a pipe
 */
export async function readSmallFile(path: string, signal?: AbortSignal): Promise<Uint8Array> {
  // A thread that waits for a pipe keeps a service from exiting. A socket waits in the event loop instead.
  const fd = await promisify(open)(path, constants.O_RDONLY | constants.O_NONBLOCK);
  let found: Stats;
  try {
    found = await promisify(fstat)(fd);
    if (!found.isFile() && !found.isFIFO()) throw notAFile(path);
  } catch (error) {
    await promisify(close)(fd);
    throw error;
  }

  if (found.isFIFO()) return await readPipe(fd, path, signal);
  return await readSmallStream(createReadStream(path, { fd }), path);
}

export function notAFile(path: string): OperatorError {
  return new OperatorError(`${path} is not a regular file`, { hint: 'Use a file.', exitCode: 2 });
}

/** Stops reading as soon as the stream is too long. */
export async function readSmallStream(stream: AsyncIterable<Buffer>, name: string): Promise<Uint8Array> {
  const chunks: Buffer[] = [];
  let sizeBytes = 0;
  for await (const chunk of stream) {
    chunks.push(chunk);
    sizeBytes += chunk.length;
    if (sizeBytes > FILE_BYTES_MAX) {
      const hint = 'Check the path. Config files, secrets, keys and certificates are never this large.';
      throw new OperatorError(`${name} is larger than ${FILE_BYTES_MAX / 1024 ** 2} MiB`, {
        hint,
        exitCode: 2,
      });
    }
  }
  return Buffer.concat(chunks);
}

async function readPipe(fd: number, path: string, signal: AbortSignal | undefined): Promise<Uint8Array> {
  const running = pipeReadings.get(path);
  if (running !== undefined) {
    await promisify(close)(fd);
    return await running;
  }

  const reading = readNewestContent(fd, path, signal).finally(() => pipeReadings.delete(path));
  pipeReadings.set(path, reading);

  const content = await reading;
  pipeContents.set(path, content);
  return content;
}

async function readNewestContent(fd: number, path: string, signal?: AbortSignal): Promise<Uint8Array> {
  const last = pipeContents.get(path);
  if (last === undefined) return await drainPipe(fd, path, PIPE_MS_MAX, signal);

  const next = await drainPipe(fd, path, REFILL_MS_MAX, signal).catch(() => last);
  signal?.throwIfAborted();
  return next.length === 0 ? last : next;
}

async function drainPipe(fd: number, path: string, msMax: number, signal?: AbortSignal): Promise<Uint8Array> {
  const pipe = new Socket({ fd, writable: false });
  if (signal !== undefined) addAbortSignal(signal, pipe);

  const timer = setTimeout(() => {
    const message = `${path} is a pipe that was not written and closed within ${msMax / 1000} s`;
    pipe.destroy(new OperatorError(message, { hint: 'Use a file.', exitCode: 2 }));
  }, msMax);

  openPipes.add(pipe);
  try {
    return await readSmallStream(pipe, path);
  } finally {
    clearTimeout(timer);
    openPipes.delete(pipe);
  }
}

/** Makes every read of a pipe reject, so that the process can exit. */
export function closePipes(): void {
  for (const pipe of openPipes) pipe.destroy();
}
