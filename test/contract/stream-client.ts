import { createHash } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { createWatchAssembly } from '../../src/backup/archiver/watch-assembly.ts';
import { openBackend } from '../../src/backup/backend/backend.ts';
import type { StreamClient, WatchResponse } from '../../src/etcd/port.ts';
import { createMemoryFile } from '../backup/memory-file.ts';
import { codeOf } from './etcd-client.ts';

/** An etcd member with no other writers, and methods that modify its data without using the client under test. */
export interface StreamSubject {
  connect(): StreamClient;
  /** Writes one revision. */
  write(): Promise<void>;
  compact(revision: bigint): Promise<void>;
  /** Creates a lease. */
  grant(): Promise<{ readonly id: bigint; readonly ttlSeconds: bigint }>;
  changeUsers(): Promise<void>;
  close(): Promise<void>;
}

/** The ID of a lease that does not exist. */
const GONE_LEASE = 8_000n;
const within = (ms: number) => AbortSignal.timeout(ms);

/** Contract tests for `StreamClient` implementations and the etcd behaviour that they rely on. */
export function streamClientContract(start: () => Promise<StreamSubject>): void {
  let subject: StreamSubject;
  let client: StreamClient;
  beforeAll(async () => {
    subject = await start();
    client = subject.connect();
    for (let at = 0; at < 20; at += 1) await subject.write();
  });
  afterAll(async () => {
    client.close();
    await subject.close();
  });
  const revisionNow = async (): Promise<bigint> => BigInt((await client.status(within(5000))).revision);
  /** Watches the given revision range and returns the revisions received, which must be consecutive. */
  const watched = async (from: bigint, to: bigint): Promise<readonly bigint[]> => {
    const { clusterId } = await client.status(within(5000));
    const assembly = createWatchAssembly(clusterId, from);
    const revisions: bigint[] = [];
    for await (const response of client.watchAll(from, within(10_000))) {
      const step = assembly.take(response);
      expect(step.ending).toBeNull();
      revisions.push(...step.revisions.map(({ revision }) => revision));
      if (assembly.next > to) break;
    }
    return revisions;
  };

  test('a watch first reports that it was created, then streams all changes from its start revision', async () => {
    const last = await revisionNow();
    const responses: WatchResponse[] = [];
    for await (const response of client.watchAll(last - 5n, within(10_000))) {
      responses.push(response);
      if (response.events.length > 0) break;
    }
    const { clusterId, memberId } = await client.status(within(5000));
    expect(responses[0]).toMatchObject({ created: true, cancelled: false, events: [], clusterId, memberId });
    const upTo = last + 3n;
    const watching = watched(last - 5n, upTo);
    for (let at = 0; at < 3; at += 1) await subject.write();
    expect(await watching).toEqual(Array.from({ length: 9 }, (_, at) => last - 5n + BigInt(at)));
  });

  test('a watch from a future revision reports nothing before that revision', async () => {
    const last = await revisionNow();
    const watching = watched(last + 2n, last + 3n);
    for (let at = 0; at < 3; at += 1) await subject.write();
    expect(await watching).toEqual([last + 2n, last + 3n]);
  });

  test('calls and watches fail with "aborted" only if their own signal aborts or their client is closed', async () => {
    const own = subject.connect();
    const controller = new AbortController();
    const last = await revisionNow();
    const watches = [controller.signal, within(10_000)].map((signal) =>
      own.watchAll(last + 1n, signal)[Symbol.asyncIterator](),
    );
    for (const watch of watches) expect((await watch.next()).value).toMatchObject({ created: true });
    const [first, second] = watches.map(async (watch) => await codeOf(watch.next()));
    controller.abort();
    expect(await first).toBe('aborted');
    expect((await own.status(within(5000))).revision).toBe(String(last));
    own.close();
    expect(await second).toBe('aborted');
    expect(await codeOf(own.status(within(5000)))).toBe('aborted');
    expect(await codeOf(own.snapshot(within(5000))[Symbol.asyncIterator]().next())).toBe('aborted');
    expect(await codeOf(client.hashKv('0', AbortSignal.abort()))).toBe('aborted');
    expect(await codeOf(client.authState(AbortSignal.abort()))).toBe('aborted');
  });

  test('a snapshot ends with the hash of its content, and contains the latest reported revision', async () => {
    const last = await revisionNow();
    const pieces: Uint8Array[] = [];
    for await (const piece of client.snapshot(within(10_000))) pieces.push(piece);
    const bytes = Buffer.concat(pieces);
    const data = bytes.subarray(0, -32);
    expect(createHash('sha256').update(data).digest()).toEqual(bytes.subarray(-32));
    expect((await openBackend(createMemoryFile(data))).revision).toBe(last);
  });

  test('leaseTtl returns the granted TTL, or null for an unknown lease', async () => {
    const { id, ttlSeconds } = await subject.grant();
    expect(await client.leaseTtl(id, within(5000))).toBe(ttlSeconds);
    expect(await client.leaseTtl(GONE_LEASE, within(5000))).toBeNull();
  });

  test('changing a user increases the auth revision, and snapshots include it', async () => {
    const before = (await client.authState(within(5000)))?.revision;
    await subject.changeUsers();
    const after = (await client.authState(within(5000)))?.revision;
    expect(after).toBeGreaterThan(before ?? 0n);
    const pieces: Uint8Array[] = [];
    for await (const piece of client.snapshot(within(10_000))) pieces.push(piece);
    const { authRevision } = await openBackend(createMemoryFile(Buffer.concat(pieces).subarray(0, -32)));
    expect(authRevision).toBe(after);
  });

  test('watches reject compacted revisions, and HashKV rejects compacted and future revisions', async () => {
    const last = await revisionNow();
    const hash = await client.hashKv(String(last), within(5000));
    expect(hash).toEqual(await client.hashKv(String(last), within(5000)));
    expect(hash.compactRevision).toBe('0');
    expect(await codeOf(client.hashKv(String(last + 1n), within(5000)))).toBe('future-revision');
    const compacted = last - 4n;
    await subject.compact(compacted);
    expect((await client.hashKv(String(last), within(5000))).compactRevision).toBe(String(compacted));
    expect(await codeOf(client.hashKv(String(compacted - 1n), within(5000)))).toBe('compacted');
    const responses: WatchResponse[] = [];
    for await (const response of client.watchAll(compacted - 1n, within(5000))) responses.push(response);
    expect(responses.at(-1)).toMatchObject({ cancelled: true, compactRevision: compacted });
    expect(await watched(compacted + 1n, last)).toEqual([last - 3n, last - 2n, last - 1n, last]);
    // After compacting to the latest revision, only that revision can be hashed. etcd 3.5 and later may return the hash
    // from before the compaction.
    await subject.compact(last);
    const { compactRevision } = await client.hashKv(String(last), within(5000));
    expect([String(compacted), String(last)]).toContain(compactRevision);
  });
}
