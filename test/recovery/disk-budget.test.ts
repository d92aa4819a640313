import { statfsSync } from 'node:fs';
import { expect, type TestContext, test } from 'vitest';
import { formatBytes } from '../../src/base/quantities.ts';
import { freeBytesAt } from '../../src/runtime/machine/free-space.ts';
import { READ_LOG } from '../member/recovery/job-orders.ts';
import { etcdBinaries } from '../real-etcd/binaries.ts';
import {
  finishJob,
  limitVolume,
  memberFor,
  startDrafts,
  WAL_VOLUME,
  withKeys,
  writeDrafts,
} from '../real-etcd/supervised-recovery.ts';
import { until } from '../wait.ts';

const MIB = 2 ** 20;
/** The volumes are kept in memory, so the test needs about three times the quota plus 512 MiB. */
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

const cases = etcdBinaries().flatMap(({ version, path }) =>
  [false, true].map((hasWal) => [version.text, hasWal, path] as const),
);

test.for(cases)(
  'a store at its quota is recovered on the smallest volumes (etcd %s, WAL volume: %s)',
  async ([, hasWal, path], context) => {
    const member = await memberFor(context, path, 0, hasWal ? WAL_VOLUME : {});
    const dataBytes = 3 * QUOTA_BYTES + (hasWal ? 64 * MIB : LOG_BYTES) - PROGRAM_BYTES;
    const checks = [watchVolume(context, 'data volume', member.volumePath, dataBytes)];
    if (hasWal) checks.push(watchVolume(context, 'WAL volume', member.walPath, LOG_BYTES));
    await member.start({
      launch: { etcd: { ...member.launch.etcd, quotaBytes: QUOTA_BYTES, snapshotCount: 100 } },
    });
    await member.bootstrap();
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

    await finishJob(member, READ_LOG);
    const blank = await memberFor(context, path, 1, { etcd: member.launch.etcd });
    await blank.start();
    const file = await writeDrafts(member, [blank]);
    expect(file.sizeBytes).toBeGreaterThan(0.95 * QUOTA_BYTES);
    await startDrafts([member, blank]);
    expect(Number((await member.status()).probe?.revision)).toBeGreaterThanOrEqual(Number(revision));
    for (const check of checks) check();
    // The new etcd starts with two files of 64 MB and grows to six.
    if (hasWal) expect(await freeBytesAt(member.walPath)).toBeGreaterThan(4 * 64_000_000);
  },
);
