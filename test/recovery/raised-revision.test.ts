import { readFile, writeFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { hashKv } from '../../src/backup/backend/hash-kv.ts';
import { databaseOf } from '../../src/runtime/recovery/member-disk.ts';
import { writeDataDirectory } from '../../src/runtime/recovery/write-data-directory.ts';
import { type Built, buildInMemory } from '../backup/recovery/build-in-memory.ts';
import { etcdBinaries } from '../real-etcd/binaries.ts';
import { until } from '../wait.ts';
import {
  type BareEtcd,
  type BareHost,
  type BareMember,
  backendAt,
  killAll,
  NEW_CLUSTER,
  soon,
  withBareHost,
} from './bare-etcd.ts';

/** etcd pauses after each batch, so the compaction of the raised revision outlasts the test. */
const slowCompaction = (minor: number): string =>
  `--${minor >= 6 ? '' : 'experimental-'}compaction-batch-limit=1`;

test.for(etcdBinaries())(
  'members of etcd $version.text agree after restarts and a second recovery during the compaction of a raised revision',
  async (binary) => {
    const { minor } = binary.version;
    const checked =
      minor >= 6 ? '--feature-gates=InitialCorruptCheck=true' : '--experimental-initial-corrupt-check=true';
    await withBareHost(binary, async (host) => {
      let source = await writeHistory(host);
      for (const token of ['second', 'third']) {
        const [fast, slow, late] = [
          await host.member(`${token}-a`),
          await host.member(`${token}-b`),
          await host.member(`${token}-c`),
        ];
        const members = [fast, slow];
        const { headRevision } = await recover(host, source, members, minor);
        const [first, second] = await Promise.all([
          host.start(fast, members, ['--strict-reconfig-check=false']),
          host.start(slow, members, [slowCompaction(minor)]),
        ]);
        // A cancelled restore restarts members in the same way.
        const restart = async (etcd: BareEtcd): Promise<BareEtcd> => {
          await etcd.stop('SIGKILL');
          return await host.start(etcd, members, [slowCompaction(minor), checked]);
        };
        const restarted = await restart(second);
        const { revision } = await restarted.keys.put('key-1', token, soon());
        expect(BigInt(revision)).toBe(BigInt(headRevision) + 1n);
        await first.client.memberAddLearner(late.peerUrl, soon());
        const learner = await restart(await host.start(late, [...members, late], [checked]));
        source = await restart(restarted);
        const { hash } = await first.client.hashKv(revision, soon());
        expect((await source.client.hashKv(revision, soon())).hash).toBe(hash);
        expect(await source.post('kv/range', { key: btoa('\0'), range_end: btoa('\0') })).toMatchObject({
          count: '89',
        });
        await killAll([first, source, learner]);
        for (const member of [slow, late])
          expect((await hashKv((await host.salvage(member)).backend)).hash).toBe(hash);
        expect((await backendAt(databaseOf(slow))).finishedCompactRevision).toBe(0n);
      }
    });
  },
);

test.for(etcdBinaries())(
  'etcd $version.text starts above its quota, and accepts writes after a defragmentation',
  async (binary) => {
    await withBareHost(binary, async (host) => {
      const member = await host.member('second');
      const { sizeBytes } = await recover(host, await writeHistory(host), [member], binary.version.minor);
      const { client, keys, post } = await host.start(
        member,
        [member],
        [`--quota-backend-bytes=${Math.floor(sizeBytes / 2)}`],
      );
      await expect(keys.put('key', '', soon())).rejects.toThrow('space exceeded');
      await until(
        'the compaction has finished',
        30_000,
        async () => (await backendAt(databaseOf(member))).finishedCompactRevision > 0n,
      );
      await post('maintenance/defragment', {});
      const memberID = String(BigInt(`0x${(await client.status(soon())).memberId}`));
      await post('maintenance/alarm', { memberID, alarm: 'NOSPACE', action: 'DEACTIVATE' });
      await keys.put('key', '', soon());
    });
  },
);

/** Writes the members' data directories from the disk of `source`, at a raised revision. */
async function recover(
  host: BareHost,
  source: BareMember,
  members: readonly BareMember[],
  etcdMinor: number,
): Promise<Built> {
  const disk = await readFile((await host.salvage(source)).output);
  const built = await buildInMemory(
    { kind: 'disk', addArchive: false },
    { salvaged: { 'whole-log': disk, committed: disk }, raiseAbove: '0' },
  );
  for (const target of members) {
    const database = `${target.dataDirectory}.db`;
    await writeFile(database, built.bytes);
    await writeDataDirectory({ database, target, name: target.name, token: source.name, members, etcdMinor });
  }
  return built;
}

/** Writes 100 keys 60 times, deletes 11 of them and kills etcd. */
async function writeHistory(host: BareHost): Promise<BareEtcd> {
  const member = await host.member('first');
  const etcd = await host.start(member, [member], [NEW_CLUSTER]);
  const success = Array.from({ length: 100 }, (_, index) => ({ request_put: { key: btoa(`key-${index}`) } }));
  for (let round = 0; round < 60; round += 1) await etcd.post('kv/txn', { success });
  await etcd.post('kv/deleterange', { key: btoa('key-2'), range_end: btoa('key-3') });
  await etcd.stop('SIGKILL');
  return etcd;
}
