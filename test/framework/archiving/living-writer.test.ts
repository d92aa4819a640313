import { expect, onTestFinished, test } from 'vitest';
import { awaitNoWriter } from '../../../src/archiving/living-writer.ts';
import type { Finding } from '../../../src/assessment/problems.ts';
import { beginEpoch, openArchive } from '../../../src/backup/log/archive.ts';
import { type ArchiveStore, ArchiveStoreError } from '../../../src/backup/store/store-port.ts';
import type { ClusterRecord } from '../../../src/protocol/record/cluster-record.ts';
import { refuseIfInUse } from '../../../src/runtime/archive/copy-target.ts';
import { never } from '../../backup/sample-log.ts';
import { readBackOnly } from '../../backup/test-restores.ts';
import { withPlainMessages } from '../../plain-messages.ts';
import { silentLogger } from '../../silent-logger.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { FORMED, world } from './archiving-world.ts';

/* The watch of a restore, against the scheduler that archives. */

const MINUTE_MS = 60_000;
const ASKS = {
  tookMs: null,
  says: { code: 'archive-in-use', message: expect.stringContaining('still writes') as string },
};
const opened = (store: ArchiveStore) => openArchive(store, { archiveId: null, owner: null }, never);

/** @param leavesSigns `false` stands for release 0.5 */
async function living({ grows = true, leavesSigns = true, keepsVersions = false } = {}) {
  const memory = createMemoryArchiveStore({ grows });
  const capabilities = { ...memory.capabilities, keepsVersions };
  const { begin, clock, store, member, archived } = world({ ...memory, capabilities });
  const put: ArchiveStore['put'] = async (key, ...rest) =>
    key === 'life.json' && !leavesSigns ? { key, sizeBytes: 0 } : await store.put(key, ...rest);
  const kept = begin(FORMED, { open: () => Promise.resolve({ ...store, put }) }, 1_000);
  member.write(1);
  await archived(kept);
  await clock.runUntil(() => clock.monotonicMs() > 10_000, MINUTE_MS);
  const watch = async (seen: ArchiveStore = store, epoch = 1) => {
    const [stop, startMs] = [new AbortController(), clock.monotonicMs()];
    onTestFinished(() => stop.abort());
    const end = { says: null as Finding | null, tookMs: null as number | null };
    const onWait = (says: Finding | null): void => void Object.assign(end, { says });
    const archives = [{ ...(await opened(store)), store: seen }];
    awaitNoWriter({ archives, epoch, onWait, clock, log: silentLogger }, stop.signal).then(
      () => Object.assign(end, { tookMs: clock.monotonicMs() - startMs }),
      () => undefined,
    );
    await clock.runUntil(
      () => end.tookMs !== null || clock.monotonicMs() - startMs > 2 * MINUTE_MS,
      3 * MINUTE_MS,
    );
    return end;
  };
  const keepWriting = async (): Promise<void> => {
    for (; !kept.stop.signal.aborted; await clock.sleep(7_000, kept.stop.signal)) member.write(1);
  };
  const end = async (): Promise<void> => {
    let hasEnded = false;
    kept.stop.abort();
    void kept.done.then(() => (hasEnded = true));
    await clock.runUntil(() => hasEnded, MINUTE_MS);
  };
  return { clock, store, kept, watch, keepWriting, end };
}

test.for([
  { cluster: 'an idle cluster', grows: true, isBusy: false },
  { cluster: 'an idle cluster with a bucket', grows: false, isBusy: false },
  { cluster: 'a busy cluster with a bucket', grows: false, isBusy: true },
  { cluster: 'a busy cluster of an earlier release', leavesSigns: false, isBusy: true },
])('a restore beside $cluster asks', async ({ isBusy, cluster: _, ...options }) => {
  const { watch, keepWriting } = await living(options);
  if (isBusy) void keepWriting();
  expect(withPlainMessages(await watch())).toMatchObject(ASKS);
});

test('a restore goes on within a minute of a real loss, and says if the archive has no signs of life', async () => {
  const { watch, end } = await living({ leavesSigns: false });
  await end();
  const { tookMs, says } = await watch();
  expect(tookMs).toBeGreaterThan(40_000);
  expect(tookMs).toBeLessThan(MINUTE_MS);
  expect(says?.message).toContain('Release 0.5 and earlier');
});

