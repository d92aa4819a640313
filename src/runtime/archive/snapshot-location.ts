import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { unescape as percentDecoded } from 'node:querystring';
import { hideCredentials } from '../../base/hide-credentials.ts';
import { type HttpTransport, HttpTransportError } from '../../base/ports.ts';
import { isHttpUrl } from '../../protocol/options/recovery-options.ts';
import { isPath } from '../../protocol/stores/store-kinds.ts';

/** A read that brings nothing for this long has failed. */
export const STALL_MS = 60_000;
const CHUNK_BYTES = 1024 * 1024;
const REDIRECTS_MAX = 5;

export type ReadFile = (signal: AbortSignal) => AsyncIterable<Uint8Array>;

/** Returns `null` if the location is neither a file's path nor an HTTP URL. It may then be an archive. */
export async function findSnapshotFile(location: string, transport: HttpTransport): Promise<ReadFile | null> {
  if (isHttpUrl(location)) return (signal) => download(transport, new URL(location), signal);
  if (!isPath(location) || !(await stat(location)).isFile()) return null;
  return () => createReadStream(location, { highWaterMark: CHUNK_BYTES });
}

export function shownLocation(location: string): string {
  return isHttpUrl(location) ? shownUrlOf(new URL(location)) : location;
}

/** Formats a URL for messages. Omits the user, the password and the query, which may hold a presigned signature. */
const shownUrlOf = ({ origin, pathname }: URL): string => origin + pathname;

async function* download(
  transport: HttpTransport,
  first: URL,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, void, undefined> {
  const login = Buffer.from(percentDecoded(`${first.username}:${first.password}`)).toString('base64');
  let next = first;
  for (let redirects = 0; redirects <= REDIRECTS_MAX; redirects += 1) {
    const [shown, url] = [shownUrlOf(next), shownUrlOf(next) + next.search];
    const mayLogIn = first.username !== '' && next.origin === first.origin;
    try {
      const headers = mayLogIn ? { authorization: `Basic ${login}` } : {};
      const response = await transport.request({ method: 'GET', url, headers, signal });
      if (response.status === 200) return yield* response.body;
      const { location } = response.headers;
      if (location === undefined) throw new Error(`${shown} responded with status ${response.status}`);
      const target = URL.parse(location, url);
      if (target === null || !['https:', next.protocol].includes(target.protocol)) {
        throw new Error(`${shown} redirects to the invalid or insecure URL ${hideCredentials(location)}`);
      }
      next = target;
    } catch (error) {
      if (!(error instanceof HttpTransportError)) throw error;
      throw new HttpTransportError(error.code, error.message.replace(url, shown));
    }
  }
  throw new Error(`the server has redirected the request more than ${REDIRECTS_MAX} times`);
}
