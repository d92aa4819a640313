import { createHash } from 'node:crypto';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { fullDataKey, fullName } from '../../../src/backup/format/object-keys.ts';
import { readWhole } from '../../../src/backup/store/store-port.ts';
import { openS3ArchiveStore, type S3ArchiveStore } from '../../../src/runtime/archive/s3-archive-store.ts';
import type { S3Credentials } from '../../../src/runtime/archive/s3-client.ts';
import { clock } from '../../wait.ts';

/*
 * Behaviour of other S3 servers than the one in the other tests. Each test has its own server, which keeps objects in
 * memory and has one oddity.
 */

const never = new AbortController().signal;
const put = { ifAbsent: true, signal: never };
const PART_BYTES = 8 * 1024 * 1024;
const DAY_MS = 86_400_000;

type Answer = ServerResponse;
interface Request {
  readonly method: string;
  readonly key: string;
  readonly query: URLSearchParams;
  readonly headers: IncomingMessage['headers'];
  readonly body: Buffer;
}
/** Returns whether it has answered. If not, the normal server does. */
type Oddity = (request: Request, answer: Answer) => boolean;

const objects = new Map<string, Buffer>();
let uploads: { key: string; initiated: Date; parts: Map<number, Buffer> }[] = [];
let oddity: Oddity = () => false;
let requests: Request[] = [];
let store: S3ArchiveStore | null = null;
let endpoint = '';

const xml = (answer: Answer, status: number, body: string): true => {
  answer.writeHead(status, { 'content-type': 'application/xml' }).end(`<?xml version="1.0"?>${body}`);
  return true;
};
const reject = (answer: Answer, status: number, code: string): true =>
  xml(answer, status, `<Error><Code>${code}</Code><Message>injected error</Message></Error>`);

function plain({ method, key, query, headers, body }: Request, answer: Answer): true {
  const part = query.get('partNumber');
  const id = Number(query.get('uploadId') ?? -1);
  const bytes = objects.get(key);
  if (query.has('list-type')) return list(query, answer);
  if (method === 'GET' && query.has('uploads')) return listUploads(query, answer);
  if (method === 'POST' && query.has('uploads')) {
    uploads.push({ key, initiated: new Date(), parts: new Map() });
    return xml(
      answer,
      200,
      `<InitiateMultipartUploadResult><UploadId>${uploads.length - 1}</UploadId></InitiateMultipartUploadResult>`,
    );
  }
  if (part !== null) {
    uploads[id]?.parts.set(Number(part), body);
    answer.writeHead(200, { etag: `"${part}"` }).end();
    return true;
  }
  if (method === 'POST') return complete(id, answer);
  if (method === 'DELETE') {
    if (id >= 0) uploads = uploads.filter((_, index) => index !== id);
    else objects.delete(key);
    answer.writeHead(204).end();
    return true;
  }
  if (method === 'PUT') {
    if (headers['if-none-match'] === '*' && bytes !== undefined) {
      return reject(answer, 412, 'PreconditionFailed');
    }
    objects.set(key, body);
    answer.writeHead(200, { etag: '"e"' }).end();
    return true;
  }
  if (bytes === undefined) return reject(answer, 404, 'NoSuchKey');
  return send(bytes, headers, answer);
}

function send(bytes: Buffer, headers: IncomingMessage['headers'], answer: Answer): true {
  const [, from, to] = /bytes=(\d+)-(\d*)/.exec(headers.range ?? '') ?? [];
  if (from === undefined) {
    answer.writeHead(200, { etag: '"e"', 'content-length': bytes.byteLength }).end(bytes);
    return true;
  }
  const last = to === '' ? bytes.byteLength - 1 : Number(to);
  const range = `bytes ${from}-${last}/${bytes.byteLength}`;
  answer.writeHead(206, { etag: '"e"', 'content-range': range });
  answer.end(bytes.subarray(Number(from), last + 1));
  return true;
}

