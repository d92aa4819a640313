import { statfsSync } from 'node:fs';
import { expect, type TestContext, test } from 'vitest';
import { formatBytes } from '../../src/base/quantities.ts';
import type { BuildSource } from '../../src/protocol/recovery/jobs.ts';
import { freeBytesAt } from '../../src/runtime/machine/free-space.ts';
import { READ_LOG } from '../../test/member/recovery/job-orders.ts';
import { scenarioEtcd } from '../../test/real-etcd/binaries.ts';
import type { SupervisedMember } from '../../test/real-etcd/supervised-member.ts';
import {
  finishJob,
  limitVolume,
  memberFor,
  startDrafts,
  WAL_VOLUME,
  withKeys,
  writeDrafts,
} from '../../test/real-etcd/supervised-recovery.ts';
import { archiveAheadOf, serveArchive } from '../../test/recovery/served-archive.ts';
import { until } from '../../test/wait.ts';

const MIB = 2 ** 20;
/** The volumes are kept in memory, so the test needs about five times the quota plus 512 MiB. */
const QUOTA_BYTES = Number(process.env['QUOTA_MIB'] ?? 512) * MIB;
/** A volume for a smaller quota does not hold the program. */
const PROGRAM_BYTES = QUOTA_BYTES < 160 * MIB ? 0 : 160_000_000;
const LOG_BYTES = 512 * MIB;
const VALUE = 'x'.repeat(MIB / 2);

/** Limits a volume to its budget. Returns a function that checks and prints the highest use so far. */
function watchVolume(context: TestContext, name: string, path: string, budgetBytes: number): () => void {
  limitVolume(context, path, budgetBytes);
  let peakBytes = 0;
  const timer = setInterval(() => {
    const { blocks, bfree, bsize } = statfsSync(path);
    peakBytes = Math.max(peakBytes, (blocks - bfree) * bsize);
  }, 5);
  context.onTestFinished(() => clearInterval(timer));
  return () => {
    console.log(`${name}: ${formatBytes(peakBytes)} of ${formatBytes(budgetBytes)}`);
    expect(peakBytes).toBeLessThan(budgetBytes);
  };
}

/** Writes until etcd reports that the quota is reached. Returns the last revision. */
async function fill(context: TestContext, member: SupervisedMember, hasWal: boolean): Promise<bigint> {
  let revision = '';
  const filling = withKeys(member, async (keys) => {
    for (let index = 0; ; index += 1) {
      // etcd deletes old segments only every 30 seconds, and this writer would fill the WAL volume sooner.
      if (hasWal)
        await until(
          'the WAL volume has room',
          60_000,
          async () => (await freeBytesAt(member.walPath)) > 64 * MIB,
        );
      ({ revision } = await keys.put(`key-${index}`, VALUE, context.signal));
    }
  });
  await expect(filling).rejects.toThrow('database space exceeded');
  return BigInt(revision);
}

const SOURCES = {
  'its disk': { kind: 'disk', addArchive: false },
  'its disk and the archive': { kind: 'disk', addArchive: true },
  'the archive': { kind: 'archive', epoch: 1, target: 'head' },
} as const satisfies Record<string, BuildSource>;
/** By default, the log grows to half of the quota before the scheduler takes the next full backup. */
const ARCHIVE_LOG_BYTES = QUOTA_BYTES / 2;

const cases = Object.entries(SOURCES).flatMap(([name, source]) =>
  [false, true].map((hasWal) => [name, hasWal, source] as const),
);

test.for(cases)(
  'a store at its quota is recovered from %s on the smallest volumes (WAL volume: %s)',
  async ([name, hasWal, source], context) => {
    const { path } = scenarioEtcd();
    const member = await memberFor(context, path, 0, hasWal ? WAL_VOLUME : {});
    const dataBytes = 3 * QUOTA_BYTES + (hasWal ? 64 * MIB : LOG_BYTES) - PROGRAM_BYTES;
    const checks = [watchVolume(context, 'data volume', member.volumePath, dataBytes)];
    if (hasWal) checks.push(watchVolume(context, 'WAL volume', member.walPath, LOG_BYTES));
    await member.start({
      launch: { etcd: { ...member.launch.etcd, quotaBytes: QUOTA_BYTES, snapshotCount: 100 } },
    });
    await member.bootstrap();
    const diskRevision = await fill(context, member, hasWal);
    const later = { count: ARCHIVE_LOG_BYTES / VALUE.length, value: Buffer.from(VALUE) };
    const ahead = name === 'its disk' ? null : await archiveAheadOf(context, member, later);
    const served = ahead === null ? undefined : await serveArchive(context, ahead.archive);

    // The member keeps its old data, whatever the source is.
    await finishJob(member, READ_LOG);
    const blank = await memberFor(context, path, 1, { etcd: member.launch.etcd });
    await blank.start();
    const file = await writeDrafts(member, [blank], { kind: 'build', source, raiseAbove: null }, served);
    expect(file.sizeBytes).toBeGreaterThan(0.95 * QUOTA_BYTES);
    expect(file.diskRevision !== null).toBe(source.kind === 'disk');
    await startDrafts([member, blank]);
    const { probe } = await member.status();
    expect(BigInt(probe?.revision ?? 0)).toBeGreaterThanOrEqual(ahead?.revision ?? diskRevision);
    for (const check of checks) check();
    // The new etcd starts with two files of 64 MB and grows to six.
    if (hasWal) expect(await freeBytesAt(member.walPath)).toBeGreaterThan(4 * 64_000_000);
  },
);
