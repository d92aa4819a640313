import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { EtcdError } from '../../src/etcd/port.ts';
import { createSystemClock } from '../../src/runtime/machine/clock.ts';
import { awaitLeader, type PlainCluster, type PlainEtcd } from '../real-etcd/plain-cluster.ts';
import { freePorts, until } from '../wait.ts';

const clock = createSystemClock();
/** A small database quota, equal to twenty of the 1 MiB test values. */
const QUOTA_BYTES = 20 * 1024 * 1024;
const VALUE = 'x'.repeat(1024 * 1024);
/** The limit for anything that is expected to happen. It allows for a busy machine. */
const STEP_MS_MAX = 20_000;
const within = (ms: number) => AbortSignal.timeout(ms);
const soon = (): AbortSignal => within(STEP_MS_MAX);
/** Returns `done` if the promise resolves, or the error code if it rejects. */
export const codeOf = async (promise: Promise<unknown>): Promise<string> =>
  await promise.then(
    () => 'done',
    (error: unknown) => (error instanceof EtcdError ? error.code : `unexpected: ${String(error)}`),
  );
const unusedPeerUrl = async (): Promise<string> => `http://127.0.0.1:${(await freePorts(1))[0]}`;

/**
 * Contract tests for `EtcdClient`, including the conditions under which etcd rejects changes. The tests run against
 * both real etcd and the etcd model, which must behave identically.
 * @param start starts a cluster of the given size that runs in real time.
 */