function complete(id: number, answer: Answer): true {
  const upload = uploads[id];
  if (upload === undefined) return reject(answer, 404, 'NoSuchUpload');
  objects.set(upload.key, Buffer.concat([...upload.parts.values()]));
  uploads.splice(id, 1);
  return xml(
    answer,
    200,
    '<CompleteMultipartUploadResult><ETag>"e-2"</ETag></CompleteMultipartUploadResult>',
  );
}

/** Lists seven keys per page. */
function list(query: URLSearchParams, answer: Answer): true {
  const after = query.get('continuation-token') ?? query.get('start-after') ?? '';
  const found = [...objects.keys()]
    .filter((key) => key.startsWith(query.get('prefix') ?? '') && key > after)
    .toSorted();
  const page = found.slice(0, 7);
  const contents = page.map((key) => `<Contents><Key>${key}</Key></Contents>`).join('');
  const more = found.length > 7 ? `<NextContinuationToken>${page.at(-1)}</NextContinuationToken>` : '';
  return xml(answer, 200, `<ListBucketResult>${contents}${more}</ListBucketResult>`);
}

function listUploads(query: URLSearchParams, answer: Answer): true {
  const shown = uploads
    .map(({ key, initiated }, id) => ({ key, initiated: initiated.toISOString(), id }))
    .filter(({ key }) => key.startsWith(query.get('prefix') ?? ''))
    .map(
      ({ key, initiated, id }) =>
        `<Upload><Key>${key}</Key><UploadId>${id}</UploadId><Initiated>${initiated}</Initiated></Upload>`,
    );
  return xml(answer, 200, `<ListMultipartUploadsResult>${shown.join('')}</ListMultipartUploadsResult>`);
}

const server = createServer((request, answer) => {
  const parts: Buffer[] = [];
  request.on('data', (part: Buffer) => parts.push(part));
  request.on('end', () => {
    const { pathname, searchParams: query } = new URL(request.url ?? '', 'http://any');
    const { method = '', headers } = request;
    const key = decodeURIComponent(pathname.replace(/^\/bucket\/?/, ''));
    const received = { method, key, query, headers, body: Buffer.concat(parts) };
    requests.push(received);
    if (!oddity(received, answer)) plain(received, answer);
  });
});

beforeEach(async () => {
  objects.clear();
  [uploads, requests, oddity] = [[], [], () => false];
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
});
afterEach(async () => {
  store?.close();
  server.closeAllConnections();
  await new Promise((resolve) => server.close(resolve));
});

async function open(
  options: {
    readonly idleMsMax?: number;
    readonly partBytes?: number;
    readonly credentials?: S3Credentials | null;
  } = {},
): Promise<S3ArchiveStore> {
  const { credentials = { accessKeyId: 'test', secretAccessKey: 'secret' }, ...more } = options;
  const place = { bucket: 'bucket', prefix: '', endpoint, region: 'us-east-1', pathStyle: true };
  store = await openS3ArchiveStore({ ...place, caCertificates: null, credentials }, never, more);
  return store;
}
async function* parts(count: number) {
  for (let at = 0; at < count; at += 1) yield await Promise.resolve(Buffer.alloc(1_000_000, at));
}
/** Applies only once, to the first request that matches. */
function once(isIt: (request: Request) => boolean, work: (answer: Answer, request: Request) => true): Oddity {
  let isDone = false;
  return (request, answer) => {
    if (isDone || !isIt(request)) return false;
    isDone = true;
    return work(answer, request);
  };
}
const isComplete = ({ method, query }: Request): boolean => method === 'POST' && query.has('uploadId');

test('if a server rejects conditional writes, the store checks whether a name exists before it writes', async () => {
  oddity = ({ headers }, answer) =>
    headers['if-none-match'] === undefined ? false : reject(answer, 501, 'NotImplemented');
  const opened = await open();
  expect(opened.isConditional).toBe(false);
  expect([...objects.keys()]).toEqual([]);
  await opened.put('a', Buffer.from('x'), put);
  await expect(opened.put('a', Buffer.from('y'), put)).rejects.toMatchObject({ code: 'exists' });
  await opened.put('large', parts(18), put);
  expect((await opened.head('large', never))?.sizeBytes).toBe(18_000_000);
});

