import { randomBytes } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import { expect, type TestContext, test, vi } from 'vitest';
import { gatewayQuery, OBJECTS_PATH } from '../../../src/backup/store/gateway-wire.ts';
import { sealedStore } from '../../../src/backup/store/sealed-store.ts';
import { type ArchiveStore, ArchiveStoreError } from '../../../src/backup/store/store-port.ts';
import { passingOver } from '../../../src/backup/store/unreadable-parts.ts';
import { createAudit } from '../../../src/framework/api/api-audit.ts';
import { READS_MAX } from '../../../src/framework/api/api-objects.ts';
import type { PublishedView } from '../../../src/protocol/api/view.ts';
import { schedulerStore } from '../../../src/runtime/archive/scheduler-store.ts';
import {
  createSchedulerClient,
  type SchedulerClient,
  SchedulerClientError,
} from '../../../src/runtime/http/scheduler-client.ts';
import { sampleKey } from '../../backup/sample-key.ts';
import { never, sampleArchive } from '../../backup/sample-log.ts';
import { silentLogger } from '../../silent-logger.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { clock } from '../../wait.ts';
import { sampleView } from '../sample-view.ts';
import { serveBackups, TOKEN, WEAK_TOKEN } from './served-objects.ts';

const DATA = randomBytes(2_500_000);
const KEY = 'epochs/00000001/data';
const PLACE = { name: 'archive', place: '/mnt/archive' } as const;
const put = { ifAbsent: true, signal: never };
const read = { signal: never };

interface Changes {
  readonly view?: Partial<PublishedView>;
  readonly store?: Partial<ArchiveStore>;
  readonly audit?: ReturnType<typeof createAudit>;
}

async function served(context: TestContext, changes: Changes = {}) {
  const { archive } = await sampleArchive(sealedStore(createMemoryArchiveStore(), sampleKey));
  await archive.store.put(KEY, DATA, put);

  const changed = { ...archive, store: { ...archive.store, ...changes.store } };
  const url = await serveBackups(
    context,
    sampleView(changes.view),
    { archive: changed },
    { audit: changes.audit },
  );
  const api = createSchedulerClient(url, { token: TOKEN });
  return { archive, url, api, store: schedulerStore(api, PLACE, clock) };
}

test('a command reads decrypted objects through a standby, and changes none', async (context) => {
  const { store } = await served(context);

  expect((await buffer(store.read(KEY, read))).equals(DATA)).toBe(true);
  expect(await store.head(KEY, never)).toEqual({ key: KEY, sizeBytes: DATA.length });
  await expect(store.remove(KEY, never)).rejects.toMatchObject({ code: 'denied' });
});

test('only a token that may undo reads anything', async (context) => {
  const { url } = await served(context);
  const weak = schedulerStore(createSchedulerClient(url, { token: WEAK_TOKEN }), PLACE, clock);

  await expect(weak.head(KEY, never)).rejects.toThrow('needs the role destroy');
});

test('a token does not stand in for the password of an etcd without TLS', async (context) => {
  const { store } = await served(context, { view: { authentication: true, tls: undefined } });

  await expect(store.head(KEY, never)).rejects.toThrow('has users but no TLS');
});

test('the CAs’ keys, stray files and the epochs of a successor do not exist for a reader', async (context) => {
  const { archive, store } = await served(context);
  const hidden = ['tls/keys', 'tls/keys-0a', 'tls./keys', 'archive.key', 'epochs/00000002/epoch.json'];

  for (const key of hidden) {
    await archive.store.put(key, Buffer.from('secret'), put);
    expect(await store.head(key, never)).toBeNull();
    await expect(buffer(store.read(key, read))).rejects.toMatchObject({ code: 'not-found' });
  }

  const listed = await Array.fromAsync(store.list('', read), ({ key }) => key);
  expect(listed).toEqual(['archive.json', KEY, 'epochs/00000001/epoch.json']);
});

test('no other spelling of a key is accepted', async (context) => {
  const { store } = await served(context);
  const spellings = ['TLS/keys', '/tls/keys', './tls/keys', 'tls//keys', 'tls%2Fkeys', 'tls/keys\n'];
  const detours = ['epochs/../tls/keys', 'epochs/%2e%2e/tls/keys', 'epochs/a\\..\\..\\tls\\keys'];

  for (const key of [...spellings, ...detours])
    await expect(buffer(store.read(key, read))).rejects.toThrow('is invalid');
});

test('a part that the scheduler cannot read is not taken for absent', async (context) => {
  const folder = 'epochs/00000001/log/';
  const list: ArchiveStore['list'] = async function* () {
    yield { key: folder, unreadable: new ArchiveStoreError('denied', 'EACCES') };
  };
  const { store } = await served(context, { store: { list } });

  await expect(Array.fromAsync(store.list(folder, read))).rejects.toThrow('EACCES');

  const view = passingOver(store);
  await Array.fromAsync(view.list(folder, read));
  expect(view.unread).toEqual(new Map([[folder, 'EACCES']]));
});

test('a read outlasts an absent scheduler and broken connections', async (context) => {
  const { api } = await served(context);
  const lost = new SchedulerClientError('unreachable', 'the connection was lost');
  let requests = 0;

  const stream: SchedulerClient['stream'] = async function* (path, signal) {
    requests += 1;
    if (requests === 1) throw lost;

    let leftBytes = 700_000;
    for await (const part of api.stream(path, signal)) {
      yield part.subarray(0, leftBytes);
      leftBytes -= part.length;
      if (leftBytes < 0) throw lost;
    }
  };
  const store = schedulerStore({ stream }, PLACE, clock);

  expect((await buffer(store.read(KEY, read))).equals(DATA)).toBe(true);
  const range = { offset: 7, length: 2_000_000 };
  expect((await buffer(store.read(KEY, { ...read, range }))).equals(DATA.subarray(7, 2_000_007))).toBe(true);
});

test('readers that pause hold a bounded number of streams, which end with them', async (context) => {
  const counts = { open: 0 };
  const endless: ArchiveStore['read'] = async function* (_key, { signal }) {
    counts.open += 1;
    try {
      yield DATA.subarray(0, 100_000);
      await clock.sleep(60_000, signal);
    } finally {
      counts.open -= 1;
    }
  };
  const { url, api } = await served(context, { store: { read: endless } });
  const path = OBJECTS_PATH + gatewayQuery('archive', { kind: 'read', key: KEY, range: null });

  const stop = new AbortController();
  const headers = { authorization: `Bearer ${TOKEN}` };
  const paused = Array.from({ length: READS_MAX }, () => fetch(url + path, { headers, signal: stop.signal }));
  await Promise.all(paused);
  await vi.waitUntil(() => counts.open === READS_MAX, 10_000);

  await expect(buffer(api.stream(path, never))).rejects.toThrow(`${READS_MAX} reads`);
  expect((await api.view()).framework.name).toBe('etcd');

  const printed = vi.spyOn(console, 'error');
  context.onTestFinished(() => printed.mockRestore());
  stop.abort();
  await vi.waitUntil(() => counts.open === 0, 10_000);
  expect(printed).not.toHaveBeenCalled();
});

test('the many requests of a command make one line in the log', async (context) => {
  const info = vi.fn();
  const still = { ...clock, monotonicMs: () => 1 };
  const audit = createAudit({ clock: still, log: { ...silentLogger, info }, append: async () => undefined });
  const { store } = await served(context, { audit });

  for (const key of [KEY, 'archive.json', 'watch.json']) await store.head(key, never);

  expect(info.mock.calls).toEqual([['audit', expect.objectContaining({ caller: 'ann', status: 200 })]]);
});
