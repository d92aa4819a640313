import { expect, test } from 'vitest';
import type { ArchiveAccess } from '../../../src/archiving/archive-access.ts';
import { archiveWarningsOf } from '../../../src/archiving/archive-warnings.ts';
import { readEvent } from '../../../src/backup/format/events.ts';
import type { HistoryClient } from '../../../src/etcd/history-client.ts';
import type { SeenPlace } from '../../../src/reconcile/places/sight.ts';
import { otherEvent } from '../../backup/copy/other-writes.ts';
import { failingStore } from '../../backup/failing-store.ts';
import { never, sampleRevision } from '../../backup/sample-log.ts';
import { readBackOnly } from '../../backup/test-restores.ts';
import { createMemoryArchiveStore, type MemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { FORMED, world } from './archiving-world.ts';

/* Rule F2 under a scheduler whose site, with its members and its archive, is reverted to a snapshot. */

const WAIT_MS_MAX = 600_000;
const SNAPSHOT_REVISION = 6n;

function withCopy(second: MemoryArchiveStore): Partial<ArchiveAccess> {
  const upkeep = { limits: { segmentMs: 0 }, testRestore: readBackOnly, retain: null, verification: null };
  return { copy: { location: '/mnt/copy', open: () => Promise.resolve(second), ...upkeep } };
}

function listData({ objects }: MemoryArchiveStore): ReadonlyMap<string, Buffer> {
  return new Map([...objects].filter(([key]) => key.startsWith('epochs/')));
}

test.for([
  { archive: 'works', isAway: false, problem: 'has other writes in epoch 1' },
  { archive: 'is away', isAway: true, problem: 'has other writes than the cluster' },
])(
  'the second location gets nothing of another history while the archive $archive',
  async ({ isAway, problem }) => {
    const second = createMemoryArchiveStore({ grows: false });
    const lost = world(createMemoryArchiveStore({ grows: false }));
    const before = lost.begin(FORMED, withCopy(second));
    const writeAndCopy = async (count: number): Promise<void> => {
      lost.member.write(count);
      const isCopied = (): boolean =>
        before.archiving.view().copy?.copiedRevision === String(lost.member.revision);
      await lost.clock.runUntil(isCopied, WAIT_MS_MAX);
    };

    await writeAndCopy(Number(SNAPSHOT_REVISION) - 1);
    const site = world(createMemoryArchiveStore({ grows: false }));
    for (const [key, bytes] of lost.store.objects) site.store.objects.set(key, bytes);
    await writeAndCopy(5);
    const data = listData(second);

    site.member.write(20);
    site.member.tell = (answer) => {
      const revisions = [...answer.events].map((event) => readEvent(event).modRevision);
      const common = [...answer.events].filter((event) => readEvent(event).modRevision <= SNAPSHOT_REVISION);
      const others = [...new Set(revisions)]
        .filter((revision) => revision > SNAPSHOT_REVISION)
        .map(otherEvent);
      return [{ ...answer, events: [...common, ...others] }];
    };
    const open: ArchiveAccess['open'] = () => Promise.resolve(failingStore(site.store, () => isAway));
    const { archiving } = site.begin({ ...before.record, generation: 2 }, { ...withCopy(second), open });
    await site.clock.runUntil(() => archiving.view().copy?.state === 'refused', WAIT_MS_MAX);

    const warnings = archiveWarningsOf(archiving.view(), site.clock.wallMs());
    const message = String(warnings.find(({ code }) => code === 'archive-copy-stalled')?.message);
    expect(message).toContain(problem);
    expect(message).toMatch(/only copy.*`restore` with `--archive \S+`.*--archive-copy/);
    expect(listData(second)).toEqual(data);
    if (isAway) return;

    let places: readonly SeenPlace[] = [];
    void archiving.survey(never).then((found) => {
      places = found;
    });
    await site.clock.runUntil(() => places.length > 0, WAIT_MS_MAX);
    expect(places, 'what a recovery may read').toMatchObject([{ kind: 'holds' }, { kind: 'unreadable' }]);
  },
);

test.for([
  { site: 'is only restarted', lastCommon: 100n, isContinued: true },
  { site: 'is reverted without its archive', lastCommon: SNAPSHOT_REVISION, isContinued: false },
])('the archive’s end is compared with a site that $site', async ({ lastCommon, isContinued }) => {
  const { clock, member, begin, archived } = world();
  const before = begin(FORMED);
  await clock.runUntil(() => before.archiving.view().lastFull !== null, WAIT_MS_MAX);
  member.write(10);
  await archived(before);
  before.stop.abort();
  const end = member.revision;

  member.write(10);
  const get: HistoryClient['get'] = (key, revision) => {
    const events = revision > 0n && revision <= lastCommon ? [...sampleRevision(revision).events] : [];
    const put = events
      .map(readEvent)
      .find((event) => event.type === 'put' && Buffer.compare(event.key, key) === 0);
    // A key that the next revision deletes was there.
    const isDeleted = (revision + 1n) % 5n === 0n && events.length > 0;
    return Promise.resolve(put ?? (isDeleted ? readEvent(otherEvent(revision)) : null));
  };
  const connectToHistory = (url: string): HistoryClient => ({ ...member.connect(url), get });
  const { archiving } = begin({ ...before.record, generation: 2 }, { connectToHistory });
  const hasDecided = (): boolean => {
    const { archivedRevision, problem } = archiving.view();
    return problem !== null || archivedRevision === String(member.revision);
  };
  await clock.runUntil(hasDecided, WAIT_MS_MAX);

  expect(archiving.view().archivedRevision).toBe(String(isContinued ? member.revision : end));
  const warnings = archiveWarningsOf(archiving.view(), clock.wallMs()).map(({ message }) => String(message));
  expect(warnings).toEqual(
    isContinued ? [] : [expect.stringMatching(/has other writes.*--archive-given-up/)],
  );
});