test('if the clock of a server differs by much, the request is repeated with its time', async () => {
  const skewMs = 3_600_000;
  oddity = ({ headers }, answer) => {
    const [, year, month, day, hour, minute, second] =
      /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z$/.exec(String(headers['x-amz-date'])) ?? [];
    const signedMs = Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`);
    answer.setHeader('date', new Date(clock.wallMs() + skewMs).toUTCString());
    if (Math.abs(signedMs - clock.wallMs() - skewMs) < 900_000) return false;
    return reject(answer, 403, 'RequestTimeTooSkewed');
  };
  const opened = await open();
  await opened.put('a', Buffer.from('x'), put);
  expect((await readWhole(opened, 'a', { bytesMax: 9, signal: never })).toString()).toBe('x');
});

test('an upload in parts succeeds, also if the last answer was lost', async () => {
  const opened = await open();
  oddity = once(isComplete, (answer, { query }) => {
    const { socket } = answer;
    complete(Number(query.get('uploadId')), { writeHead: () => ({ end: () => undefined }) } as never);
    socket?.destroy();
    return true;
  });
  expect(await opened.put('large', parts(18), put)).toEqual({ key: 'large', sizeBytes: 18_000_000 });
  expect(requests.filter(isComplete)).toHaveLength(2);
  expect((await readWhole(opened, 'large', { bytesMax: 1e8, signal: never })).byteLength).toBe(18_000_000);
});

test('a write succeeds, also if its answer was lost, unless another writer has the name', async () => {
  const opened = await open();
  const lost = (bytes: Buffer | null) =>
    once(
      ({ method }) => method === 'PUT',
      (answer, { key, body }) => {
        objects.set(key, bytes ?? body);
        answer.socket?.destroy();
        return true;
      },
    );
  oddity = lost(null);
  await opened.put('a', Buffer.from('mine'), put);
  oddity = lost(Buffer.from('other'));
  await expect(opened.put('b', Buffer.from('mine'), put)).rejects.toMatchObject({ code: 'exists' });
  oddity = lost(Buffer.from('mine, and more'));
  await expect(opened.put('c', Buffer.from('mine'), put)).rejects.toMatchObject({ code: 'exists' });
});

test('an upload fails if its parts are lost before the end', async () => {
  const opened = await open();
  oddity = once(isComplete, (answer) => {
    uploads = [];
    answer.socket?.destroy();
    return true;
  });
  await expect(opened.put('large', parts(18), put)).rejects.toMatchObject({ code: 'not-found' });
  expect(await opened.head('large', never)).toBeNull();
});

test('an error in an answer with status 200 counts as an error, and the request is repeated', async () => {
  const opened = await open();
  oddity = once(isComplete, (answer) => reject(answer, 200, 'InternalError'));
  await opened.put('large', parts(18), put);
  expect(requests.filter(isComplete)).toHaveLength(2);
  expect((await opened.head('large', never))?.sizeBytes).toBe(18_000_000);
});

test('bytes are written in one request with the condition, whatever their size', async () => {
  const opened = await open();
  await opened.put('segment', Buffer.alloc(PART_BYTES * 2, 1), put);
  expect(requests.filter(({ method }) => method === 'POST')).toEqual([]);
  await expect(opened.put('segment', Buffer.alloc(PART_BYTES * 2, 2), put)).rejects.toMatchObject({
    code: 'exists',
  });
  expect(objects.get('segment')?.[0]).toBe(1);
});

test('only unfinished uploads of archives are aborted', async () => {
  const initiated = new Date(clock.wallMs() - 2 * DAY_MS);
  const own = fullDataKey(1, fullName(5, 1));
  const others = ['film.mp4', 'epochs/notes', 'a/epochs/00000001/fulls/000000000000005-00000001/data'];
  uploads = [own, ...others].map((key) => ({ key, initiated, parts: new Map() }));
  await open();
  expect(uploads.map(({ key }) => key)).toEqual(others);
});

test('names are listed in pages', async () => {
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
  oddity = once(
    ({ method, key }) => method === 'GET' && key === 'a',
    (answer) => {
      answer.writeHead(200, { etag: '"e"', 'content-length': bytes.byteLength });
      answer.write(bytes.subarray(0, 100_000));
      return true;
    },
  );
  expect((await readWhole(opened, 'a', { bytesMax: 1e6, signal: never })).equals(bytes)).toBe(true);
});

test('a server that ignores ranges is reported, and its answer is not used', async () => {
  const opened = await open();
  objects.set('a', Buffer.from('0123456789'));
  oddity = ({ method, headers }, answer) =>
    method === 'GET' && headers.range !== undefined
      ? send(objects.get('a') ?? Buffer.alloc(0), {}, answer)
      : false;
  const read = async () => {
    for await (const _ of opened.read('a', { range: { offset: 3, length: 2 }, signal: never }));
  };
  await expect(read()).rejects.toMatchObject({ code: 'unsuitable' });
});

test('a bucket with Object Lock accepts objects and parts, since each has a checksum', async () => {
  oddity = ({ method, headers, body }, answer) => {
    const checksum = createHash('md5').update(body).digest('base64');
    return method === 'PUT' && headers['content-md5'] !== checksum && reject(answer, 400, 'InvalidRequest');
  };
  const opened = await open();
  await opened.put('small', Buffer.from('x'), put);
  await opened.put('large', parts(18), put);
  expect([...objects.keys()]).toEqual(['small', 'large']);
});

test('a server that requires parts of one size, as R2, accepts an upload in many parts', async () => {
  const opened = await open({ partBytes: 10 });
  const sizes = new Set<number>();
  oddity = ({ query, body }) => {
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

test('a final rejection is reported at once, with the message of the server', async () => {
  const opened = await open();
  requests = [];
  oddity = (_, answer) => reject(answer, 400, 'KeyTooWeird');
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
])('the message of a proxy that answers instead of the server is reported too: %s', async ([, page = '']) => {
  const opened = await open();
  oddity = (_, answer) => {
    answer.writeHead(400, { 'content-type': 'text/html' }).end(page);
    return true;
  };
  await expect(opened.put('a', Buffer.from('x'), put)).rejects.toMatchObject({
    code: 'unsuitable',
    message: 'a could not be stored in s3://bucket/: the server returned 400 Blocked Ask the network team',
  });
});

test('a temporary rejection is followed by a retry', async () => {
  const opened = await open();
  for (const [status, code] of [
    [400, 'RequestTimeout'],
    [409, 'ConditionalRequestConflict'],
    [429, 'TooManyRequests'],
  ] as const) {
    oddity = once(
      ({ method }) => method === 'PUT',
      (answer) => reject(answer, status, code),
    );
    await opened.put(code.toLowerCase(), Buffer.from('x'), put);
  }
  expect(objects.size).toBe(3);
});

test.for([
  [400, 'AuthorizationHeaderMalformed'],
  [301, 'PermanentRedirect'],
  [307, 'TemporaryRedirect'],
] as const)('the region that a server names in a rejection is used: %i %s', async ([status, code]) => {
  oddity = ({ headers }, answer) => {
    if (headers.authorization?.includes('/eu-west-1/') === true) return false;
    answer.setHeader('x-amz-bucket-region', 'eu-west-1');
    return reject(answer, status, code);
  };
  const opened = await open();
  await opened.put('a', Buffer.from('x'), put);
  expect(await opened.head('a', never)).toEqual({ key: 'a', sizeBytes: 1 });
  // Only the first request was sent to the wrong region.
  expect(requests.filter(({ headers }) => headers.authorization?.includes('/us-east-1/'))).toHaveLength(1);
});

test('credentials that were renewed in the user’s file are used when the old ones have expired', async () => {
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
  vi.stubEnv('AWS_SHARED_CREDENTIALS_FILE', file);
  vi.stubEnv('AWS_CONFIG_FILE', '/nowhere');
  try {
    await write('first');
    const opened = await open({ credentials: null });
    oddity = ({ method, headers }, answer) => {
      if (headers['x-amz-security-token'] === 'second') return false;
      // An answer to HEAD has no body with a reason.
      if (method === 'HEAD') answer.writeHead(400).end();
      else reject(answer, 400, 'ExpiredToken');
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
});
