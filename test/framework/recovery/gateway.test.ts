import { randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { Hono } from 'hono';
import { expect, onTestFinished, test, vi } from 'vitest';
import { gatewayArchive, openGatewaySnapshot } from '../../../src/backup/store/gateway-client.ts';
import { framed, unframed } from '../../../src/backup/store/gateway-wire.ts';
import { sealedStore } from '../../../src/backup/store/sealed-store.ts';
import { createGateway } from '../../../src/framework/recovery/gateway.ts';
import { createTickets } from '../../../src/framework/recovery/tickets.ts';
import { createOrderKey } from '../../../src/protocol/signature.ts';
import { newRecovery } from '../../../src/reconcile/recovery/new-recovery.ts';
import { createHttpTransport } from '../../../src/runtime/http/http-transport.ts';
import { startApiServer } from '../../../src/runtime/scheduler/api-server.ts';
import { withGateway } from '../../../src/runtime/scheduler/gateway-route.ts';
import { sampleKey } from '../../backup/sample-key.ts';
import { never, sampleArchive } from '../../backup/sample-log.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { clock } from '../../wait.ts';
import { record, seat } from '../fixtures.ts';

const DATA = randomBytes(2_500_000);
const put = { ifAbsent: true, signal: never };
const read = { signal: never };

/** Serves an encrypted archive and an endless snapshot file over HTTP. */
async function served() {
  const plain = createMemoryArchiveStore();
  const { archive } = await sampleArchive(sealedStore(plain, sampleKey));
  await archive.store.put('data', DATA, put);
  const recovery = newRecovery({
    cluster: 'c',
    epoch: 2,
    kind: 'restore',
    by: 'ann',
    freshId: 'a',
    wallMs: 1,
  });
  const current = record({ seats: [seat()], recovery });
  const endless = { chunks: 0, isClosed: false };
  async function* chunks() {
    try {
      for (; ; endless.chunks += 1) yield DATA;
    } finally {
      endless.isClosed = true;
    }
  }
  const open = () => Promise.resolve({ kind: 'file', sizeBytes: null, read: chunks } as const);
  const app = withGateway(new Hono(), () => gateway);
  const server = await startApiServer(() => app, { listen: '127.0.0.1', port: 0 });
  const schedulerUrl = `http://127.0.0.1:${server.port}`;
  const tickets = createTickets({ clock, orderKey: createOrderKey().key, recovery: { schedulerUrl } });
  const gateway = createGateway({
    tickets,
    record: () => current,
    archiving: { openSource: () => Promise.resolve(archive) },
    recovery: {
      initialSnapshot: { place: 'a.db', check: () => Promise.resolve(), open },
      oldMember: () => Promise.reject(new Error('there is no move')),
    },
    clock,
  });
  const transport = createHttpTransport();
  onTestFinished(async () => {
    await transport.close();
    await server.close();
  });
  const optionsOf = (file: string, task = seat().task) => ({
    transport,
    clock,
    access: tickets.issue(current, file, task),
  });
  return { plain, archive, current, endless, optionsOf, store: gatewayArchive(optionsOf('archive')) };
}

test('a member reads decrypted objects, ranges, sizes and long listings', async () => {
  const { archive, store } = await served();
  expect((await buffer(store.read('data', read))).equals(DATA)).toBe(true);
  expect(await buffer(store.read('data', { ...read, range: { offset: 7, length: 5 } }))).toEqual(
    DATA.subarray(7, 12),
  );
  expect(await store.head('data', never)).toEqual({ key: 'data', sizeBytes: DATA.length });
  expect(await store.head('none', never)).toBeNull();
  const objects = Array.from({ length: 130 }, (_, at) => ({ key: `many/${100 + at}` }));
  for (const { key } of objects) await archive.store.put(key, Buffer.alloc(1), put);
  expect(await Readable.from(store.list('many/', { ...read, after: 'many/101' })).toArray()).toEqual(
    objects.slice(2),
  );
});

test('a missing object and damage in the middle of an object keep their error codes', async () => {
  const { plain, store } = await served();
  await expect(buffer(store.read('none', read))).rejects.toMatchObject({ code: 'not-found' });
  plain.objects.get('data')?.fill(0, 1_500_000, 1_500_100);
  await expect(buffer(store.read('data', read))).rejects.toMatchObject({
    name: 'ArchiveError',
    code: 'corrupt',
  });
});

test('a response may be split anywhere, but a truncated one never passes as complete or as damage', async () => {
  const whole = await buffer(framed(Readable.from(['ab', '', 'cdefgh'].map((text) => Buffer.from(text)))));
  const decode = async (...parts: Buffer[]) => String(await buffer(unframed(Readable.from(parts))));
  for (let cut = 0; cut < whole.length; cut += 1) {
    expect(await decode(whole.subarray(0, cut), whole.subarray(cut))).toBe('abcdefgh');
    await expect(decode(whole.subarray(0, cut))).rejects.toMatchObject({ code: 'unavailable' });
  }
});

test('a request needs a valid key, the right ticket and an open recovery', async () => {
  const { store, optionsOf, current } = await served();
  await expect(store.head('../data', never)).rejects.toThrow('status 400');
  for (const key of ['tls/keys', 'tls/keys-0a']) await expect(store.head(key, never)).rejects.toThrow('403');
  const own = optionsOf('archive');
  const unsigned = { ...own, access: { ...own.access, ticket: '' } };
  for (const options of [unsigned, optionsOf('initial-snapshot'), optionsOf('archive', 'old-task')]) {
    await expect(gatewayArchive(options).head('data', never)).rejects.toThrow('status 403');
  }
  current.recovery = null;
  await expect(store.head('data', never)).rejects.toThrow('status 403');
});

test('a snapshot is read only as fast as the member takes it, and is closed when the member stops', async () => {
  const { optionsOf, endless } = await served();
  const snapshot = await openGatewaySnapshot(optionsOf('initial-snapshot'), never);
  for await (const _ of snapshot.kind === 'file' ? snapshot.bytes : []) break;
  await vi.waitUntil(() => endless.isClosed, 5_000);
  expect(endless.chunks).toBeLessThan(20);
});
