import { expect, onTestFinished, test } from 'vitest';
import type { PlaceAccess } from '../../../src/archiving/archive-access.ts';
import { ownEpochsOf } from '../../../src/archiving/takeover.ts';
import { reportKey } from '../../../src/backup/format/object-keys.ts';
import type { Archive } from '../../../src/backup/log/archive.ts';
import { putReport, readReports } from '../../../src/backup/log/recovery-reports.ts';
import { createReportKeeper } from '../../../src/framework/recovery/report-keeper.ts';
import { failingStore } from '../../backup/failing-store.ts';
import { never, sampleArchive } from '../../backup/sample-log.ts';
import { silentLogger } from '../../silent-logger.ts';
import { createMemoryArchiveStore } from '../../sim/memory-archive-store.ts';
import { createMemoryStore } from '../../sim/memory-store.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { cancelledRestore, record } from '../fixtures.ts';

const archivingOf = (archive: Archive) => ({
  places: [
    {
      name: 'archive',
      access: {} as PlaceAccess,
      open: () => Promise.resolve({ ...ownEpochsOf(archive, 1), whole: archive }),
      takeover: () => Promise.resolve(null),
    },
  ] as const,
});

test('reports reach the log and the archive despite an outage, a restart and damage', async () => {
  const [clock, store, objects] = [createVirtualClock(), createMemoryStore(), createMemoryArchiveStore()];
  let isAway = false;
  const { archive } = await sampleArchive(failingStore(objects, () => isAway));
  const parts = { store, clock, log: silentLogger, archiving: archivingOf(archive) };
  const [first, changed] = [cancelledRestore(), cancelledRestore({ reason: 'changed' })];
  const keeper = createReportKeeper(parts);
  isAway = true;
  for (const report of [first, changed]) {
    keeper.afterPass({ record: record({ recoveries: [report] }) });
    await clock.advance(100);
  }
  expect(await store.read('recoveries')).toHaveLength(2);
  isAway = false;
  await clock.advance(5_000);
  expect(await readReports(archive, never)).toEqual({ reports: [changed], damaged: [] });
  keeper.stop();

  const bytes = objects.objects.get(reportKey(first.id));
  bytes?.write('C', bytes.indexOf('changed'));
  expect(await readReports(archive, never)).toMatchObject({
    reports: [],
    damaged: [{ object: reportKey(first.id) }],
  });
  const next = createReportKeeper(parts);
  onTestFinished(next.stop);
  const later = cancelledRestore({ id: 'later', decidedAtMs: 9 });
  for (const recoveries of [[changed], [later]]) {
    next.afterPass({ record: record({ recoveries }) });
    await clock.advance(100);
  }
  expect(await store.read('recoveries')).toHaveLength(3);
  expect(await next.list()).toEqual([changed, later]);
  expect(await readReports(archive, never)).toEqual({ reports: [changed, later], damaged: [] });
});

test('a scheduler that has lost its state knows the reports in the archive, once that can be read', async () => {
  const [clock, store] = [createVirtualClock(), createMemoryStore()];
  let isAway = false;
  const { archive } = await sampleArchive(failingStore(createMemoryArchiveStore(), () => isAway));
  const earlier = cancelledRestore({ id: 'earlier', decidedAtMs: 9 });
  await putReport(archive, earlier, never);
  const archiving = archivingOf(archive);
  const keeper = createReportKeeper({ store, clock, log: silentLogger, archiving });
  onTestFinished(keeper.stop);
  isAway = true;
  keeper.afterPass({ record: record() });
  await clock.advance(100);
  isAway = false;
  await clock.advance(5_000);
  expect([await keeper.list(), keeper.known()]).toEqual([[earlier], [earlier]]);

  const later = cancelledRestore({ id: 'later', decidedAtMs: 1 });
  for (const reason of ['first', later.reason]) {
    keeper.afterPass({ record: record({ recoveries: [{ ...later, reason }] }) });
    await clock.advance(100);
  }
  expect(await keeper.list()).toEqual([earlier, later]);
});
