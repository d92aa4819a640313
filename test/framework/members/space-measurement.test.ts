import { expect, it } from 'vitest';
import { measureSpace } from '../../../src/framework/members/space-measurement.ts';
import type { MemberStatus } from '../../../src/protocol/member-status.ts';
import type { Decision, MemberState } from '../../../src/reconcile/decision.ts';
import { probe, status } from '../fake-master.ts';
import { record, seat } from '../fixtures.ts';

const member = (id: string, changes: Partial<MemberStatus> = {}, healthy = true): MemberState => ({
  seat: id,
  memberId: id,
  role: 'voter',
  healthy,
  status: status({ probe: probe({ memberId: id }), ...changes }),
});

it('space is measured by a healthy, idle voter, preferably a follower', async () => {
  const measured = async (...members: readonly MemberState[]): Promise<string | null> => {
    const seats = members.map(({ seat: id }) => seat({ id, slot: id }));
    const decision = { members } as unknown as Decision;
    const orders = { ask: () => Promise.resolve('measured') } as never;
    return (await measureSpace(orders, { record: record({ seats }), decision })).slot;
  };
  const leader = member('leader', { probe: probe({ memberId: 'leader', leaderId: 'leader' }) });
  const unfit = [member('busy', { busy: 'defragmenting' }), member('corrupt', {}, false)];
  expect(await measured(...unfit, leader, member('follower'))).toBe('follower');
  expect(await measured(...unfit, leader)).toBe('leader');
  expect(await measured(...unfit.slice(0, 1))).toBeNull();
});