export function etcdClientContract(
  start: (size: number, quotaBytes?: number) => Promise<PlainCluster>,
): void {
  let cluster: PlainCluster;
  const at = (index: number): PlainEtcd => {
    const member = cluster.members[index];
    if (member === undefined) throw new Error(`no member ${index}`);
    return member;
  };

  /** Adds a learner, retrying while etcd considers the new cluster unhealthy. Any other error fails the test. */
  const addLearner = async (peerUrl: string): Promise<string> => {
    const rejections = new Set<string>();
    const { memberId } = await until('the learner is added', STEP_MS_MAX, async () => {
      try {
        return await at(0).client.memberAddLearner(peerUrl, soon());
      } catch (error) {
        rejections.add(error instanceof EtcdError ? error.code : String(error));
        return null;
      }
    });
    expect([...rejections].filter((code) => code !== 'unhealthy-cluster')).toEqual([]);
    return memberId;
  };

  describe('a cluster of three', () => {
    beforeAll(async () => {
      cluster = await start(3);
    });
    afterAll(async () => await cluster.close());

    test('three members agree on the cluster, the leader and the member list, and answer a linearizable read', async () => {
      const statuses = await awaitLeader(cluster);
      expect(new Set(statuses.map(({ clusterId }) => clusterId)).size).toBe(1);
      expect(new Set(statuses.map(({ memberId }) => memberId)).size).toBe(3);
      for (const { memberId, version, isLearner, errors } of statuses) {
        expect(memberId).toMatch(/^[1-9a-f][0-9a-f]*$/);
        expect(version).toMatch(/^3\.\d+\.\d+$/);
        expect(isLearner).toBe(false);
        expect(errors).toEqual([]);
      }
      const members = await until('all members have published their names', STEP_MS_MAX, async () => {
        const listed = await at(1).client.members(soon());
        return listed.every(({ name }) => name !== '') ? listed : null;
      });
      expect(members.map(({ name }) => name).toSorted()).toEqual(['m0', 'm1', 'm2']);
      expect(members.flatMap(({ peerUrls }) => peerUrls).toSorted()).toEqual(
        [0, 1, 2].map((index) => at(index).peerUrl).toSorted(),
      );
      await at(2).client.confirmQuorum(soon());
      expect(await at(2).client.alarms(soon())).toEqual([]);
    });

    test('a learner is added after five seconds, promoted when it has caught up, and exits with code 0 when it is removed', async () => {
      const [peer = 0, client = 0] = await freePorts(2);
      const peerUrl = `http://127.0.0.1:${peer}`;
      const memberId = await addLearner(peerUrl);
      // Each member counts its own five seconds.
      const duplicate = await until('another member accepts membership changes', STEP_MS_MAX, async () => {
        const code = await codeOf(at(1).client.memberAddLearner(peerUrl, soon()));
        return code === 'unhealthy-cluster' ? null : code;
      });
      expect(duplicate).toMatch(/peer-url-exists|member-exists/);
      expect(await codeOf(at(1).client.memberAddLearner(await unusedPeerUrl(), soon()))).toBe(
        'too-many-learners',
      );
      expect(await codeOf(at(1).client.memberPromote(memberId, soon()))).toBe('learner-not-ready');

      const joined = await cluster.join('m3', { peer, client });
      const status = await until(
        'the learner responds',
        STEP_MS_MAX,
        async () => await joined.client.status(within(500)),
      );
      expect(status).toMatchObject({ memberId, isLearner: true });
      const { confirmQuorum, members, alarms, memberRemove } = joined.client;
      const calls = [confirmQuorum, members, alarms, (signal: AbortSignal) => memberRemove(memberId, signal)];
      for (const call of calls) expect(await codeOf(call(soon()))).toBe('refused-on-learner');

      await until('a follower accepts the promotion request', STEP_MS_MAX, async () => {
        const { leaderId, memberId: own } = await at(0).client.status(soon());
        const follower = leaderId === own ? at(1) : at(0);
        await follower.client.memberPromote(memberId, soon());
        return true;
      });
      // After a quorum read, the member has applied all previously committed changes.
      await at(2).client.confirmQuorum(soon());
      expect(await at(2).client.members(soon())).toContainEqual(
        expect.objectContaining({ id: memberId, isLearner: false }),
      );
      const promoted = await until('the member knows that it was promoted', STEP_MS_MAX, async () => {
        const now = await joined.client.status(soon());
        return now.isLearner ? null : now;
      });
      expect(promoted.memberId).toBe(memberId);
      expect(await codeOf(at(0).client.memberPromote(memberId, soon()))).toBe('not-a-learner');

      await until('the member is removed', STEP_MS_MAX, async () => {
        await at(0).client.memberRemove(memberId, soon());
        return true;
      });
      // etcd exits with code 0, or with code 1 or 2 if it fails during shutdown. Only its log shows the removal.
      expect((await joined.process.exit).code).toBeOneOf([0, 1, 2]);
      expect(joined.lines.join('\n')).toContain('the member has been permanently removed from the cluster');
      const again = await cluster.restart(joined);
      expect((await again.process.exit).code).toBeOneOf([0, 1, 2]);
      expect(again.lines.join('\n')).toContain('the member has been permanently removed from the cluster');
      expect(await codeOf(at(0).client.memberRemove(memberId, soon()))).toBe('member-not-found');
      // In older etcd versions, a follower waits for the leader's response until the call times out.
      expect(await codeOf(at(0).client.memberPromote(memberId, within(1000)))).toMatch(
        /member-not-found|aborted/,
      );
    });

    test('only the leader can transfer leadership', async () => {
      const { leaderId } = await at(0).client.status(soon());
      const statuses = await Promise.all(
        [0, 1, 2].map(async (index) => await at(index).client.status(soon())),
      );
      const leader = statuses.findIndex(({ memberId }) => memberId === leaderId);
      const successor = (leader + 1) % 3;
      const successorId = statuses[successor]?.memberId ?? '';
      expect(await codeOf(at(successor).client.moveLeader(successorId, soon()))).toBe('not-leader');
      await at(leader).client.moveLeader(successorId, soon());
      await until('all members know the new leader', STEP_MS_MAX, async () => {
        const now = await Promise.all([0, 1, 2].map(async (index) => await at(index).client.status(soon())));
        return now.every((status) => status.leaderId === successorId);
      });
    });

    test('without a quorum, local requests succeed immediately and all other requests time out', async () => {
      at(1).process.signal('SIGKILL');
      at(2).process.signal('SIGKILL');
      await Promise.all([at(1).process.exit, at(2).process.exit]);
      const status = await until('the remaining member reports no leader', STEP_MS_MAX, async () => {
        const now = await at(0).client.status(soon());
        return now.leaderId === null ? now : null;
      });
      expect(status.errors.join()).toContain('no leader');
      expect(await at(0).client.members(soon())).toHaveLength(3);
      const before = performance.now();
      expect(await codeOf(at(0).client.confirmQuorum(within(300)))).toBe('aborted');
      expect(performance.now() - before).toBeLessThan(2000);
      expect(await codeOf(at(0).client.memberAddLearner('http://127.0.0.1:1', within(500)))).not.toBe('done');
    });
  });

  describe('membership changes in a cluster of three', () => {
    beforeAll(async () => {
      cluster = await start(3);
    });
    afterAll(async () => await cluster.close());

    test('no member is added until every voter has been connected for five seconds', async () => {
      await awaitLeader(cluster);
      const memberId = await addLearner(await unusedPeerUrl());
      const youngestMs = Math.max(...cluster.members.map(({ startedAtMs }) => startedAtMs));
      expect(clock.monotonicMs() - youngestMs).toBeGreaterThanOrEqual(4_500);
      expect(await codeOf(at(1).client.moveLeader(memberId, within(2000)))).not.toBe('done');
      expect(await codeOf(at(2).client.memberRemove(memberId, soon()))).toBe('done');
    });

    test('while a voter is down, the only membership change allowed is removing that voter', async () => {
      const statuses = await awaitLeader(cluster);
      const [leader = 0, dead = 0, rest = 0] = [0, 1, 2].toSorted(
        (left, right) => Number(isLeader(statuses[right])) - Number(isLeader(statuses[left])),
      );
      const idOf = (index: number) => statuses[index]?.memberId ?? '';
      at(dead).process.signal('SIGKILL');
      await at(dead).process.exit;
      const peerUrl = await unusedPeerUrl();
      // Wait until the other voters have been connected for more than five seconds.
      await clock.sleep(6_000);
      const { client } = at(leader);
      expect(await codeOf(client.memberAddLearner(peerUrl, soon()))).toBe('unhealthy-cluster');
      expect(await codeOf(client.memberRemove(idOf(rest), soon()))).toBe('unhealthy-cluster');
      expect(await client.members(soon())).toHaveLength(3);

      const beforeMs = clock.monotonicMs();
      await client.memberRemove(idOf(dead), soon());
      const { memberId } = await client.memberAddLearner(peerUrl, soon());
      expect(clock.monotonicMs() - beforeMs).toBeLessThan(4_500);
      const listed = await client.members(soon());
      expect(listed.map(({ id }) => id).toSorted()).toEqual([idOf(leader), idOf(rest), memberId].toSorted());
      expect(listed.find(({ id }) => id === memberId)).toMatchObject({ name: '', isLearner: true });
      expect(await codeOf(client.memberPromote(memberId, soon()))).toBe('learner-not-ready');
    });
  });

  describe('the database of a cluster of three', () => {
    beforeAll(async () => {
      cluster = await start(3, QUOTA_BYTES);
    });
    afterAll(async () => await cluster.close());

    const fill = async (key: string): Promise<string> => await codeOf(at(0).keys.put(key, VALUE, soon()));
    const statusOf = async (index: number) => await at(index).client.status(soon());
    const revisionOf = async (): Promise<string> => (await statusOf(0)).revision;

    test('the database grows with its history until a member reaches its quota; then all members reject writes', async () => {
      await awaitLeader(cluster);
      const outcomes: string[] = [];
      for (let count = 0; count < 40 && outcomes.at(-1) !== 'no-space'; count += 1) {
        outcomes.push(await fill(`key-${count % 2}`));
      }
      expect(outcomes.at(-1)).toBe('no-space');
      // The 20 MiB quota fills up with 1 MiB values, although only two of the values are live.
      expect(outcomes.length).toBeGreaterThan(10);
      await until('all members report the alarm', STEP_MS_MAX, async () => {
        const all = await Promise.all([0, 1, 2].map(statusOf));
        return all.every(({ errors }) => errors.some((error) => /memberID:\d+ +alarm:NOSPACE/.test(error)));
      });
      expect(await codeOf(at(1).keys.put('other', 'small', soon()))).toBe('no-space');
      const alarms = await at(2).client.alarms(soon());
      expect(alarms.map(({ alarm }) => alarm)).toEqual(alarms.map(() => 'NOSPACE'));
      // Any member may reach its quota first, depending on the page layout of its database file.
      const members = await Promise.all([0, 1, 2].map(async (index) => (await statusOf(index)).memberId));
      expect(alarms).not.toHaveLength(0);
      expect(members).toEqual(expect.arrayContaining(alarms.map(({ memberId }) => memberId)));
    });

    test('key sizes are returned in pages, even while an alarm is active', async () => {
      const first = await at(1).client.keySizes(new Uint8Array([0]), 1, soon());
      expect(first).toEqual({
        keys: [{ key: Uint8Array.from(Buffer.from('key-0')), bytes: 5 + VALUE.length }],
        more: true,
      });
      const from = Buffer.from('key-0\0');
      const rest = await at(1).client.keySizes(from, 100, soon());
      expect(rest.keys.map(({ key }) => Buffer.from(key).toString())).toEqual(['key-1']);
      expect(rest.more).toBe(false);
      expect(await at(1).client.keySizes(from, 100, soon(), Buffer.from('key-1'))).toEqual({
        keys: [],
        more: false,
      });
    });

    test('a compaction frees pages in the file, and is rejected for revisions that are already compacted or do not exist yet', async () => {
      const revision = await revisionOf();
      const future = String(BigInt(revision) + 100n);
      expect(await codeOf(at(1).client.compact(future, true, soon()))).toBe('future-revision');
      const before = await statusOf(1);
      expect(await codeOf(at(1).client.compact(revision, true, soon()))).toBe('done');
      expect(await codeOf(at(1).client.compact(revision, true, soon()))).toBe('compacted');
      await until('the pages are free', STEP_MS_MAX, async () => {
        const now = await statusOf(1);
        expect(now.dbSizeBytes).toBeGreaterThanOrEqual(before.dbSizeInUseBytes);
        // etcd 3.4 updates its free page count only on the next write, and the alarm blocks all writes.
        return now.dbSizeInUseBytes < QUOTA_BYTES / 2 || now.version.startsWith('3.4.');
      });
      expect(await fill('key-0')).toBe('no-space');
    });

    test('defragmentation shrinks a member’s database file to the size in use', async () => {
      for (const index of [0, 1, 2]) {
        const before = await statusOf(index);
        await at(index).client.defragment(soon());
        const after = await until(
          'the member responds again',
          STEP_MS_MAX,
          async () => await statusOf(index),
        );
        expect(after.dbSizeBytes).toBeLessThan(before.dbSizeBytes / 2);
        expect(after.dbSizeBytes - after.dbSizeInUseBytes).toBeLessThan(after.dbSizeBytes / 4);
      }
    });

    test('the alarm remains until it is disarmed, even if there is space again', async () => {
      expect(await fill('key-0')).toBe('no-space');
      for (const { memberId, alarm } of await at(0).client.alarms(soon())) {
        if (alarm === 'NOSPACE') await at(1).client.disarm(memberId, alarm, soon());
      }
      expect(await at(2).client.alarms(soon())).toEqual([]);
      expect(await fill('key-0')).toBe('done');
      const { memberId } = await statusOf(2);
      expect(await codeOf(at(0).client.disarm(memberId, 'NOSPACE', soon()))).toBe('done');
    });

    test('members with the same data have the same hash at a revision', async () => {
      const revision = await revisionOf();
      for (const index of [0, 1, 2]) {
        await until(
          'the member has applied the revision',
          STEP_MS_MAX,
          async () => BigInt((await statusOf(index)).revision) >= BigInt(revision),
        );
      }
      const hashes = await Promise.all(
        [0, 1, 2].map(async (index) => await at(index).client.hashKv(revision, soon())),
      );
      expect(hashes[0]?.compactRevision).toMatch(/^[1-9]\d*$/);
      expect(new Set(hashes.map((hash) => JSON.stringify(hash))).size).toBe(1);
      expect(await codeOf(at(0).client.hashKv('2', soon()))).toBe('compacted');
      const future = String(BigInt(revision) + 100n);
      expect(await codeOf(at(0).client.hashKv(future, soon()))).toBe('future-revision');
    });

    test('members return the hash of the current revision even if everything before it was compacted', async () => {
      const revision = await revisionOf();
      await at(0).client.compact(revision, true, soon());
      const hashOf = async (index: number) => await at(index).client.hashKv(revision, soon());
      await until('the other members have compacted too', STEP_MS_MAX, async () => {
        const hashes = await Promise.all([0, 1, 2].map(hashOf));
        return new Set(hashes.map((hash) => JSON.stringify(hash))).size === 1;
      });
      // The hash that etcd remembers from the compaction has the compact revision from before it.
      expect((await hashOf(0)).compactRevision).toBe(revision);
    });

    test('a CORRUPT alarm blocks reads and writes, but quorum checks and HashKV still work', async () => {
      const { memberId } = await statusOf(1);
      const revision = await revisionOf();
      await at(0).keys.raiseAlarm(memberId, 'CORRUPT', soon());
      await until(
        'writes are rejected',
        STEP_MS_MAX,
        async () => (await fill('key-0')) === 'corrupt-cluster',
      );
      expect(await codeOf(at(2).client.confirmQuorum(soon()))).toBe('done');
      expect(await codeOf(at(2).client.hashKv(revision, soon()))).toBe('done');
      expect(await codeOf(at(2).client.compact(revision, false, soon()))).toBe('corrupt-cluster');
      expect(await at(2).client.alarms(soon())).toEqual([{ memberId, alarm: 'CORRUPT' }]);
      await at(0).client.disarm(memberId, 'CORRUPT', soon());
      expect(await fill('key-0')).toBe('done');
    });
  });

  test('calls fail with "aborted" if their signal aborts or the client is closed', async () => {
    cluster = await start(1);
    try {
      await awaitLeader(cluster);
      const { client } = at(0);
      expect(await codeOf(client.status(AbortSignal.abort()))).toBe('aborted');
      const controller = new AbortController();
      const aborted = client.confirmQuorum(controller.signal);
      controller.abort();
      expect(await codeOf(aborted)).toBe('aborted');
      const open = client.confirmQuorum(soon());
      client.close();
      expect(await codeOf(open)).toBe('aborted');
      expect(await codeOf(client.status(soon()))).toBe('aborted');
    } finally {
      await cluster.close();
    }
  });

  test('a member that has exited is quickly reported as unavailable', async () => {
    cluster = await start(1);
    try {
      await awaitLeader(cluster);
      at(0).process.signal('SIGKILL');
      await at(0).process.exit;
      const beforeMs = clock.monotonicMs();
      expect(await codeOf(at(0).client.status(within(5000)))).toBe('unavailable');
      expect(clock.monotonicMs() - beforeMs).toBeLessThan(2000);
    } finally {
      await cluster.close();
    }
  });
}

function isLeader(status: { memberId: string; leaderId: string | null } | undefined): boolean {
  return status !== undefined && status.leaderId === status.memberId;
}
