import { execFile } from 'node:child_process';
import { rename } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type Timing, timed, timingOf } from './harness.ts';
import { FOR_2_GIB } from './our-cluster.ts';
import { withPlainCluster } from './plain-cluster.ts';
import { flushDisk } from './timed-cluster.ts';

const execute = promisify(execFile);

export interface Baselines {
  /** What no recovery can do without: three durable copies, their checksums, and the start of etcd. */
  readonly plainTools: Timing;
  /** The procedure that etcd documents. */
  readonly etcdutl: Timing;
}

/** Starts three members from a snapshot file, using nothing of etcd-mesos. The baselines share the time of the start. */
export async function recoverByHand(snapshot: string): Promise<Baselines> {
  return await withPlainCluster({ ...FOR_2_GIB, members: 3 }, async (cluster) => {
    const files = cluster.members.map(({ directory }) => ({
      database: join(directory, 'member/snap/db'),
      source: `${directory}.db`,
    }));
    await flushDisk();
    const restore = await timed('snapshot restore', () => cluster.restore(snapshot));
    for (const { database, source } of files) await rename(database, source);
    await flushDisk();
    const copy = await timed('copy and checksum', () =>
      Promise.all(files.map(({ source, database }) => copyAndHash(source, database))),
    );
    const start = await timed('start', () => cluster.start());
    return { plainTools: timingOf([copy, start]), etcdutl: timingOf([restore, start]) };
  });
}

async function copyAndHash(source: string, database: string): Promise<void> {
  await execute('cp', ['--reflink=never', source, database]);
  await Promise.all([execute('sync', [database]), execute('openssl', ['dgst', '-sha256', database])]);
}
