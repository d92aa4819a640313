import { createHash } from 'node:crypto';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { lookAt, placesIn } from '../../../src/archiving/places.ts';
import { fullDataKey, fullName } from '../../../src/backup/format/object-keys.ts';
import { partsOf, readWhole } from '../../../src/backup/store/store-port.ts';
import { resolveOptions } from '../../../src/protocol/options/option-sources.ts';
import { objectionToFirstStart } from '../../../src/reconcile/places/without-record.ts';
import { openS3ArchiveStore, type S3ArchiveStore } from '../../../src/runtime/archive/s3-archive-store.ts';
import { IDLE_MS_MAX, type S3Location } from '../../../src/runtime/archive/s3-client.ts';
import { readCredentialsFile } from '../../../src/runtime/archive/s3-credentials-file.ts';
import { archiveAccessOf } from '../../../src/runtime/archive/scheduler-archive.ts';
import { record } from '../../framework/fixtures.ts';
import { clock } from '../../wait.ts';

/*
 * Covers the quirks of S3 servers other than versitygw, which the other S3 tests use. Each test runs an in-memory
 * server that simulates one quirk.
 */

const never = new AbortController().signal;
const put = { ifAbsent: true, signal: never };
const PART_BYTES = 8 * 1024 * 1024;
const DAY_MS = 86_400_000;

type Response = ServerResponse;
interface Request {
  readonly method: string;
  readonly key: string;
  readonly query: URLSearchParams;
  readonly headers: IncomingMessage['headers'];
  readonly body: Buffer;
}
/** Returns true if it handled the request. Otherwise the default handler responds. */
type Quirk = (request: Request, response: Response) => boolean;

const objects = new Map<string, Buffer>();
let uploads: { key: string; initiated: Date; parts: Map<number, Buffer> }[] = [];
let quirk: Quirk = () => false;
let requests: Request[] = [];
let store: S3ArchiveStore | null = null;
let endpoint = '';

const xml = (response: Response, status: number, body: string): true => {
  response.writeHead(status, { 'content-type': 'application/xml' }).end(`<?xml version="1.0"?>${body}`);
  return true;
};
const reject = (response: Response, status: number, code: string): true =>
  xml(response, status, `<Error><Code>${code}</Code><Message>injected error</Message></Error>`);

function defaultHandler({ method, key, query, headers, body }: Request, response: Response): true {
  const part = query.get('partNumber');
  const id = Number(query.get('uploadId') ?? -1);
  const bytes = objects.get(key);
  if (query.has('list-type')) return list(query, response);
  if (method === 'GET' && query.has('uploads')) return listUploads(query, response);
  if (method === 'POST' && query.has('uploads')) {
    uploads.push({ key, initiated: new Date(), parts: new Map() });
    return xml(
      response,
      200,
      `<InitiateMultipartUploadResult><UploadId>${uploads.length - 1}</UploadId></InitiateMultipartUploadResult>`,
    );
  }
  if (part !== null) {
    uploads[id]?.parts.set(Number(part), body);
    response.writeHead(200, { etag: `"${part}"` }).end();
    return true;
  }
  if (method === 'POST') return complete(id, response);
  if (method === 'DELETE') {
    if (id >= 0) uploads = uploads.filter((_, index) => index !== id);
    else objects.delete(key);
    response.writeHead(204).end();
    return true;
  }
  if (method === 'PUT') {
    if (headers['if-none-match'] === '*' && bytes !== undefined) {
      return reject(response, 412, 'PreconditionFailed');
    }
    objects.set(key, body);
    response.writeHead(200, { etag: '"e"' }).end();
    return true;
  }
  if (bytes === undefined) return reject(response, 404, 'NoSuchKey');
  return send(bytes, headers, response);
}

function send(bytes: Buffer, headers: IncomingMessage['headers'], response: Response): true {
  const [, from, to] = /bytes=(\d+)-(\d*)/.exec(headers.range ?? '') ?? [];
  if (from === undefined) {
    response.writeHead(200, { etag: '"e"', 'content-length': bytes.byteLength }).end(bytes);
    return true;
  }
  const last = to === '' ? bytes.byteLength - 1 : Number(to);
  const range = `bytes ${from}-${last}/${bytes.byteLength}`;
  response.writeHead(206, { etag: '"e"', 'content-range': range });
  response.end(bytes.subarray(Number(from), last + 1));
  return true;
}

