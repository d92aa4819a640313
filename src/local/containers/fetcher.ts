import { createReadStream, createWriteStream } from 'node:fs';
import { chmod, mkdir, stat } from 'node:fs/promises';
import { basename, dirname, isAbsolute, join, normalize } from 'node:path';
import { Readable, Transform } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { fileURLToPath } from 'node:url';
import { CodedError } from '../../base/errors.ts';
import type { Clock, HttpTransport } from '../../base/ports.ts';
import type { CommandUri } from '../../mesos/wire.ts';

/** The default size limit for a fetched file. */
const FETCH_BYTES_MAX = 2 * 1024 * 1024 * 1024;
const FETCH_DEADLINE_MS = 300_000;
const REDIRECTS_MAX = 5;

/** The file extensions that Mesos's fetcher unpacks. */
const ARCHIVE = /\.(tar|tgz|tar\.bz2|tbz2|tar\.xz|txz|gz|zip)$/;

/** Thrown if a task's URI cannot be fetched. The message is written to the sandbox's `stderr` file. */
export class FetchError extends CodedError<
  'bad-uri' | 'not-there' | 'too-large' | 'timeout' | 'unpack-failed'
> {}

export interface FetchOptions {
  readonly uri: CommandUri;
  /** The sandbox directory, which must already exist. */
  readonly sandbox: string;
  readonly http: HttpTransport;
  readonly clock: Clock;
  /** Cancels the fetch, which then rejects with the abort reason. */
  readonly signal: AbortSignal;
  /** The maximum size of the fetched file. Defaults to {@link FETCH_BYTES_MAX}. */
  readonly bytesMax?: number;
  /** The timeout for the fetch. Defaults to {@link FETCH_DEADLINE_MS}. */
  readonly deadlineMs?: number;
}

/**
 * Fetches one URI into a task's sandbox. Supports `http:`, `https:` and `file:` URIs, and absolute paths. Rejects with
 * a {@link FetchError} on failure.
 */
export async function fetchUri(options: FetchOptions): Promise<void> {
  const { uri, sandbox } = options;
  const target = join(sandbox, targetName(uri));
  assertNotUnpacked(uri, target);
  const limit = new AbortController();
  const signal = AbortSignal.any([options.signal, limit.signal]);
  const deadlineMs = options.deadlineMs ?? FETCH_DEADLINE_MS;
  const done = new AbortController();
  void options.clock.sleep(deadlineMs, done.signal).then(() => {
    if (!done.signal.aborted)
      limit.abort(new FetchError('timeout', `fetching '${uri.value}' timed out after ${deadlineMs} ms`));
  });
  try {
    await mkdir(dirname(target), { recursive: true });
    const source = await openSource(uri.value, options.http, signal);
    const limited = limitBytes(uri.value, options.bytesMax ?? FETCH_BYTES_MAX);
    await pipeline(source, limited, createWriteStream(target), { signal });
    if (uri.executable === true) await chmod(target, 0o755);
  } catch (error) {
    if (signal.aborted) throw signal.reason;
    if (error instanceof FetchError) throw error;
    throw new FetchError('not-there', `'${uri.value}' could not be fetched`, { cause: error });
  } finally {
    done.abort();
  }
}

function assertNotUnpacked(uri: CommandUri, target: string): void {
  if (uri.executable === true || uri.extract === false || !ARCHIVE.test(target)) return;
  throw new FetchError('unpack-failed', `the local Mesos does not unpack '${uri.value}'`, {
    hint: 'set extract to false, and unpack the file in the task command',
  });
}

function targetName(uri: CommandUri): string {
  const path = uri.value.replace(/^[a-z]+:\/\/[^/]*/, '').replace(/[?#].*$/, '');
  const name = uri.output_file ?? basename(path);
  const clean = normalize(name);
  if (clean === '.' || clean.endsWith('/') || clean.startsWith('..') || isAbsolute(clean)) {
    throw new FetchError(
      'bad-uri',
      `cannot save '${uri.value}' in the sandbox: invalid file name '${name}'`,
      {
        hint: 'set output_file to a plain file name',
      },
    );
  }
  return clean;
}

async function openSource(value: string, http: HttpTransport, signal: AbortSignal): Promise<Readable> {
  if (/^https?:\/\//.test(value)) return await openHttp(value, http, signal);
  const path = value.startsWith('file://') ? fileURLToPath(value) : value;
  if (!isAbsolute(path)) {
    throw new FetchError('bad-uri', `'${value}' must be an absolute path or an http:, https: or file: URI`);
  }
  if (!(await stat(path)).isFile()) throw new FetchError('bad-uri', `'${path}' is not a file`);
  return createReadStream(path);
}

async function openHttp(value: string, http: HttpTransport, signal: AbortSignal): Promise<Readable> {
  let url = value;
  for (let redirects = 0; redirects <= REDIRECTS_MAX; redirects += 1) {
    const response = await http.request({ method: 'GET', url, headers: {}, signal });
    if (response.status === 200) return Readable.from(response.body);
    for await (const _ of response.body) break;
    const location = response.headers['location'];
    if (response.status < 300 || response.status >= 400 || location === undefined) {
      throw new FetchError('not-there', `'${url}' returned HTTP ${response.status}`);
    }
    url = new URL(location, url).href;
  }
  throw new FetchError('not-there', `'${value}' redirects more than ${REDIRECTS_MAX} times`);
}

function limitBytes(name: string, bytesMax: number): Transform {
  let sizeBytes = 0;
  return new Transform({
    transform(chunk: Buffer, _encoding, callback) {
      sizeBytes += chunk.length;
      if (sizeBytes <= bytesMax) return callback(null, chunk);
      return callback(new FetchError('too-large', `'${name}' is larger than ${bytesMax} bytes`));
    },
  });
}
