import { execFile } from 'node:child_process';
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { PutBucketPolicyCommand, S3Client } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { readWhole } from '../../../src/backup/store/store-port.ts';
import { openS3ArchiveStore } from '../../../src/runtime/archive/s3-archive-store.ts';
import { type S3Proxy, startS3Proxy } from './s3-proxy.ts';
import { type S3Server, s3ServerProgram, startS3Server } from './s3-server.ts';

/** Tests the permissions listed in docs/s3.md against an S3 server that enforces them. */

interface Policy {
  readonly Statement: readonly { readonly Action: readonly string[]; readonly Resource: string }[];
}

const program = s3ServerProgram();
const never = new AbortController().signal;
const user = { accessKeyId: 'scheduler', secretAccessKey: 'schedulersecret' };
const text = await readFile(join(import.meta.dirname, '../../../docs/s3.md'), 'utf8');
const [, listed = ''] = /## Permissions.*?```json\n(.*?)```/s.exec(text) ?? [];
const policy = JSON.parse(listed) as Policy;
const permissions = policy.Statement.flatMap(({ Action }) => Action);
const table = [...text.matchAll(/^\| `(s3:\w+)` \| (?:objects|bucket) \| \S/gm)].map(
  ([, permission = '']) => permission,
);

/** Maps each S3 request to the permission that it requires, according to the AWS documentation. */
const PERMISSION_OF: Readonly<Record<string, string>> = {
  GetObject: 's3:GetObject',
  HeadObject: 's3:GetObject',
  ListObjectsV2: 's3:ListBucket',
  PutObject: 's3:PutObject',
  CreateMultipartUpload: 's3:PutObject',
  UploadPart: 's3:PutObject',
  CompleteMultipartUpload: 's3:PutObject',
  AbortMultipartUpload: 's3:AbortMultipartUpload',
  DeleteObject: 's3:DeleteObject',
  DeleteObjects: 's3:DeleteObject',
  ListMultipartUploads: 's3:ListBucketMultipartUploads',
};

test('the documentation lists and explains every S3 permission that the store needs', async () => {
  const folder = join(import.meta.dirname, '../../../src/runtime/archive');
  const names = (await readdir(folder)).filter((name) => name.startsWith('s3-'));
  const sources = await Promise.all(names.map(async (name) => await readFile(join(folder, name), 'utf8')));
  const sent = [...sources.join().matchAll(/new (\w+)Command\(/g)].map(
    ([, name = '']) => PERMISSION_OF[name] ?? name,
  );
  expect(new Set(table)).toEqual(new Set(sent));
  expect(new Set(permissions)).toEqual(new Set(sent));
});

describe.skipIf(program === null)('the documented S3 permissions', () => {
  let server: S3Server;
  let proxy: S3Proxy;
  let directory: string;
  let root: S3Client;
  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-rights-'));
    server = await startS3Server(program ?? '', ['--iam-dir', directory]);
    const { accessKeyId, secretAccessKey } = server.credentials;
    const endpoint = `http://127.0.0.1:${server.port}`;
    await promisify(execFile)(program ?? '', [
      ...['admin', '--access', accessKeyId, '--secret', secretAccessKey, '--endpoint-url', endpoint],
      ...['create-user', '--access', user.accessKeyId, '--secret', user.secretAccessKey, '--role', 'user'],
    ]);
    root = new S3Client({
      endpoint,
      region: 'us-east-1',
      forcePathStyle: true,
      credentials: server.credentials,
    });
    proxy = await startS3Proxy(server.port, () => 'pass');
  });
  afterAll(async () => {
    root.destroy();
    await proxy.close();
    await server.close();
    await rm(directory, { recursive: true });
  });

  const allow = async (isAllowed: (permission: string) => boolean): Promise<void> => {
    const Statement = policy.Statement.map((statement) => ({
      ...statement,
      Principal: { AWS: [user.accessKeyId] },
      Action: statement.Action.filter(isAllowed),
    })).filter(({ Action }) => Action.length > 0);
    const Policy = JSON.stringify({ ...policy, Statement });
    await root.send(new PutBucketPolicyCommand({ Bucket: server.bucket, Policy }));
  };
  const open = async (readOnly: boolean) => {
    const location = { bucket: server.bucket, prefix: 'etcd', endpoint: proxy.endpoint, region: 'us-east-1' };
    const access = { pathStyle: true, caCertificates: null, credentials: user };
    return await openS3ArchiveStore({ ...location, ...access }, never, { readOnly });
  };
  /** Performs every bucket operation that an archive needs. Returns the number of denied requests. */
  const countDeniedRequests = async (): Promise<number> => {
    const before = proxy.statuses.length;
    const attempt = async (work: () => Promise<unknown>): Promise<void> =>
      void (await work().catch(() => null));
    await attempt(async () => {
      const store = await open(false);
      const put = { ifAbsent: false, signal: never };
      await attempt(async () => await store.put('small', Buffer.from('x'), put));
      await attempt(async () => await store.put('large', parts(null), put));
      await attempt(async () => await store.put('broken', parts(new Error('the member is gone')), put));
      await attempt(async () => await store.head('small', never));
      await attempt(async () => await readWhole(store, 'small', { bytesMax: 10, signal: never }));
      await attempt(async () => await countOf(store.list('', { signal: never })));
      await attempt(async () => await store.remove('small', never));
      store.close();
    });
    return proxy.statuses.slice(before).filter((status) => status === 403).length;
  };

  test('are sufficient', async () => {
    await allow(() => true);
    expect(await countDeniedRequests()).toBe(0);
  });

  test('allow reading if only the first two are granted', async () => {
    await allow(() => true);
    await countDeniedRequests();
    await allow((permission) => table.slice(0, 2).includes(permission));
    const store = await open(true);
    expect(await countOf(store.list('', { signal: never }))).toBe(1);
    expect(await store.head('large', never)).toEqual({ key: 'large', sizeBytes: 10_000_000 });
    expect(await store.head('missing', never)).toBeNull();
    store.close();
  });

  test.for(permissions)('include %s, without which a request is denied', async (permission) => {
    await allow((other) => other !== permission);
    expect(await countDeniedRequests()).toBeGreaterThan(0);
  });
});

async function countOf(list: AsyncIterable<unknown>): Promise<number> {
  let count = 0;
  for await (const _ of list) count += 1;
  return count;
}

async function* parts(error: Error | null) {
  yield await Promise.resolve(Buffer.alloc(10_000_000));
  if (error !== null) throw error;
}