function complete(id: number, response: Response): true {
  const upload = uploads[id];
  if (upload === undefined) return reject(response, 404, 'NoSuchUpload');
  objects.set(upload.key, Buffer.concat([...upload.parts.values()]));
  uploads.splice(id, 1);
  return xml(
    response,
    200,
    '<CompleteMultipartUploadResult><ETag>"e-2"</ETag></CompleteMultipartUploadResult>',
  );
}

/** Lists up to seven keys per page. */
function list(query: URLSearchParams, response: Response): true {
  const after = query.get('continuation-token') ?? query.get('start-after') ?? '';
  const found = [...objects.keys()]
    .filter((key) => key.startsWith(query.get('prefix') ?? '') && key > after)
    .toSorted();
  const page = found.slice(0, Math.min(7, Number(query.get('max-keys') ?? 7)));
  const contents = page.map((key) => `<Contents><Key>${key}</Key></Contents>`).join('');
  const more =
    found.length > page.length ? `<NextContinuationToken>${page.at(-1)}</NextContinuationToken>` : '';
  return xml(response, 200, `<ListBucketResult>${contents}${more}</ListBucketResult>`);
}

function listUploads(query: URLSearchParams, response: Response): true {
  const shown = uploads
    .map(({ key, initiated }, id) => ({ key, initiated: initiated.toISOString(), id }))
    .filter(({ key }) => key.startsWith(query.get('prefix') ?? ''))
    .map(
      ({ key, initiated, id }) =>
        `<Upload><Key>${key}</Key><UploadId>${id}</UploadId><Initiated>${initiated}</Initiated></Upload>`,
    );
  return xml(response, 200, `<ListMultipartUploadsResult>${shown.join('')}</ListMultipartUploadsResult>`);
}

let onData: (sizeBytes: number) => void = () => undefined;

const server = createServer((request, response) => {
  const parts: Buffer[] = [];
  request.on('data', (part: Buffer) => {
    parts.push(part);
    onData(part.byteLength);
  });
  request.on('end', () => {
    const { pathname, searchParams: query } = new URL(request.url ?? '', 'http://any');
    const { method = '', headers } = request;
    const key = decodeURIComponent(pathname.replace(/^\/bucket\/?/, ''));
    const received = { method, key, query, headers, body: Buffer.concat(parts) };
    requests.push(received);
    if (!quirk(received, response)) defaultHandler(received, response);
  });
});

beforeEach(async () => {
  objects.clear();
  [uploads, requests, quirk, onData] = [[], [], () => false, () => undefined];
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
});
afterEach(async () => {
  vi.useRealTimers();
  store?.close();
  server.closeAllConnections();
  await new Promise((resolve) => server.close(resolve));
});

async function open(
  options: {
    readonly readOnly?: boolean;
    readonly idleMsMax?: number;
    readonly partBytes?: number;
    readonly credentials?: S3Location['credentials'];
  } = {},
): Promise<S3ArchiveStore> {
  const { credentials = { accessKeyId: 'test', secretAccessKey: 'secret' }, ...more } = options;
  const location = { bucket: 'bucket', prefix: '', endpoint, region: 'us-east-1', pathStyle: true };
  store = await openS3ArchiveStore({ ...location, caCertificates: null, credentials }, never, more);
  return store;
}
async function* parts(count: number) {
  for (let at = 0; at < count; at += 1) yield await Promise.resolve(Buffer.alloc(1_000_000, at));
}
/** Creates a quirk that affects only the first matching request. */
function once(
  matches: (request: Request) => boolean,
  work: (response: Response, request: Request) => true,
): Quirk {
  let isDone = false;
  return (request, response) => {
    if (isDone || !matches(request)) return false;
    isDone = true;
    return work(response, request);
  };
}
const isComplete = ({ method, query }: Request): boolean => method === 'POST' && query.has('uploadId');

test('if a server rejects conditional writes, the store checks whether the key exists before writing', async () => {
  quirk = ({ headers }, response) =>
    headers['if-none-match'] === undefined ? false : reject(response, 501, 'NotImplemented');
  const opened = await open();
  expect(opened.capabilities.isConditional).toBe(false);
  expect([...objects.keys()]).toEqual([]);
  await opened.put('a', Buffer.from('x'), put);
  await expect(opened.put('a', Buffer.from('y'), put)).rejects.toMatchObject({ code: 'exists' });
  await opened.put('large', parts(18), put);
  expect((await opened.head('large', never))?.sizeBytes).toBe(18_000_000);
});

