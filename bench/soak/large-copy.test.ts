import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { etcd3For } from '../../src/runtime/drills/etcd3-client.ts';
import { runCli } from '../../test/cli/run-cli.ts';
import { leftoversIn, newWorkDirectory, startDrill } from '../../test/drills/cluster/drill-process.ts';
import { startRealCluster } from '../../test/drills/cluster/real-cluster.ts';
import { outputOf } from '../../test/production/trial.ts';
import { clock, until } from '../../test/wait.ts';

/** The size of the data. The default is large enough to show a command that holds the data in memory. */
const DATA_MIB = Number(process.env['DRILL_ARCHIVE_MIB'] ?? 256);
/** With its key, a value fills four pages, so that the database is hardly larger than the data. */
const VALUE_BYTES = 16_200;
const KEYS_PER_MIB = Math.ceil(2 ** 20 / VALUE_BYTES);
const BACKUP_MS_MAX = 600_000;
const MEMORY_BYTES_MAX = 300e6;

test(`a drill on a copy of ${DATA_MIB} MiB needs less than 300 MB`, {
  timeout: 3_600_000,
}, async (context) => {
  const resources = [
    '--mem',
    '512',
    '--disk',
    '4060',
    '--quota-backend-bytes=1180MiB',
    '--archive-full-after=10GiB',
  ];
  const cluster = await startRealCluster(context, '--archive=ARCHIVE', '--cluster-size=1', ...resources);
  await cluster.awaitArchived(1n);
  const { url } = await cluster.startProxy();
  const etcd = etcd3For({ url, tls: null, user: null });
  const backup = ['backup', 'now', `--scheduler=${cluster.apiUrl}`, `--token-file=${cluster.tokenFile}`];
  for (let mib = 0; mib < DATA_MIB; mib += 1) {
    const puts = Array.from({ length: KEYS_PER_MIB }, (_, at) => ({
      request_put: { key: Buffer.from(`/registry/${mib}/${at}`), value: randomBytes(VALUE_BYTES) },
    }));
    // While the disk is busy with a backup, etcd's requests can time out.
    await until('a write', BACKUP_MS_MAX, () => etcd.kv.txn({ success: puts }));
    // The last tenth is only in the revision log.
    if (mib === Math.floor(0.9 * DATA_MIB)) outputOf(await runCli(backup, {}, null, BACKUP_MS_MAX));
  }
  etcd.close();
  await cluster.write(1);
  await cluster.scheduler().stop();
  await cluster.mesos.close();

  const work = newWorkDirectory();
  const command = startDrill([
    'lose-majority',
    '--no-scheduler',
    `--archive=${cluster.archive}`,
    `--work-dir=${work}`,
  ]);
  let peakBytes = 0;
  for (let isRunning = true; isRunning; ) {
    peakBytes = Math.max(peakBytes, peakBytesOf(command.pid));
    isRunning = await Promise.race([command.ended.then(() => false), clock.sleep(50).then(() => true)]);
  }
  const [report] = await command.reports(0);
  console.log(`the command needed ${Math.round(peakBytes / 1e6)} MB; ${JSON.stringify(report?.times)}`);
  expect(report?.data).toMatchObject({ keys: DATA_MIB * KEYS_PER_MIB + 1, intact: true });
  expect(peakBytes).toBeGreaterThan(0);
  expect(peakBytes).toBeLessThan(MEMORY_BYTES_MAX);
  expect(leftoversIn(work)).toEqual([]);
});

/** The kernel's high-water mark of resident memory, or 0 if the process has exited. */
function peakBytesOf(pid: number): number {
  try {
    return 1024 * Number(/^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1] ?? 0);
  } catch {
    return 0;
  }
}
