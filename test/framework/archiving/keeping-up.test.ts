import { describe, expect, test } from 'vitest';
import type { ArchiveAccess } from '../../../src/archiving/archive-access.ts';
import { requireArchive } from '../../../src/archiving/places.ts';
import { verifyArchive } from '../../../src/backup/upkeep/verify.ts';
import type { MemberState } from '../../../src/reconcile/decision.ts';
import { createFakeMember, FAKE_CLUSTER, type FakeMember } from '../../backup/fake-member.ts';
import { never } from '../../backup/sample-log.ts';
import { probe, status } from '../fake-master.ts';
import { seat } from '../fixtures.ts';
import { FORMED, memberOn, world } from './archiving-world.ts';

const stateOf = (id: string, { revision }: FakeMember, healthy = true): MemberState => {
  const reported = probe({ clusterId: FAKE_CLUSTER, revision: String(revision) });
  return memberOn(id, { healthy, status: status({ phase: 'running', probe: reported }) });
};

describe('with two members', () => {
  /** The archiver watches `first`. A test writes to each member separately. */
  async function twoMembers(changes: Partial<ArchiveAccess> = {}) {
    const { clock, begin } = world();
    const [first, second] = [createFakeMember(), createFakeMember()];
    const watched: string[] = [];
    const connect: ArchiveAccess['connect'] = (url) => {
      const { hostname } = new URL(url);
      const client = (hostname === 'first' ? first : second).connect(url);
      const watchAll: typeof client.watchAll = (start, signal) => {
        watched.push(hostname);
        return client.watchAll(start, signal);
      };
      return { ...client, watchAll };
    };
    const seats = ['first', 'second'].map((id) => seat({ id, host: id }));
    const kept = begin({ ...FORMED, seats }, { connect, ...changes });
    kept.members = () => [stateOf('first', first), stateOf('second', second)];
    await clock.runUntil(() => kept.archiving.view().state === 'following', 5_000);
    return { clock, kept, first, second, watched };
  }

  test('the archiver leaves a member that falls behind, and its lag shows the wait', async () => {
    const { clock, kept, second, watched } = await twoMembers();
    second.write(5);
    await clock.advance(1_500);
    expect(kept.archiving.view()).toMatchObject({ archivedRevision: '1', seenRevision: '1' });
    expect(kept.archiving.view().lagMs).toBeGreaterThan(1_000);
    await clock.runUntil(() => kept.archiving.view().archivedRevision === '6', 2_000);
    expect([watched, kept.archiving.view().lagMs]).toEqual([['first', 'second'], 0]);
  });

  test('it stays with a member that trails by a second', async () => {
    const { clock, first, second, watched } = await twoMembers();
    for (let round = 0; round < 20; round += 1) {
      second.write(1);
      await clock.advance(1_000);
      first.write(1);
    }
    expect(watched).toEqual(['first']);
  });

  test('it leaves an unhealthy member only for a healthy one', async () => {
    const { clock, kept, first, second, watched } = await twoMembers();
    kept.members = () => [stateOf('second', second, false)];
    await clock.advance(10_000);
    expect(watched).toEqual(['first']);
    kept.members = () => [stateOf('first', first, false), stateOf('second', second)];
    await clock.advance(3_000);
    expect(watched).toEqual(['first', 'second']);
  });

  test('the lag grows while no member delivers what the cluster has', async () => {
    const { clock, kept, first, second } = await twoMembers();
    for (const member of [first, second]) {
      member.tell = () => [];
      member.write(1);
    }
    await clock.advance(30_000);
    expect(kept.archiving.view().lagMs).toBeGreaterThan(29_000);
  });
});

test.for([
  ['a raised revision', { epoch: 1, revision: '1' }, 1_000_000_001n],
  ['the old revision', { epoch: 1, revision: '1' }, 1n],
  ['no parent', null, 500n],
] as const)(
  'a new epoch with %s is archived from its start, although the archive opens after several compactions',
  async ([, parent, firstRevision]) => {
    const { clock, store, member: old, begin } = world();
    let [member, openMs] = [old, 0];
    const open = async (): Promise<typeof store> => await clock.sleep(openMs).then(() => store);
    const kept = begin(FORMED, { open, connect: (url) => member.connect(url) });
    await clock.runUntil(() => kept.archiving.view().lastFull !== null, 5_000);
    const archive = await clock.during(requireArchive(kept.archiving, never));
    [member, openMs] = [createFakeMember({ clusterId: 'def', firstRevision }), 18_000];
    const source = { kind: 'restored', parent, firstRevision: String(firstRevision) } as const;
    const epoch = { ...kept.record.epoch, number: 2, token: 'second', clusterId: 'def', source };
    kept.record = { ...kept.record, epoch };
    for (let round = 0; round < 6; round += 1) {
      const { revision } = member;
      member.write(10);
      await clock.advance(5_000);
      member.compact(revision + 5n);
    }
    expect(kept.archiving.view().archivedRevision).toBe(String(member.revision));
    expect(kept.archiving.view().gaps.filter(({ to }) => BigInt(to) > firstRevision)).toEqual([]);
    expect((await verifyArchive(archive, { signal: never })).problems).toEqual([]);
  },
);