test('a request rejected for clock skew is retried using the server’s time', async () => {
  const skewMs = 3_600_000;
  quirk = ({ headers }, response) => {
    const [, year, month, day, hour, minute, second] =
      /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z$/.exec(String(headers['x-amz-date'])) ?? [];
    const signedMs = Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`);
    response.setHeader('date', new Date(clock.wallMs() + skewMs).toUTCString());
    if (Math.abs(signedMs - clock.wallMs() - skewMs) < 900_000) return false;
    return reject(response, 403, 'RequestTimeTooSkewed');
  };
  const opened = await open();
  await opened.put('a', Buffer.from('x'), put);
  expect((await readWhole(opened, 'a', { bytesMax: 9, signal: never })).toString()).toBe('x');
});

test('a multipart upload succeeds even if the final response is lost', async () => {
  const opened = await open();
  quirk = once(isComplete, (response, { query }) => {
    const { socket } = response;
    complete(Number(query.get('uploadId')), { writeHead: () => ({ end: () => undefined }) } as never);
    socket?.destroy();
    return true;
  });
  expect(await opened.put('large', parts(18), put)).toEqual({ key: 'large', sizeBytes: 18_000_000 });
  expect(requests.filter(isComplete)).toHaveLength(2);
  expect((await readWhole(opened, 'large', { bytesMax: 1e8, signal: never })).byteLength).toBe(18_000_000);
});

test('a write whose response is lost succeeds unless another writer created the key', async () => {
  const opened = await open();
  const lost = (bytes: Buffer | null) =>
    once(
      ({ method }) => method === 'PUT',
      (response, { key, body }) => {
        objects.set(key, bytes ?? body);
        response.socket?.destroy();
        return true;
      },
    );
  quirk = lost(null);
  await opened.put('a', Buffer.from('mine'), put);
  quirk = lost(Buffer.from('other'));
  await expect(opened.put('b', Buffer.from('mine'), put)).rejects.toMatchObject({ code: 'exists' });
  quirk = lost(Buffer.from('mine, and more'));
  await expect(opened.put('c', Buffer.from('mine'), put)).rejects.toMatchObject({ code: 'exists' });
});

test('an upload fails if its parts are lost before it completes', async () => {
  const opened = await open();
  quirk = once(isComplete, (response) => {
    uploads = [];
    response.socket?.destroy();
    return true;
  });
  await expect(opened.put('large', parts(18), put)).rejects.toMatchObject({ code: 'not-found' });
  expect(await opened.head('large', never)).toBeNull();
});

test('a request is retried if the body of a 200 response contains an error', async () => {
  const opened = await open();
  quirk = once(isComplete, (response) => reject(response, 200, 'InternalError'));
  await opened.put('large', parts(18), put);
  expect(requests.filter(isComplete)).toHaveLength(2);
  expect((await opened.head('large', never))?.sizeBytes).toBe(18_000_000);
});

test('a buffer of any size is written in a single conditional request', async () => {
  const opened = await open();
  await opened.put('segment', Buffer.alloc(PART_BYTES * 2, 1), put);
  expect(requests.filter(({ method }) => method === 'POST')).toEqual([]);
  await expect(opened.put('segment', Buffer.alloc(PART_BYTES * 2, 2), put)).rejects.toMatchObject({
    code: 'exists',
  });
  expect(objects.get('segment')?.[0]).toBe(1);
});

test('stale uploads are aborted only if they belong to the archive', async () => {
  const initiated = new Date(clock.wallMs() - 2 * DAY_MS);
  const own = fullDataKey(1, fullName(5, 1));
  const others = ['film.mp4', 'epochs/notes', 'a/epochs/00000001/fulls/000000000000005-00000001/data'];
  uploads = [own, ...others].map((key) => ({ key, initiated, parts: new Map() }));
  await open();
  expect(uploads.map(({ key }) => key)).toEqual(others);
});

test('key listings are paginated', async () => {
  const opened = await open();
  const keys = Array.from({ length: 50 }, (_, at) => `k/${String(at).padStart(3, '0')}`);
  for (const key of keys) objects.set(key, Buffer.of(1));
  const found: string[] = [];
  for await (const { key } of opened.list('k/', { after: 'k/009', signal: never })) found.push(key);
  expect(found).toEqual(keys.slice(10));
});

test('a read that stalls continues on another connection', async () => {
  const opened = await open({ idleMsMax: 200 });
  const bytes = Buffer.alloc(500_000, 7);
  objects.set('a', bytes);
  quirk = once(
    ({ method, key }) => method === 'GET' && key === 'a',
    (response) => {
      response.writeHead(200, { etag: '"e"', 'content-length': bytes.byteLength });
      response.write(bytes.subarray(0, 100_000));
      return true;
    },
  );
  expect((await readWhole(opened, 'a', { bytesMax: 1e6, signal: never })).equals(bytes)).toBe(true);
});

test('a server that ignores ranges is reported, and its response is discarded', async () => {
  const opened = await open();
  objects.set('a', Buffer.from('0123456789'));
  quirk = ({ method, headers }, response) =>
    method === 'GET' && headers.range !== undefined
      ? send(objects.get('a') ?? Buffer.alloc(0), {}, response)
      : false;
  const read = async () => {
    for await (const _ of opened.read('a', { range: { offset: 3, length: 2 }, signal: never }));
  };
  await expect(read()).rejects.toMatchObject({ code: 'unsuitable' });
});

test('a bucket with Object Lock accepts objects and parts, since each has a checksum', async () => {
  quirk = ({ method, headers, body }, response) => {
    const checksum = createHash('md5').update(body).digest('base64');
    return method === 'PUT' && headers['content-md5'] !== checksum && reject(response, 400, 'InvalidRequest');
  };
  const opened = await open();
  await opened.put('small', Buffer.from('x'), put);
  await opened.put('large', parts(18), put);
  expect([...objects.keys()]).toEqual(['small', 'large']);
});

test('a bucket is noticed to keep versions from its next write on', async () => {
  const opened = await open();
  expect(opened.capabilities.keepsVersions).toBe(false);

  for (const version of ['3sL4kqtJ', 'null']) {
    quirk = (_request, response) => {
      response.setHeader('x-amz-version-id', version);
      return false;
    };
    await opened.put('a', Buffer.from('x'), { ...put, ifAbsent: false });
    expect(opened.capabilities.keepsVersions).toBe(version !== 'null');
  }
});

test('a server that requires equal part sizes, such as R2, accepts a multipart upload', async () => {
  const opened = await open({ partBytes: 10 });
  const sizes = new Set<number>();
  quirk = ({ query, body }) => {
    if (query.has('partNumber')) sizes.add(body.byteLength);
    return false;
  };
  const content = Buffer.alloc(1_003, 1);
  const sent = (async function* () {
    yield await Promise.resolve(content);
  })();
  await opened.put('large', sent, put);
  expect(objects.get('large')).toEqual(content);
  expect(sizes).toEqual(new Set([10, 3]));
});

test('a permanent error is reported with the server’s message and is not retried', async () => {
  const opened = await open();
  requests = [];
  quirk = (_, response) => reject(response, 400, 'KeyTooWeird');
  await expect(opened.put('a', Buffer.from('x'), put)).rejects.toMatchObject({
    code: 'unsuitable',
    message: 'a could not be stored in s3://bucket/: the server returned 400 KeyTooWeird: injected error',
  });
  expect(requests).toHaveLength(1);
});

test.for([
  ['a page', '<html><head><title>Blocked</title></head><body>Ask the network team</body></html>'],
  ['a broken page', '<html><title>Blocked</title><hr> Ask the network team</html>'],
  ['a line', 'Blocked Ask the network team'],
])('the error includes the text of a proxy’s error response: %s', async ([, page = '']) => {
  const opened = await open();
  quirk = (_, response) => {
    response.writeHead(400, { 'content-type': 'text/html' }).end(page);
    return true;
  };
  await expect(opened.put('a', Buffer.from('x'), put)).rejects.toMatchObject({
    code: 'unsuitable',
    message: 'a could not be stored in s3://bucket/: the server returned 400 Blocked Ask the network team',
  });
});

test('a request is retried after a transient error', async () => {
  const opened = await open();
  for (const [status, code] of [
    [400, 'RequestTimeout'],
    [409, 'ConditionalRequestConflict'],
    [429, 'TooManyRequests'],
  ] as const) {
    quirk = once(
      ({ method }) => method === 'PUT',
      (response) => reject(response, status, code),
    );
    await opened.put(code.toLowerCase(), Buffer.from('x'), put);
  }
  expect(objects.size).toBe(3);
});

test.for([
  [400, 'AuthorizationHeaderMalformed'],
  [301, 'PermanentRedirect'],
  [307, 'TemporaryRedirect'],
] as const)('the store switches to the region in an error response: %i %s', async ([status, code]) => {
  quirk = ({ headers }, response) => {
    if (headers.authorization?.includes('/eu-west-1/') === true) return false;
    response.setHeader('x-amz-bucket-region', 'eu-west-1');
    return reject(response, status, code);
  };
  const opened = await open();
  await opened.put('a', Buffer.from('x'), put);
  expect(await opened.head('a', never)).toEqual({ key: 'a', sizeBytes: 1 });
  // Only the first request was sent to the wrong region.
  expect(requests.filter(({ headers }) => headers.authorization?.includes('/us-east-1/'))).toHaveLength(1);
});

test('the store switches the region although the server returns only for the last retry', async () => {
  const opened = await open();
  let outage = 5;
  quirk = ({ headers }, response) => {
    outage -= 1;
    if (outage >= 0) return reject(response, 503, 'SlowDown');
    if (headers.authorization?.includes('/eu-west-1/') === true) return false;

    response.setHeader('x-amz-bucket-region', 'eu-west-1');
    return reject(response, 400, 'AuthorizationHeaderMalformed');
  };

  await opened.put('a', Buffer.from('x'), put);
  expect(objects.size).toBe(1);
});

test.for(['AWS_SHARED_CREDENTIALS_FILE', 'an option'])(
  'the credentials file in %s is read again when the credentials expire',
  async (source) => {
    const directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-credentials-'));
    const file = join(directory, 'credentials');
    const write = async (token: string): Promise<void> => {
      const lines = [
        '[default]',
        'aws_access_key_id = a',
        'aws_secret_access_key = b',
        `aws_session_token = ${token}`,
      ];
      await writeFile(file, lines.join('\n'));
    };
    for (const name of ['AWS_PROFILE', 'AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY'])
      vi.stubEnv(name, undefined);
    const isOption = source === 'an option';
    vi.stubEnv('AWS_SHARED_CREDENTIALS_FILE', isOption ? '/nowhere' : file);
    vi.stubEnv('AWS_CONFIG_FILE', '/nowhere');
    try {
      await write('first');
      const opened = await open({ credentials: isOption ? () => readCredentialsFile(file) : null });
      quirk = ({ method, headers }, response) => {
        if (headers['x-amz-security-token'] === 'second') return false;
        // A HEAD response has no body, so it cannot include the error code.
        if (method === 'HEAD') response.writeHead(400).end();
        else reject(response, 400, 'ExpiredToken');
        return true;
      };
      await expect(opened.put('a', Buffer.from('x'), put)).rejects.toMatchObject({ code: 'denied' });
      await write('second');
      expect(await opened.head('a', never)).toBeNull();
      await opened.put('a', Buffer.from('x'), put);
      expect(objects.size).toBe(1);
    } finally {
      vi.unstubAllEnvs();
      await rm(directory, { recursive: true });
    }
  },
);

const KEYS = ['a', 'b', 'c'];
const keysIn = async (bucket: S3ArchiveStore, after = ''): Promise<string[]> =>
  (await Array.fromAsync(bucket.list('', { after, signal: never }))).map(({ key }) => key);
const page = (response: Response, keys: readonly string[], more: string): true =>
  xml(
    response,
    200,
    `<ListBucketResult>${more}${keys.map((key) => `<Contents><Key>${key}</Key></Contents>`).join('')}</ListBucketResult>`,
  );
const truncated = (is: boolean): string => `<IsTruncated>${is}</IsTruncated>`;

test.for(['', 'stale'])('a listing ends at a last page that has the token "%s"', async (token) => {
  const bucket = await open();
  quirk = (_, response) =>
    page(response, KEYS, `${truncated(false)}<NextContinuationToken>${token}</NextContinuationToken>`);
  expect(await keysIn(bucket)).toEqual(KEYS);
});

test('a listing goes on after a page that is cut short but has no token', async () => {
  const bucket = await open();
  quirk = ({ query }, response) => {
    const left = KEYS.filter((key) => key > (query.get('start-after') ?? ''));
    return page(response, left.slice(0, 1), truncated(left.length > 1));
  };
  expect(await keysIn(bucket)).toEqual(KEYS);
});

test.for([
  ['ignores start-after', KEYS, truncated(false)],
  ['repeats a page', ['c', 'd'], truncated(true)],
  ['repeats its token', [], `${truncated(true)}<NextContinuationToken>t</NextContinuationToken>`],
] as const)('a listing fails on a server that %s', async ([, keys, more]) => {
  const bucket = await open();
  quirk = (_, response) => page(response, keys, more);
  await expect(keysIn(bucket, 'b')).rejects.toMatchObject({ code: 'unsuitable' });
});

test.for([
  ['refuses that', (response: Response): true => reject(response, 501, 'NotImplemented')],
  ['only pretends to', (response: Response): true => page(response, [], '')],
] as const)('many objects are deleted, also missing ones, if the server %s', async ([, answer]) => {
  const bucket = await open();
  for (const key of KEYS.slice(1)) objects.set(key, Buffer.of(1));
  quirk = ({ method, key, query }, response) =>
    query.has('delete')
      ? answer(response)
      : method === 'DELETE' && !objects.has(key) && reject(response, 404, 'NoSuchKey');
  await bucket.removeAll?.(KEYS, never);
  expect(objects.size).toBe(0);
});

test('a frozen object counts as damaged, and its storage class is named', async () => {
  const bucket = await open();
  quirk = (_, response) =>
    xml(response, 403, '<Error><Code>InvalidObjectState</Code><StorageClass>GLACIER</StorageClass></Error>');
  await expect(readWhole(bucket, 'a', { bytesMax: 9, signal: never })).rejects.toMatchObject({
    code: 'corrupt',
    message: expect.stringContaining('GLACIER'),
  });
});

const isListing = ({ query }: Request): boolean => query.has('list-type');
/** Lists as if the request had another parameter, or none. */
const listsWith =
  (name: string, change: (value: string) => string | null): Quirk =>
  (request, response) => {
    const [{ query }, value] = [request, request.query.get(name)];
    if (!isListing(request) || value === null) return false;
    const changed = change(value);
    if (changed === null) query.delete(name);
    else query.set(name, changed);
    return list(query, response);
  };

test.for<readonly [string, Quirk]>([
  ['ignores start-after', listsWith('start-after', () => null)],
  [
    'obeys start-after only for a key that exists',
    listsWith('start-after', (key) => (objects.has(key) ? key : null)),
  ],
  [
    'lists nothing after a key that does not exist',
    listsWith('start-after', (key) => (objects.has(key) ? key : '~')),
  ],
  ['ignores its own token', listsWith('continuation-token', () => null)],
  ['ends a listing after one page', listsWith('continuation-token', () => '~')],
  ['lists new objects late', (request, response) => isListing(request) && page(response, [], '')],
  ['does not sort', (request, response) => isListing(request) && page(response, [...objects.keys()], '')],
  [
    'ignores ranges',
    ({ key, headers }, response) =>
      headers.range !== undefined && send(objects.get(key) ?? Buffer.of(), {}, response),
  ],
  [
    'sends another range',
    ({ key, headers }, response) =>
      headers.range !== undefined && send(objects.get(key) ?? Buffer.of(), { range: 'bytes=0-1' }, response),
  ],
  [
    'sends other bytes',
    ({ headers }, response) => headers.range !== undefined && send(Buffer.alloc(9), headers, response),
  ],
])('a server that %s is refused, and nothing stays there', async ([, habit]) => {
  quirk = habit;
  await expect(open()).rejects.toMatchObject({ code: 'unsuitable' });
  expect([...objects.keys()]).toEqual([]);
});

test('a refused server keeps a new cluster waiting, but an existing one may still read there', async (context) => {
  quirk = listsWith('start-after', () => null);
  context.onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv('AWS_ACCESS_KEY_ID', 'test').stubEnv('AWS_SECRET_ACCESS_KEY', 'secret');
  const s3 = ['--archive=s3://bucket', `--archive-s3-endpoint=${endpoint}`, '--archive-s3-path-style=true'];
  const { options } = resolveOptions({
    argv: ['--master=127.0.0.1:5050', ...s3],
    environment: {},
    file: null,
  });
  const access = (await archiveAccessOf(options, clock)) ?? expect.unreachable();
  const { seen } = await lookAt(placesIn(access, clock, null)[0], { clock }, never);
  expect(objectionToFirstStart([seen])).toEqual({
    message: expect.stringContaining('start-after') as string,
  });
  expect(await placesIn(access, clock, () => Promise.resolve(record()))[0].open(never)).toBeNull();
});

test('opening a bucket for reading sends no request', async () => {
  await open({ readOnly: true });
  expect(requests).toEqual([]);
});

test('the test objects and a failed upload are deleted even if a connection breaks', async () => {
  const breakOnce = (): Quirk =>
    once(
      ({ method }) => method === 'DELETE',
      (response) => response.destroy() && true,
    );
  quirk = breakOnce();
  const opened = await open({ partBytes: 10 });
  const breaks = breakOnce();
  quirk = (request, response) =>
    isComplete(request) ? reject(response, 412, 'PreconditionFailed') : breaks(request, response);
  await expect(opened.put('a', partsOf(Buffer.alloc(15)), put)).rejects.toMatchObject({ code: 'exists' });
  expect([[...objects.keys()], uploads]).toEqual([[], []]);
});

test('test objects that were left behind are deleted after a day', async () => {
  const ages = { '.probe-old': 2 * DAY_MS, '.probe-running/c': 0, 'archive.json': 2 * DAY_MS };
  const listed = Object.entries(ages).map(([key, ageMs]) => {
    objects.set(key, Buffer.of(1));
    return `<Contents><Key>${key}</Key><LastModified>${new Date(clock.wallMs() - ageMs).toISOString()}</LastModified></Contents>`;
  });
  quirk = ({ query }, response) => query.get('prefix') === '.probe-' && page(response, [], listed.join(''));
  await open();
  expect([...objects.keys()]).toEqual(['.probe-running/c', 'archive.json']);
});

const useModelTime = (): void => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });

test('an upload at 1 Mbit/s takes as long as it needs', async () => {
  const opened = await open();
  requests = [];
  useModelTime();
  onData = (sizeBytes) => void vi.advanceTimersByTime(sizeBytes / 125);
  await opened.put('pack', Buffer.alloc(5 * PART_BYTES), put);
  await opened.put('large', parts(9), put);
  expect(requests.filter(({ method }) => method === 'PUT')).toHaveLength(3);
});

test('an upload that stalls is sent again, and then fails with that cause', async () => {
  const opened = await open();
  requests = [];
  useModelTime();
  quirk = (_, response) => {
    // Once the client has given up, the pause before its next try passes.
    response.once('close', () => vi.isFakeTimers() && vi.advanceTimersByTime(5_000));
    vi.advanceTimersByTime(IDLE_MS_MAX);
    return true;
  };
  const failure = await opened.put('a', Buffer.alloc(100_000), put).catch((error: unknown) => error);
  expect(failure).toMatchObject({
    message: expect.stringContaining('made no progress'),
    hint: expect.stringContaining('The connection was open'),
  });
  expect(requests.length).toBeGreaterThan(1);
});

test('a download continues on another connection after a silence, but not because its reader is slow', async () => {
  const opened = await open();
  objects.set('a', Buffer.from('first, second, third'));
  let stalled: Response | undefined;
  quirk = once(
    ({ key }) => key === 'a',
    (response) => {
      stalled = response.writeHead(200, { etag: '"e"', 'content-length': 20 });
      return stalled.write('first, ') || true;
    },
  );
  useModelTime();
  const reader = opened.read('a', { signal: never })[Symbol.asyncIterator]();
  await reader.next();
  vi.advanceTimersByTime(60_000);
  stalled?.write('SECOND, ');
  expect(String((await reader.next()).value)).toBe('SECOND, ');
  const last = reader.next();
  await vi.advanceTimersByTimeAsync(21_000);
  vi.useRealTimers();
  expect(String((await last).value)).toBe('third');
});
