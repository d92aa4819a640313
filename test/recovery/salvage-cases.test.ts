import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { readdir, readFile, rename, rm, stat, symlink, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { describe, expect, it } from 'vitest';
import { hashKv } from '../../src/backup/backend/hash-kv.ts';
import type { Clock, Processes } from '../../src/base/ports.ts';
import { createStreamClient } from '../../src/etcd/stream-client.ts';
import { createProcesses } from '../../src/runtime/machine/processes.ts';
import { databaseOf, readDiskLog, snapDirectoryOf } from '../../src/runtime/recovery/member-disk.ts';
import { replayOnBackup } from '../../src/runtime/recovery/salvage-disk.ts';
import { lookUp } from '../backup/backend-content.ts';
import { runCli } from '../cli/run-cli.ts';
import { endpointAt } from '../member-access.ts';
import { etcdBinaries } from '../real-etcd/binaries.ts';
import { openSmallDisk } from '../small-disk.ts';
import { clock, until } from '../wait.ts';
import {
  type BareEtcd,
  type BareHost,
  backendAt,
  killAll,
  NEW_CLUSTER,
  soon,
  withBareHost,
} from './bare-etcd.ts';

const NO_PROCESSES: Processes = { start: () => Promise.reject(new Error('etcd must not be started')) };

for (const binary of etcdBinaries()) {
  describe(`salvaging a disk of etcd ${binary.version.text}`, () => {
    const check = (name: string, test: (host: BareHost) => Promise<void>): void =>
      it(name, async () => await withBareHost(binary, test));

    check('`recovery get` prints the keys, also those that are only in the log', async (host) => {
      const { etcd, crash } = await startWithLaggingDatabase(host);
      for (const key of ['b', 'gone', 'a']) await etcd.keys.put(key, `${key}!`, soon());
      await etcd.post('kv/deleterange', { key: btoa('gone') });
      await crash();
      await symlink(etcd.dataDirectory, path.join(host.directory, 'data'));
      const before = await fileTimes(etcd);
      const get = ['recovery', 'get', host.directory, '--etcd', binary.path];
      const printed = async (...more: readonly string[]): Promise<string> => {
        const { code, stdout, stderr } = await runCli([...get, `--wal-dir=${etcd.logDirectory}`, ...more]);
        expect(code, stderr).toBe(0);
        return stdout;
      };
      expect(await printed('--values')).toBe('a\na!\nb\nb!\nfirst\nvalue\n');
      expect(await printed('--after', '3')).toBe('a\n\n');
      expect(JSON.parse(await printed('--prefix', 'b', '--json'))).toMatchObject({
        header: { revision: 6 },
        kvs: [{ key: btoa('b'), mod_revision: 3 }],
      });
      const withoutLog = { code: 1, stdout: 'first\n\n', stderr: expect.stringContaining('--wal-dir') };
      expect(await runCli(get)).toMatchObject(withoutLog);
      expect((await runCli(get.with(2, etcd.dataDirectory))).stderr).toContain('there is no database at');
      expect(await fileTimes(etcd)).toEqual(before);
    });

    check('reproduces the live data, expires no lease and leaves the disk unchanged', async (host) => {
      const { etcd, crash } = await startWithLaggingDatabase(host);
      await etcd.keys.put('a', '1', soon());
      await etcd.post('kv/deleterange', { key: btoa('a') });
      await etcd.keys.put('large', 'x'.repeat(1_200_000), soon());
      await etcd.client.compact('3', true, soon());
      await etcd.post('lease/grant', { ID: 7, TTL: 2 });
      await etcd.post('kv/put', { key: btoa('leased'), lease: 7 });
      const live = await etcd.client.hashKv('0', soon());
      const { clusterId, memberId, raftIndex, raftTerm, revision } = await etcd.client.status(soon());
      await crash();
      const before = await fileTimes(etcd);
      expect(await readDiskLog(etcd, soon())).toMatchObject({
        reading: { last: { term: raftTerm, index: raftIndex }, damage: null },
        clusterId,
        memberId,
      });
      // Keep etcd running for longer than an election and the lease together.
      const slowClock: Clock = { ...clock, sleep: async () => await clock.sleep(6000) };
      const { backend } = await host.salvage(etcd, { clock: slowClock });
      expect(await hashKv(backend)).toMatchObject({ hash: live.hash, revision: BigInt(revision) });
      expect(await fileTimes(etcd)).toEqual(before);
    });

    check(
      'starts no etcd on a copy that the disk has altered, and does not blame the original',
      async (host) => {
        const { etcd, crash } = await startWithLaggingDatabase(host);
        await etcd.keys.put('a', '1', soon());
        await crash();
        const scratchDirectory = path.join(host.directory, 'scratch');
        const copy = databaseOf({ dataDirectory: scratchDirectory, logDirectory: null });
        for (const damage of [
          (bytes: Buffer) => bytes.fill('!', bytes.indexOf('value'), bytes.indexOf('value') + 1),
          (bytes: Buffer) => bytes.subarray(0, -4096),
        ]) {
          const salvaged = host.salvage(etcd, {
            scratchDirectory,
            processes: NO_PROCESSES,
            onProgress: () => existsSync(copy) && writeFileSync(copy, damage(readFileSync(copy))),
          });
          await expect(salvaged).rejects.toMatchObject({ name: 'WorkFileError' });
        }
        expect((await host.salvage(etcd)).revision).toBe(3n);
      },
    );

    check('rejects the same writes as the cluster did, with alarms and authentication', async (host) => {
      const alarm = { memberID: 5, alarm: 'NOSPACE' };
      const { etcd, crash } = await startWithLaggingDatabase(host, async ({ post }) => {
        await post('maintenance/alarm', { ...alarm, action: 'ACTIVATE' });
        for (const name of ['root', 'guest']) await post('auth/user/add', { name, password: 'secret' });
        await post('auth/role/add', { name: 'root' });
        await post('auth/user/grant', { user: 'root', role: 'root' });
        await post('auth/enable', {});
      });
      const logIn = async (name: string): Promise<string> =>
        String((await etcd.post('auth/authenticate', { name, password: 'secret' }))['token']);
      const [root, guest] = [await logIn('root'), await logIn('guest')];
      await expect(etcd.post('kv/put', { key: btoa('full') }, root)).rejects.toThrow('space exceeded');
      await etcd.post('maintenance/alarm', { ...alarm, action: 'DEACTIVATE' }, root);
      await expect(etcd.post('kv/put', { key: btoa('denied') }, guest)).rejects.toThrow('permission denied');
      await etcd.post('kv/put', { key: btoa('accepted') }, root);
      await crash();
      const { backend, revision } = await host.salvage(etcd);
      expect(revision).toBe(3n);
      expect(await lookUp(backend, Buffer.from('accepted'))).not.toBeNull();
    });

    check('applies the log to a backup in several batches, if the database is gone', async (host) => {
      const { etcd, crash } = await startWithLaggingDatabase(host);
      const output = path.join(host.directory, 'backup.db');
      await etcd.keys.put('before', '1', soon());
      const stream = createStreamClient(endpointAt(etcd.clientUrl), clock);
      await writeFile(output, stream.snapshot(soon())).finally(() => stream.close());

      await etcd.post('lease/grant', { ID: 7, TTL: 600 });
      await etcd.post('auth/user/add', { name: 'late', password: 'secret' });
      for (let count = 0; count < 36; count += 1) {
        await etcd.keys.put('large', String(count).padEnd(1_000_000, 'x'), soon());
        if (count === 20) await etcd.client.compact('20', true, soon());
      }
      const live = await etcd.client.hashKv('0', soon());
      const { revision } = await etcd.client.status(soon());
      await crash();
      await rm(databaseOf(etcd));

      const { backend } = await host.salvage(etcd, { output }, replayOnBackup);

      expect([backend.revision, (await hashKv(backend)).hash]).toEqual([BigInt(revision), live.hash]);
      expect(await Array.fromAsync(backend.leases())).toMatchObject([{ id: 7n }]);
      expect(backend.authRevision).toBeGreaterThan(1n);
    });

    check('applies or omits an uncommitted tail that removes the member itself', async (host) => {
      const members = [await host.member('a'), await host.member('b')];
      const flags = [NEW_CLUSTER, '--election-timeout=2000', '--strict-reconfig-check=false'];
      const cluster = await Promise.all(
        members.map(async (member) => await host.start(member, members, flags)),
      );
      const statuses = await Promise.all(cluster.map(async ({ client }) => await client.status(soon())));
      const leader = cluster[statuses.findIndex(({ leaderId, memberId }) => leaderId === memberId)];
      if (leader === undefined) throw new Error('the cluster has no leader');
      await leader.keys.put('committed', '1', soon());
      const { memberId } = await leader.client.status(soon());
      await killAll(cluster.filter((member) => member !== leader));
      await expect(leader.client.memberRemove(memberId, AbortSignal.timeout(400))).rejects.toThrow();
      await expect(leader.keys.put('uncommitted', '2', AbortSignal.timeout(800))).rejects.toThrow();
      await leader.stop('SIGKILL');
      const all = await host.salvage(leader);
      expect(all).toMatchObject({ revision: 3n, committedRevision: 2n });
      expect(all.index).toBeGreaterThanOrEqual(all.committedIndex + 2n);
      const committed = await host.salvage(leader, {
        upToIndex: all.committedIndex,
        processes: NO_PROCESSES,
      });
      expect(committed).toMatchObject({ revision: 2n, committedRevision: 2n });
    });

    check('tells a damaged database from a killed etcd, a cancellation and a full disk', async (host) => {
      const { etcd, crash } = await startWithLaggingDatabase(host);
      await etcd.keys.put('large', 'x'.repeat(1_000_000), soon());
      await crash();
      const killing: Processes = {
        start: async (spec) => {
          const running = await createProcesses().start(spec);
          running.signal('SIGKILL');
          return running;
        },
      };
      await expect(host.salvage(etcd, { processes: killing })).rejects.toMatchObject({ code: 'not-applied' });
      const cancel = new AbortController();
      const cancelling: Clock = { ...clock, sleep: async () => cancel.abort(new Error('cancelled')) };
      await expect(host.salvage(etcd, { clock: cancelling, signal: cancel.signal })).rejects.toThrow(
        'cancelled',
      );
      // This disk has room for the log, but not for applying it.
      const small = await openSmallDisk(host.directory, { sizeBytes: 1_600_000 });
      if (small !== null) {
        const paths = {
          output: path.join(small.path, 'db'),
          scratchDirectory: path.join(small.path, 'scratch'),
        };
        try {
          await expect(host.salvage(etcd, paths)).rejects.toMatchObject({ code: 'not-applied' });
          expect(await readdir(small.path)).toEqual([]);
        } finally {
          await small.close();
        }
      }
      const { output } = await host.salvage(etcd);
      const bytes = await readFile(databaseOf(etcd));
      // Only etcd decodes this record.
      for (let at = bytes.indexOf('first'); at >= 0; at = bytes.indexOf('first'))
        bytes.fill(0xff, at - 2, at + 5);
      for (const damaged of [bytes, bytes.subarray(0, 9000)]) {
        await writeFile(databaseOf(etcd), damaged);
        await expect(host.salvage(etcd)).rejects.toMatchObject({ code: 'damaged' });
        expect(existsSync(output)).toBe(false);
      }
    });

    check("uses a leader's database that a learner had not installed yet", async (host) => {
      const [first, second] = [await host.member('a'), await host.member('b')];
      const old = await host.start(first, [first], [NEW_CLUSTER, '--snapshot-count=5']);
      const emptyDatabase = await readFile(databaseOf(first));
      for (let count = 0; count < 20; count += 1) await old.keys.put('key', String(count), soon());
      await old.stop('SIGTERM');
      // After a restart, the leader no longer has the entries before its snapshot.
      const leader = await host.start(first, [first]);
      await leader.client.memberAddLearner(second.peerUrl, soon());
      await (await host.start(second, [first, second])).stop('SIGTERM');
      const received = await readFile(databaseOf(second));
      const learner = await host.start(second, [first, second]);
      const { revision } = await leader.keys.put('key', 'last', soon());
      await until(
        'the learner has the write',
        30_000,
        async () => (await learner.client.status(soon())).revision === revision,
      );
      await learner.stop('SIGTERM');
      const snap = (await readdir(snapDirectoryOf(second))).sort().find((name) => name.endsWith('.snap'));
      const pending = path.join(snapDirectoryOf(second), `${snap?.split('-')[1]}.db`);
      await writeFile(pending, received);
      await writeFile(databaseOf(second), emptyDatabase);
      expect((await backendAt(pending)).revision).toBeLessThan(BigInt(revision));
      expect((await host.salvage(second)).revision).toBe(BigInt(revision));
      await rename(pending, `${pending}.lost`);
      await expect(host.salvage(second)).rejects.toMatchObject({ code: 'damaged' });
    });
  });
}

/** Starts a member at revision 2 with a separate WAL directory. After `crash`, all later writes are only in the log. */
async function startWithLaggingDatabase(
  host: BareHost,
  prepare?: (etcd: BareEtcd) => Promise<void>,
): Promise<{ readonly etcd: BareEtcd; readonly crash: () => Promise<void> }> {
  const member = { ...(await host.member('a')), logDirectory: path.join(host.directory, 'log') };
  const earlier = await host.start(member, [member], [NEW_CLUSTER, '--bcrypt-cost=4']);
  await earlier.keys.put('first', 'value', soon());
  await prepare?.(earlier);
  await earlier.stop('SIGTERM');
  const { sizeBytes } = (await backendAt(databaseOf(member))).database;
  const database = (await readFile(databaseOf(member))).subarray(0, sizeBytes);
  const etcd = await host.start(member, [member]);
  const crash = async (): Promise<void> => {
    await etcd.stop('SIGKILL');
    await writeFile(databaseOf(member), database);
  };
  return { etcd, crash };
}

async function fileTimes({ dataDirectory, logDirectory }: BareEtcd): Promise<readonly string[]> {
  const times: string[] = [];
  for (const directory of [dataDirectory, logDirectory ?? dataDirectory]) {
    for (const name of await readdir(directory, { recursive: true })) {
      times.push(`${name} ${(await stat(path.join(directory, name))).ctimeMs}`);
    }
  }
  return times;
}