test('time in which no place can be read does not count as silence', async () => {
  const { watch, clock, store } = await living();
  const untilMs = clock.monotonicMs() + MINUTE_MS;
  async function* read(...call: Parameters<ArchiveStore['read']>): AsyncGenerator<Uint8Array> {
    if (clock.monotonicMs() < untilMs) throw new ArchiveStoreError('unavailable', 'no answer');
    yield* store.read(...call);
  }
  expect(withPlainMessages(await watch({ ...store, read }))).toMatchObject(ASKS);
});

test('a restore does not watch after an uninstall, unless a later epoch has begun since', async () => {
  const { watch, end, kept, clock, store } = await living();
  kept.record = { ...kept.record, seats: [], uninstall: { confirmed: true } as ClusterRecord['uninstall'] };
  const endMs = clock.monotonicMs() + 1_000;
  await clock.runUntil(() => clock.monotonicMs() > endMs, MINUTE_MS);
  await end();
  expect(await watch()).toEqual({ tookMs: 0, says: null });
  expect((await watch(store, 2)).tookMs).toBeGreaterThan(40_000);
});

test('an idle cluster notices a takeover of its copy alone, and names only that option', async () => {
  const { begin, clock } = world();
  const second = createMemoryArchiveStore();
  const upkeep = { limits: {}, retain: null, verification: null, testRestore: readBackOnly };
  const open = () => Promise.resolve(second);
  const { archiving } = begin(FORMED, { copy: { ...upkeep, open, location: '/mnt/copy/' } }, 1_000);
  await clock.runUntil(() => second.objects.has('life.json'), MINUTE_MS);
  await beginEpoch(await opened(second), { epoch: 2, clusterId: 'feed', parent: null, atMs: 1 }, never);
  const theirs = new Map(second.objects);
  await clock.runUntil(() => archiving.view().copy?.state === 'refused', MINUTE_MS);
  expect(archiving.view().state).toBe('following');
  expect(archiving.view().copy?.problem).toMatch(/started epoch 2 .* set --archive-copy \/mnt\/copy-2 \(/);
  expect(second.objects.get('life.json')).toBe(theirs.get('life.json'));
});

test('backup copy refuses both locations of an idle scheduler, and takes them once it has stopped', async () => {
  const { begin, clock, store } = world();
  const second = createMemoryArchiveStore();
  const upkeep = { limits: {}, retain: null, verification: null, testRestore: readBackOnly };
  const open = () => Promise.resolve(second);
  const kept = begin(FORMED, { copy: { ...upkeep, open, location: '/mnt/copy' } }, 1_000);
  await clock.runUntil(() => second.objects.has('life.json') && clock.monotonicMs() > 30_000, MINUTE_MS);
  const outcomeFor = async (target: ArchiveStore): Promise<string> => {
    const told: string[] = [];
    let outcome = '';
    refuseIfInUse(await opened(target), { clock, onWait: (reason) => told.push(reason) }, never).then(
      () => (outcome = told.length > 0 ? 'taken after a watch' : 'taken at once'),
      (error: unknown) => (outcome = String(error)),
    );
    await clock.runUntil(() => outcome !== '', MINUTE_MS);
    return outcome;
  };

  for (const target of [store, second])
    expect(await outcomeFor(target)).toContain('a running scheduler or follower writes');

  kept.stop.abort();
  for (const target of [store, second]) expect(await outcomeFor(target)).toBe('taken after a watch');

  second.objects.delete('life.json');
  expect(await outcomeFor(second)).toBe('taken at once');
});

test('an idle cluster overwrites no usual key in a bucket with versions, and a restore beside it asks', async () => {
  const { clock, store, watch } = await living({ grows: false, keepsVersions: true });
  await clock.runUntil(() => clock.monotonicMs() > MINUTE_MS, 2 * MINUTE_MS);
  const usual = (): string[] => ['life.json', 'watch.json'].map((key) => String(store.objects.get(key)));
  const before = usual();

  expect(withPlainMessages(await watch())).toMatchObject(ASKS);
  expect(usual()).toEqual(before);
});
