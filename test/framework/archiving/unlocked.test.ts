import { expect, test } from 'vitest';
import type { ArchiveAccess } from '../../../src/archiving/archive-access.ts';
import type { SpoolStorage } from '../../../src/backup/archiver/spool.ts';
import { ArchiveStoreError } from '../../../src/backup/store/store-port.ts';
import { orAborted } from '../../../src/base/deadline.ts';
import type { SeenPlace } from '../../../src/reconcile/places/sight.ts';
import { never } from '../../backup/sample-log.ts';
import { readBackOnly } from '../../backup/test-restores.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { probe, status } from '../fake-master.ts';
import { FORMED, type Kept, memberOn, world } from './archiving-world.ts';

/* Rule F11 for a scheduler. */

const WAIT_MS_MAX = 120_000;

const OUTAGES: Readonly<Record<string, ArchiveAccess['open']>> = {
  unreachable: () => Promise.reject(new ArchiveStoreError('unavailable', 'no route')),
  hanging: (signal) => orAborted(signal, new Promise(() => undefined)),
  unmounted: () => Promise.resolve(createMemoryArchiveStore()),
};

function createSpool(): SpoolStorage {
  return { store: createMemoryArchiveStore(), bookmarks: createMemoryArchiveStore(), bytesMax: 10_000_000 };
}

/** Archives some writes, and starts the next scheduler after further ones, while the first location is away. */
async function restartInOutage(outage: string, missed: number, { keepsSpool = true } = {}) {
  const { clock, store, member, begin } = world();
  const second = createMemoryArchiveStore();
  const upkeep = { limits: { segmentMs: 0 }, testRestore: readBackOnly, retain: null, verification: null };
  const copy = { location: '/mnt/copy', open: () => Promise.resolve(second), ...upkeep };
  const start = (record: Kept['record'], spool: SpoolStorage, open: ArchiveAccess['open']): Kept => {
    const kept = begin(record, { copy, open, openSpool: () => Promise.resolve(spool) }, 500);
    const seen = () => probe({ clusterId: FORMED.epoch.clusterId ?? '', revision: String(member.revision) });
    kept.members = () => [memberOn('etcd-0-seat', { status: status({ phase: 'running', probe: seen() }) })];
    return kept;
  };
  const copied = ({ archiving }: Kept): Promise<unknown> =>
    clock.runUntil(() => archiving.view().copy?.copiedRevision === String(member.revision), WAIT_MS_MAX);

  const spool = createSpool();
  const before = start(FORMED, spool, () => Promise.resolve(store));
  member.write(10);
  await copied(before);
  await clock.runUntil(() => clock.monotonicMs() > 15_000, WAIT_MS_MAX);
  before.stop.abort();

  member.write(missed);
  let open = OUTAGES[outage] ?? expect.unreachable();
  const record = { ...before.record, generation: before.record.generation + 1 };
  const after = start(record, keepsSpool ? spool : createSpool(), (signal) => open(signal));
  await copied(after);
  await clock.runUntil(() => {
    const { seenRevision, spooledBytes, waitingBytes } = after.archiving.view();
    return seenRevision === String(member.revision) && spooledBytes > 0 && waitingBytes === 0;
  }, WAIT_MS_MAX);

  const mend = (): void => {
    open = () => Promise.resolve(store);
  };
  return { clock, member, after, mend };
}

test.for(Object.keys(OUTAGES))(
  'a scheduler that starts while the archive is %s spools and feeds the copy, which permits no compaction',
  async (outage) => {
    const { after } = await restartInOutage(outage, 5);

    expect(after.archiving.view()).toMatchObject({ archivedRevision: '0', copy: { isFed: true } });
    expect(after.archiving.observe()).toMatchObject({ isUnlocked: true, spooledRevision: undefined });
  },
);

test.for([
  { start: 'a bookmark', missed: 2_100, keepsSpool: true },
  { start: 'a new sandbox', missed: 5, keepsSpool: false },
])('with $start, the archive gets the spool although etcd is lost', async ({ missed, keepsSpool }) => {
  const { clock, member, after, mend } = await restartInOutage('unreachable', missed, { keepsSpool });
  after.members = () => [];
  member.compact(member.revision);
  mend();

  let places: readonly SeenPlace[] = [];
  void after.archiving.survey(never).then((found) => {
    places = found;
  });
  await clock.runUntil(() => places.length > 0, WAIT_MS_MAX);
  expect(places[0]).toMatchObject({ end: { restorable: { revision: String(member.revision) } } });

  await clock.runUntil(
    () => after.archiving.view().archivedRevision === String(member.revision),
    WAIT_MS_MAX,
  );
  expect(after.archiving.view().gaps).toEqual([]);
  expect(after.archiving.observe().isUnlocked).toBeUndefined();
});
