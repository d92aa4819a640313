import { describe, expect, test } from 'vitest';
import { beginEpoch, createArchive, openArchive } from '../../../src/backup/log/archive.ts';
import { type ArchiveStore, ArchiveStoreError } from '../../../src/backup/store/store-port.ts';
import { NO_ARCHIVING } from '../../../src/framework/archiving/archiving.ts';
import { sourcesOf } from '../../../src/framework/archiving/passes.ts';
import type { MemberState } from '../../../src/reconcile/decision.ts';
import { FAKE_CLUSTER } from '../../backup/fake-member.ts';
import { listEpochs, listFulls } from '../../backup/listings.ts';
import { contentOf, never, sampleRevisions, sampleWriter, shown } from '../../backup/sample-log.ts';
import { createMemoryArchiveStore, type MemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { probe, status } from '../fake-master.ts';
import { record, seat } from '../fixtures.ts';
import { FORMED, KNOWN, memberOn, PLACE, world } from './archiving-world.ts';

async function onlyEpoch(store: ArchiveStore) {
  const archive = await openArchive(store, { archiveId: null, owner: null }, never);
  const [epoch] = await listEpochs(archive, never);
  if (epoch === undefined) throw new Error('no epoch');
  return { archive, epoch };
}

/** Returns the log contents of the archive's only epoch. */
const logOf = async (store: ArchiveStore) => await contentOf(await onlyEpoch(store));

describe('archiving', () => {
  test('starts once the cluster has formed, and stores the archive ID before writing anything', async () => {
    const { clock, store, member, begin, archived } = world();
    const kept = begin(record());
    await clock.advance(5_000);
    expect(kept.archiving.view()).toMatchObject({ state: 'waiting', id: null, problem: null, place: PLACE });
    expect(store.objects.size).toBe(0);
    kept.record = FORMED;
    member.write(5);
    await archived(kept);
    expect(kept.stored).toEqual([
      { record: { ...FORMED, archive: { id: 'id-2', place: PLACE, made: false } }, objects: 0 },
      { record: { ...FORMED, archive: { id: 'id-2', place: PLACE, made: true } }, objects: 1 },
    ]);
    expect(kept.archiving.view()).toMatchObject({ state: 'following', id: 'id-2', archivedRevision: '6' });
    expect(kept.told).toEqual([expect.stringContaining(`generation 1 is archiving to ${PLACE}`)]);
  });

  test('is taken over by the next scheduler without a gap, and the previous archiver stops', async () => {
    const { clock, store, member, begin, archived, state } = world();
    const first = begin(FORMED);
    await archived(first);
    member.write(10);
    await archived(first);
    const second = begin({ ...first.record, generation: 2 });
    await clock.runUntil(state(second, 'following'), 60_000);
    member.write(10);
    await archived(second);
    await clock.runUntil(state(first, 'refused'), 60_000);
    expect(first.archiving.view().problem).toContain('another writer has taken over');
    await clock.advance(600_000);
    expect(first.archiving.view().state).toBe('refused');
    member.write(3);
    await archived(second);
    const { revisions, gaps } = await logOf(store);
    expect(shown(revisions)).toEqual(shown(sampleRevisions(2n, member.revision)));
    expect(gaps).toEqual([{ reason: 'begin', from: '1', to: '1' }]);
  });

  test('reuses the recorded ID if the scheduler was killed before creating the archive', async () => {
    const { begin, archived } = world();
    const kept = begin({ ...FORMED, archive: { ...KNOWN, made: false } });
    await archived(kept);
    expect(kept.record.archive).toEqual(KNOWN);
  });

  test('finds an archive that was moved', async () => {
    const { store, begin, archived } = world();
    await createArchive(store, { archiveId: 'archive-1', owner: 'cluster-1', atMs: 1 }, never);
    const kept = begin({ ...FORMED, archive: { ...KNOWN, place: '/mnt/before' } });
    await archived(kept);
    expect(kept.record.archive).toEqual(KNOWN);
  });

  test.each([
    ['lost', null],
    ['put back', KNOWN],
  ])('resumes with a higher generation than the last writer if the record was %s', async (_, known) => {
    const { store, begin, archived } = world();
    const archive = await createArchive(store, { archiveId: KNOWN.id, owner: 'cluster-1', atMs: 1 }, never);
    const birth = { epoch: 1, clusterId: FAKE_CLUSTER, parent: null, atMs: 2 };
    const epoch = await beginEpoch(archive, birth, never);
    await (await sampleWriter({ archive, epoch }, 7)).close();
    const kept = begin({ ...FORMED, archive: known });
    await archived(kept);
    expect(kept.record).toMatchObject({ generation: 8, archive: KNOWN });
  });

  test('is retried while the store is unavailable', async () => {
    const { clock, store, begin, archived, state } = world();
    let isAway = true;
    const open = (): Promise<ArchiveStore> =>
      isAway ? Promise.reject(new ArchiveStoreError('unavailable', 'no route')) : Promise.resolve(store);
    const kept = begin(FORMED, { open });
    await clock.runUntil(state(kept, 'away'), 1_000);
    expect(kept.archiving.view().problem).toBe('no route');
    expect(kept.archiving.observe().archivedRevision).toBe('0');
    await clock.advance(300_000);
    isAway = false;
    await archived(kept);
  });

  test('reports the store as unavailable if opening it hangs', async () => {
    const { clock, store, begin, archived, state } = world();
    const { promise, resolve } = Promise.withResolvers<ArchiveStore>();
    const kept = begin(FORMED, { open: async () => await promise });
    await clock.advance(1_000);
    expect(kept.archiving.view().state).toBe('starting');
    await clock.runUntil(state(kept, 'away'), 20_000);
    expect(kept.archiving.view().problem).toBe('the archive store has not responded for 10 s');
    resolve(store);
    await archived(kept);
    await clock.advance(60_000);
    expect(kept.archiving.view().state).toBe('following');
  });

  test('stops when the term ends, regardless of the store', async () => {
    const { clock, store, member, begin, archived } = world();
    const kept = begin(FORMED);
    await archived(kept);
    const { growing } = store;
    expect(growing).not.toBeNull();
    store.put = () => new Promise(() => undefined);
    store.head = () => new Promise(() => undefined);
    member.write(5);
    await clock.advance(1_000);
    kept.stop.abort();
    await clock.during(kept.done, 30_000);
  });
});

describe('an archive that is not ours', () => {
  const make = async (store: MemoryArchiveStore, archiveId: string, owner: string) =>
    await createArchive(store, { archiveId, owner, atMs: 1 }, never);

  test.for([
    ['is another cluster’s', { archive: null }, ['archive-1', 'cluster-2'], 'archive of cluster-2'],
    [
      'has another id',
      { archive: KNOWN },
      ['archive-2', 'cluster-1'],
      'holds archive archive-2, not archive-1',
    ],
    ['no longer exists', { archive: KNOWN }, null, 'Archive archive-1 is missing'],
    [
      'is not at the configured location',
      { archive: { ...KNOWN, place: '/mnt/before' } },
      null,
      'Use --archive /mnt/before again',
    ],
  ] as const)('or %s is refused, and nothing is written', async ([, changes, there, problem]) => {
    const { clock, store, begin, state } = world();
    if (there !== null) await make(store, there[0], there[1]);
    const before = new Map(store.objects);
    const kept = begin({ ...FORMED, ...changes });
    await clock.runUntil(state(kept, 'refused'), 5_000);
    expect(kept.archiving.view().problem).toContain(problem);
    await clock.advance(300_000);
    expect(store.objects).toEqual(before);
    expect(kept.record).toEqual({ ...FORMED, ...changes });
    expect(kept.told).toHaveLength(1);
    await expect(kept.archiving.fullNow('x')).rejects.toThrow('nothing can be archived now');
  });

  test('keeps reporting unarchived revisions for as long as the archive is missing', async () => {
    const { begin, member, store, clock, state, archived } = world(
      createMemoryArchiveStore({ grows: false }),
    );
    const kept = begin(FORMED);
    member.write(3);
    await archived(kept);
    const held = [...store.objects];
    store.objects.clear();
    member.write(3);
    await clock.runUntil(state(kept, 'refused'), 30_000);
    const { lagMs } = kept.archiving.view();
    const atMs = clock.monotonicMs();
    await clock.runUntil(() => clock.monotonicMs() >= atMs + 120_000, 130_000);
    expect(kept.archiving.view().lagMs).toBeGreaterThanOrEqual(lagMs + 120_000);
    for (const [key, bytes] of held) store.objects.set(key, bytes);
    await clock.runUntil(state(kept, 'following'), 120_000);
    await archived(kept);
    expect(kept.archiving.view().lagMs).toBe(0);
  });

  test('is reported and opened again if only its newest segment is gone', async () => {
    const { begin, member, store, clock, state, archived } = world(createMemoryArchiveStore({ grows: true }));
    const before = begin(FORMED);
    await clock.runUntil(state(before, 'following'), 60_000);
    member.write(3);
    await archived(before);
    before.stop.abort();

    const kept = begin({ ...before.record, generation: 2 });
    await clock.runUntil(state(kept, 'following'), 60_000);
    await clock.advance(10_000);
    member.write(3);
    await archived(kept);
    const segments = [...store.objects.keys()].filter((key) => key.includes('/log/'));
    store.objects.delete(segments.toSorted().at(-1) ?? expect.unreachable());
    member.write(3);
    await archived(kept);

    expect(kept.told).toContainEqual(expect.stringMatching(/archiving has stopped.*lacks what was written/));
    await clock.advance(120_000);
    expect(kept.archiving.view().lastSurvey?.damage).toEqual([
      expect.stringContaining('no longer reached revision'),
    ]);
    const { revisions } = await logOf(store);
    expect(shown(revisions)).toEqual(shown(sampleRevisions(2n, member.revision)));
  });

  test('is rejected if its epoch belongs to another cluster and the record lists no archive', async () => {
    const { clock, store, begin, state } = world();
    const archive = await make(store, 'archive-1', 'cluster-1');
    await beginEpoch(archive, { epoch: 1, clusterId: 'fff', parent: null, atMs: 2 }, never);
    const kept = begin(FORMED);
    await clock.runUntil(state(kept, 'refused'), 5_000);
    expect(kept.archiving.view().problem).toContain('belongs to cluster fff, but the running cluster is abc');
    expect(kept.record.archive).toBeNull();
  });

  test('is replaced only if --archive-given-up specifies its ID', async () => {
    const { clock, begin, archived, state } = world();
    const other = begin({ ...FORMED, archive: KNOWN }, { givenUp: 'archive-0' });
    await clock.runUntil(state(other, 'refused'), 5_000);
    expect(other.archiving.view().problem).toContain('start a new one with --archive-given-up archive-1');
    other.stop.abort();
    const kept = begin({ ...FORMED, archive: KNOWN }, { givenUp: 'archive-1' });
    await archived(kept);
    const { archive } = kept.record;
    expect(archive?.id).not.toBe('archive-1');
    const again = begin({ ...kept.record, generation: 2 }, { givenUp: 'archive-1' });
    await archived(again);
    expect(again.record.archive).toEqual(archive);
  });

  test('is accepted as soon as the problem is fixed', async () => {
    const { clock, store, begin, archived, state } = world();
    const kept = begin({ ...FORMED, archive: KNOWN });
    await clock.runUntil(state(kept, 'refused'), 5_000);
    await make(store, 'archive-1', 'cluster-1');
    await archived(kept);
    expect(kept.archiving.view()).toMatchObject({ state: 'following', problem: null });
  });
});

test('a spool that cannot be opened is reported but does not stop archiving', async () => {
  const { member, begin, archived } = world();
  const openSpool = () => Promise.reject(new ArchiveStoreError('full', 'no space left on device'));
  const kept = begin(FORMED, { openSpool });
  member.write(5);
  await archived(kept);
  const problem = 'the spool is unavailable: no space left on device';
  expect(kept.archiving.view()).toMatchObject({ state: 'following', problem });
});

describe('a full backup', () => {
  test('that the scheduler requires is taken once and verified', async () => {
    const { clock, store, member, begin, archived } = world();
    const { snapshot } = member;
    member.snapshot = async function* () {
      await clock.sleep(700, never);
      yield* snapshot();
    };
    const kept = begin(FORMED);
    await archived(kept);
    await clock.runUntil(() => kept.archiving.view().lastFull !== null, 5_000);
    expect(kept.archiving.observe().verifiedFull).toBeNull();
    kept.fullWanted = 'before the upgrade';
    await clock.runUntil(() => kept.archiving.observe().verifiedFull !== null, 5_000);
    kept.fullWanted = null;
    const { lastFull } = kept.archiving.view();
    expect(lastFull).toMatchObject({ verifiedAtMs: expect.any(Number) as number });
    // A restore to this point in time includes the entire full backup.
    const { archive, epoch } = await onlyEpoch(store);
    const newest = (await listFulls(archive, epoch, never)).at(-1);
    expect(newest?.name).toBe(lastFull?.name);
    expect(kept.archiving.observe().verifiedFull).toEqual({
      finishedAtMs: newest?.document.finishedAtMs,
      rollout: null,
    });
  });

  test('that failed is retried after a delay', async () => {
    const { clock, member, begin, archived } = world();
    const kept = begin(FORMED);
    await archived(kept);
    await clock.runUntil(() => kept.archiving.view().lastFull !== null, 5_000);
    const { snapshot } = member;
    let tries = 0;
    // This unexpected error stops the archiver, which is then restarted.
    member.snapshot = () => {
      tries += 1;
      throw new Error('disk is broken');
    };
    kept.fullWanted = 'before the upgrade';
    await clock.advance(20_000);
    expect(tries).toBe(1);
    member.snapshot = snapshot;
    await clock.runUntil(() => kept.archiving.observe().verifiedFull !== null, 60_000);
  });

  test('cannot be taken without an archive', async () => {
    await expect(NO_ARCHIVING.fullNow('x')).rejects.toMatchObject({ code: 'missing' });
  });
});

describe('the archiver follows', () => {
  const leading = status({ phase: 'running', probe: probe({ memberId: 'm0', leaderId: 'm0' }) });
  const hiding = status({ phase: 'running', needsUser: { quorum: true } });
  const followed = (...members: readonly MemberState[]): readonly string[] => {
    const seats = members.map(({ seat: id }) => seat({ id, host: id }));
    const sources = sourcesOf({ record: { ...FORMED, seats }, decision: { members, fullWanted: null } });
    return sources.map(({ url }) => new URL(url).hostname);
  };

  test('healthy voters, the leader last', () => {
    const members = [
      memberOn('leader', { status: leading }),
      memberOn('follower'),
      memberOn('learner', { role: 'learner' }),
      memberOn('silent', { healthy: false, status: null }),
      memberOn('corrupt', { healthy: false }),
    ];
    expect(followed(...members)).toEqual(['follower', 'leader']);
  });

  test('any voter that answers if none is healthy', () => {
    const members = [
      memberOn('one', { healthy: false }),
      memberOn('silent', { healthy: false, status: null }),
    ];
    expect(followed(...members)).toEqual(['one']);
  });

  test('members that refuse to report their status, but only as a last resort', () => {
    const hidden = memberOn('hidden', { role: 'none', status: hiding });
    expect(followed(hidden, memberOn('follower'))).toEqual(['follower']);
    expect(followed(hidden)).toEqual(['hidden']);
  });
});
