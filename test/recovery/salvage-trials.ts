import { readdir, readFile } from 'node:fs/promises';
import path from 'node:path';
import { expect, it } from 'vitest';
import { recordsUpTo } from '../../src/backup/backend/key-list.ts';
import { fieldsOf } from '../../src/backup/backend/key-value.ts';
import { walDirectoryOf } from '../../src/runtime/recovery/member-disk.ts';
import { etcdBinaries } from '../real-etcd/binaries.ts';
import { until } from '../wait.ts';
import { type BareEtcd, type BareHost, killAll, NEW_CLUSTER, soon, withBareHost } from './bare-etcd.ts';

const WRITERS = 16;

interface Trial {
  readonly acknowledged: number;
  readonly onDisk: number;
  readonly lostBySalvage: number;
  readonly lostByForce: number;
}

/** Defines a test that kills this many clusters of each etcd version. */
export function testSalvage(count: number): void {
  for (const binary of etcdBinaries()) {
    it(
      `etcd ${binary.version.text}: a salvage keeps every acknowledged write on a follower's disk (${count} trials)`,
      async () => {
        const trials: Trial[] = [];
        for (let trial = 0; trial < count; trial += 1) {
          trials.push(await withBareHost(binary, async (host) => await runTrial(host, trial)));
        }
        const total = (name: keyof Trial): number => trials.reduce((sum, trial) => sum + trial[name], 0);
        console.log(
          `etcd ${binary.version.text}: the disk held ${total('onDisk')} of ${total('acknowledged')} acknowledged writes. ` +
            `The salvage lost ${total('lostBySalvage')}. A plain --force-new-cluster lost ${total('lostByForce')}, ` +
            `in ${trials.filter((trial) => trial.lostByForce > 0).length} of ${count} trials.`,
        );
        expect(total('onDisk')).toBeGreaterThan(total('acknowledged') / 2);
        expect(total('lostBySalvage')).toBe(0);
      },
      count * 60_000,
    );
  }
}

async function runTrial(host: BareHost, trial: number): Promise<Trial> {
  const members = [await host.member('a'), await host.member('b'), await host.member('c')];
  const cluster = await Promise.all(
    members.map(async (member) => await host.start(member, members, [NEW_CLUSTER])),
  );
  const { leader, follower } = await until('a leader is elected', 30_000, async () => {
    const statuses = await Promise.all(cluster.map(async ({ client }) => await client.status(soon())));
    const position = statuses.findIndex(({ leaderId, memberId }) => leaderId === memberId);
    const [first, second] = [cluster[position], cluster[(position + 1) % cluster.length]];
    return first && second && { leader: first, follower: second };
  });
  const ledger = await writeAndKill(leader, cluster, trial);
  // Search the raw bytes, so that the reader under test does not decide what counts as being on the disk.
  const directory = walDirectoryOf(follower);
  const segment = (await readdir(directory)).find((name) => name.endsWith('.wal')) ?? '';
  const log = await readFile(path.join(directory, segment));
  const onDisk = [...ledger.keys()].filter((key) => log.includes(valueFor(key)));

  const { backend } = await host.salvage(follower);
  const salvaged = new Map<string, string>();
  for await (const { key, record } of recordsUpTo(backend, backend.revision)) {
    salvaged.set(String(key), String(fieldsOf(record).modRevision));
  }
  const forced = await keysAfterForce(host, follower);
  return {
    acknowledged: ledger.size,
    onDisk: onDisk.length,
    lostBySalvage: onDisk.filter((key) => salvaged.get(key) !== ledger.get(key)).length,
    lostByForce: onDisk.filter((key) => !forced.has(key)).length,
  };
}

const valueFor = (key: string): string => `<value of ${key}>`;

/**
 * Kills all members right after an acknowledgement: amid other writes in odd trials, and after the last write in even
 * ones. Returns the revision of each acknowledged key.
 */
async function writeAndKill(
  leader: BareEtcd,
  cluster: readonly BareEtcd[],
  trial: number,
): Promise<ReadonlyMap<string, string>> {
  const ledger = new Map<string, string>();
  const writes = 100 + ((trial * 97) % 300);
  const signal = soon();
  const write = async (writer: number): Promise<void> => {
    for (let count = 0; ledger.size < writes; count += 1) {
      signal.throwIfAborted();
      const key = `key/${writer}/${count}`;
      const response = await leader.keys.put(key, valueFor(key), soon()).catch(() => null);
      if (response !== null) ledger.set(key, response.revision);
    }
    if (trial % 2 === 1) await killAll(cluster);
  };
  await Promise.all(Array.from({ length: WRITERS }, async (_, writer) => await write(writer)));
  await killAll(cluster);
  return ledger;
}

/** Returns no keys if etcd refuses to start, as 3.6 does if its database is ahead of its log. */
async function keysAfterForce(host: BareHost, member: BareEtcd): Promise<ReadonlySet<string>> {
  try {
    const { keys } = await host.start(member, [member], ['--force-new-cluster']);
    return new Set((await keys.range('key/', 'key0', 10_000, soon())).map(({ key }) => key));
  } catch (error) {
    console.log('--force-new-cluster failed, so all of its keys count as lost', error);
    return new Set();
  }
}
