import { existsSync } from 'node:fs';
import { readdir, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { describe, expect, it } from 'vitest';
import { hashKv } from '../../src/backup/backend/hash-kv.ts';
import { makeDataDirectory } from '../../src/backup/restore/data-directory.ts';
import { createProcesses } from '../../src/runtime/machine/processes.ts';
import { type DiskPaths, databaseOf, readDiskLog } from '../../src/runtime/recovery/member-disk.ts';
import { writeDataDirectory } from '../../src/runtime/recovery/write-data-directory.ts';
import {
  RECORDED_VERSIONS,
  type RecordedVersion,
  recordedHashes,
  recordedSnapshot,
} from '../backup/fixtures.ts';
import { etcdBinaries, restoreProgram } from '../real-etcd/binaries.ts';
import { until } from '../wait.ts';
import { type BareMember, backendAt, killAll, soon, withBareHost } from './bare-etcd.ts';

const TOKEN = 'second-epoch';

for (const binary of etcdBinaries()) {
  const { minor, text } = binary.version;
  const versions = RECORDED_VERSIONS.filter((version) => Number(version.split('.')[1]) <= minor);
  const write = async (member: BareMember, members: readonly BareMember[], version: RecordedVersion) => {
    const database = `${member.dataDirectory}.db`;
    await writeFile(database, recordedSnapshot(version));
    const ids = await writeDataDirectory({
      database,
      target: member,
      name: member.name,
      token: TOKEN,
      members,
      etcdMinor: minor,
    });
    expect(existsSync(database)).toBe(false);
    return ids;
  };

  describe(`a new data directory for etcd ${text}`, () => {
    const program = restoreProgram(binary);
    it.skipIf(program === null)("matches the output of etcd's restore tool", async () => {
      await withBareHost(binary, async (host) => {
        const version = versions.at(-1) ?? RECORDED_VERSIONS[0];
        const ours = await host.member('b');
        const members = [await host.member('a'), ours, await host.member('c')];
        await write(ours, members, version);
        // A repeated attempt replaces the earlier directory.
        await write(ours, members, version);
        const snapshot = path.join(host.directory, 'snapshot');
        await writeFile(snapshot, recordedSnapshot(version));
        const theirs = { dataDirectory: path.join(host.directory, 'theirs'), logDirectory: null };
        const initialCluster = members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(',');
        await makeDataDirectory(
          { path: program ?? '', kind: minor >= 5 ? 'etcdutl' : 'etcdctl', version: text, minor },
          snapshot,
          {
            directory: theirs.dataDirectory,
            name: ours.name,
            initialCluster,
            token: TOKEN,
            peerUrls: ours.peerUrl,
          },
          { processes: createProcesses(), signal: soon() },
        );
        expect(await summaryOf(ours, minor)).toEqual(await summaryOf(theirs, minor));
      });
    });

    it.each(versions)('forms a cluster from %s data that restarts and accepts a learner', async (version) => {
      await withBareHost(binary, async (host) => {
        const separate = {
          ...(await host.member('a')),
          logDirectory: path.join(host.directory, 'logs', 'a'),
        };
        const members = [separate, await host.member('b'), await host.member('c')];
        const ids = await Promise.all(members.map(async (member) => await write(member, members, version)));
        // The strict check would reject a new member for the first five seconds.
        const flags = ['--strict-reconfig-check=false'];
        const startAll = async () =>
          await Promise.all(members.map(async (member) => await host.start(member, [member], flags)));
        const cluster = await startAll();
        expect(
          await Promise.all(cluster.map(async ({ client }) => await client.status(soon()))),
        ).toMatchObject(ids);
        for (const { client, clientUrl } of cluster) {
          expect((await client.hashKv('15', soon())).hash).toBe(recordedHashes(version)['15']?.hash);
          await until('the cluster version is set', 30_000, async () =>
            (await (await fetch(`${clientUrl}/version`)).text()).includes(`"etcdcluster":"3.${minor}.0"`),
          );
        }
        expect(await cluster[0]?.keys.put('new', '1', soon())).toEqual({ revision: '16' });
        await killAll(cluster);

        const [first] = await startAll();
        const late = await host.member('d');
        await first?.client.memberAddLearner(late.peerUrl, soon());
        const learner = await host.start(late, [...members, late]);
        expect(await learner.client.status(soon())).toMatchObject({ isLearner: true, revision: '16' });
        expect(learner.lines.join('\n')).toContain('applied snapshot');
        expect(await first?.client.members(soon())).toHaveLength(4);
      });
    });

    it('can be salvaged before its first start, and can run alone', async () => {
      await withBareHost(binary, async (host) => {
        const member = await host.member('a');
        await write(member, [member], RECORDED_VERSIONS[0]);
        expect((await host.salvage(member)).revision).toBe(15n);
        const etcd = await host.start(member, [member]);
        await etcd.keys.put('new', '1', soon());
        await etcd.stop('SIGKILL');
        const { output } = await host.salvage(member);
        await writeDataDirectory({
          database: output,
          target: member,
          name: 'a',
          token: 'third-epoch',
          members: [member],
          etcdMinor: minor,
        });
        const { keys } = await host.start(member, [member]);
        expect(await keys.put('new', '2', soon())).toEqual({ revision: '17' });
      });
    });
  });
}

async function summaryOf(disk: DiskPaths, minor: number): Promise<object> {
  const backend = await backendAt(databaseOf(disk));
  const leases: object[] = [];
  for await (const lease of backend.leases()) leases.push(lease);
  return {
    files: (await readdir(disk.dataDirectory, { recursive: true }))
      .filter((name) => !name.endsWith('.tmp'))
      .sort(),
    log: await readDiskLog(disk, soon()),
    consistentIndex: backend.consistentIndex,
    schema: backend.schema,
    hash: await hashKv(backend),
    leases,
    authRevision: backend.authRevision,
    // etcdctl 3.4 leaves the old cluster's members in the database.
    members: minor >= 5 ? await backend.members() : null,
  };
}
