import { expect, test } from 'vitest';
import type { MemberStatus } from '../../src/protocol/member-status.ts';
import type { Seat } from '../../src/protocol/record/seat.ts';
import type { CommandAnswer } from '../../src/reconcile/command-answers.ts';
import type { Blocked } from '../../src/reconcile/decision.ts';
import { type SmallMember, SmallWorld } from './small-world.ts';

const REPLACE = { kind: 'pod', verb: 'replace', slot: 'etcd-2', by: 'an operator', force: false } as const;

/** The first new member after the founders does not answer. */
class JoiningWorld extends SmallWorld {
  hasReceived = false;

  protected override status(member: SmallMember): MemberStatus {
    const status = super.status(member);
    if (member.seat.id !== 'seat-4' || member.phase !== 'running') return status;
    return { ...status, probe: null, ...(!this.hasReceived && { isEmpty: true }) };
  }

  replace(): CommandAnswer {
    return this.tell(REPLACE);
  }

  wait(seconds: number): void {
    for (let second = 0; second < seconds; second += 1) this.step(1_000);
  }

  learner(): Seat | undefined {
    return this.record.seats.find(({ id }) => id === 'seat-4');
  }
}

const problemsOf = ({ last }: SmallWorld): readonly Blocked[] | undefined =>
  last?.blocked.filter(({ code }) => code !== 'waits-for-name');

function joining(begin: (world: JoiningWorld) => void = (world) => world.loseAgent('etcd-2')): JoiningWorld {
  const world = new JoiningWorld();
  world.until(() => world.isWhole());
  begin(world);
  world.until(() => world.members.get('seat-4')?.phase === 'running');
  return world;
}

test('a learner that receives nothing is reported with its peer port, and given up after a minute', () => {
  const world = joining();

  world.wait(59);
  expect(problemsOf(world)).toMatchObject([
    { code: 'learner-empty', slot: 'etcd-2', message: expect.stringContaining('peer port 2380 at 10.0.0.4') },
  ]);

  world.wait(1);
  world.until(() => world.isWhole());
  expect(world.seat('etcd-2').id).toBe('seat-5');
});

test('the seat of such a learner is released without a successor, which may need its room', () => {
  const world = joining();
  world.offersFit = false;

  world.wait(70);
  expect(world.story).toContain('release seat-4');
});

test('a learner that has received something is kept, however long it takes', () => {
  const world = joining();
  world.wait(30);
  world.hasReceived = true;

  world.wait(1_800);
  expect(world.learner()?.lost).toBeNull();
  expect(problemsOf(world)).toMatchObject([{ code: 'learner-lags' }]);
});

test('time without a quorum does not count against a learner', () => {
  const world = joining();
  world.member('etcd-1').up = false;
  world.wait(90);
  world.member('etcd-1').up = true;

  world.wait(5);
  expect(world.learner()?.lost).toBeNull();
});

test.for([false, true])('member replace gives a learner up at once (has received: %s)', (hasReceived) => {
  const world = joining();
  world.hasReceived = hasReceived;

  expect(world.replace().message).toContain('replacing the learner of etcd-2 on host-4');
  world.until(() => world.isWhole());
  expect(world.seat('etcd-2').id).toBe('seat-5');
});

test('a repeated member replace keeps its learner, unless that has received nothing', () => {
  const world = joining((whole) => whole.replace());

  world.hasReceived = true;
  expect(world.replace().message).toContain('is being replaced');

  world.hasReceived = false;
  expect(world.replace().message).toContain('replacing the learner');
});

test('a voter that etcd lists at another peer URL is reported until member replace has replaced it', () => {
  const world = new SmallWorld();
  world.until(() => world.isWhole());
  const { memberId } = world.member('etcd-2');
  world.listed = world.listed.map((one) =>
    one.id === memberId ? { ...one, peerUrls: ['http://10.0.0.3:9'] } : one,
  );

  world.step();
  expect(problemsOf(world)).toMatchObject([
    {
      code: 'peer-url-differs',
      slot: 'etcd-2',
      message: expect.stringMatching(/10.0.0.3:9, .*10.0.0.3:2380/),
    },
  ]);

  world.tell(REPLACE);
  world.until(() => world.isWhole() && !world.voters().includes(memberId ?? ''));
  world.step();
  expect(problemsOf(world)).toEqual([]);
});
