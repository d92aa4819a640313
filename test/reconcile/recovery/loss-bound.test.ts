import { describe, expect, test } from 'vitest';
import { withShiftedClock } from '../../../src/reconcile/clock-jump.ts';
import type { MemberView, Observation } from '../../../src/reconcile/observation.ts';
import { whyNeverAutomatic } from '../../../src/reconcile/recovery/policy.ts';
import { RECOVERY_SPEC } from '../recovery-spec.ts';
import { RecoveryWorld } from './recovery-world.ts';

const MAJORITY = ['etcd-1', 'etcd-2'];
const HOSTS = ['host-2', 'host-3'];
const MINUTE_MS = 60_000;
/** The evidence from before an outage is a few seconds old when the outage is noticed. */
const about = (durationMs: number): unknown => expect.closeTo(durationMs + 2_500, -3.7);
const possible = (boundMs: number): object => ({ kind: 'possible', boundMs: about(boundMs) });
const fenced = ({ story }: RecoveryWorld): string[] => [
  ...new Set(story.filter((line) => line.startsWith('switch off'))),
];

function answer(world: RecoveryWorld, word: 'on' | 'off' | 'unknown', hosts = HOSTS): void {
  for (const host of hosts) world.power.set(host, word);
}

describe('hosts that fall silent', () => {
  test('may have served until an operator confirms that they are off', () => {
    const world = new RecoveryWorld();
    world.cutOff(...MAJORITY);
    world.run(9 * MINUTE_MS);
    expect(world.last?.outlook?.choices).toMatchObject([
      { loss: possible(9 * MINUTE_MS), estimateMs: about(0) },
    ]);
    const confirmedAtMs = world.nowMs;
    world.approve({ hostsOff: HOSTS });
    world.restartScheduler(MINUTE_MS);
    world.untilEpoch(2);
    expect(world.report?.result).toMatchObject({
      loss: possible(9 * MINUTE_MS),
      estimateMs: about(0),
      servedUntilMs: confirmedAtMs,
    });
  });

  test('need approval if their agents are marked gone late, and the bound then stops growing', () => {
    const world = new RecoveryWorld();
    world.cutOff(...MAJORITY);
    world.run(MINUTE_MS);
    world.loseAgents(...MAJORITY);
    world.run(5 * MINUTE_MS);
    world.record = withShiftedClock(world.record, -3_600_000);
    world.nowMs -= 3_600_000;
    world.restartScheduler(0);
    world.run(2_000);
    expect(world.last?.outlook).toMatchObject({ state: 'asking', choices: [{ loss: possible(MINUTE_MS) }] });
  });

  test('are not fenced if that could lose more than the limit', () => {
    const world = new RecoveryWorld({ hasFenceCommand: true });
    answer(world, 'on');
    world.cutOff(...MAJORITY);
    world.run(10 * MINUTE_MS);
    expect([fenced(world), world.last?.outlook?.state]).toEqual([[], 'asking']);
  });

  test('are fenced if the limit is above --reseed-timeout, but only until the bound reaches the limit', () => {
    const world = new RecoveryWorld({ hasFenceCommand: true, maxLossMs: 5 * MINUTE_MS });
    world.fenceProblem = 'exit code 1';
    world.cutOff(...MAJORITY);
    world.run(4.5 * MINUTE_MS);
    expect(fenced(world)).toEqual(['switch off host-2', 'switch off host-3']);
    world.run(30_000);
    expect(world.last).toMatchObject({ requests: { fence: [] }, outlook: { state: 'asking' } });
  });

  test('can be confirmed as off after --reseed-timeout if Mesos still reports them, but are not fenced', () => {
    const world = new RecoveryWorld({ hasFenceCommand: true, maxLossMs: 60 * MINUTE_MS });
    for (const slot of MAJORITY) world.member(slot).up = false;
    world.silentMs = 5 * MINUTE_MS;
    world.run(3 * MINUTE_MS);
    expect(world.approve({ hostsOff: HOSTS }).outcome).toBe('refused');
    world.run(2 * MINUTE_MS);
    expect([fenced(world), world.last?.outlook?.mayRecover]).toEqual([[], true]);
    expect(world.approve({ hostsOff: HOSTS }).outcome).toBe('done');
    world.untilEpoch(2);
  });

  test('get no shorter bound from a new scheduler whose clock is behind', () => {
    const world = new RecoveryWorld();
    world.cutOff(...MAJORITY);
    world.run(MINUTE_MS);
    world.restartScheduler(-57_000);
    answer(world, 'off');
    world.step();
    world.step();
    expect(world.last?.outlook?.choices).toMatchObject([{ loss: possible(MINUTE_MS) }]);
  });

  test.for([
    ['ahead', 20_000, true],
    ['behind by less than its predecessor was down', -20_000, false],
  ] as const)('get no shorter bound from a new scheduler whose clock is %s', ([, skewMs, isOffBefore]) => {
    const world = new RecoveryWorld({ isAutomatic: false });
    const lastReadAtMs = world.nowMs + skewMs;
    world.cutOff(...MAJORITY);
    world.run(30_000);
    if (isOffBefore) answer(world, 'off');
    world.run(2_000);
    world.restartScheduler(25_000 + skewMs);
    const observe = world.observe.bind(world);
    world.observe = (elapsedMs) => ({
      ...observe(elapsedMs),
      upToDateAgesMs: new Map([['seat-1', world.nowMs - lastReadAtMs]]),
    });
    answer(world, 'off');
    world.run(2_000);
    const loss = possible(isOffBefore ? 30_000 : 57_000);
    expect(world.last?.outlook?.choices).toMatchObject([{ loss }]);
  });

  test('cannot be confirmed as off while their etcd responds', () => {
    const world = new RecoveryWorld();
    world.cutOff(...MAJORITY);
    world.addresses.set('host-2', 'answers');
    world.run(5_000);
    expect(world.last?.outlook?.mayRecover).toBe(false);
    expect(world.approve({ hostsOff: HOSTS }).outcome).toBe('refused');
  });

  test('can be confirmed as off while a new master has no news of them', () => {
    const world = new RecoveryWorld({ hasArchive: true });
    for (const member of world.members.values()) member.up = false;
    for (const { task } of world.record.seats) world.unanswered.add(task);
    world.run(5_000);
    expect(world.last?.outlook).toMatchObject({
      mayRecover: true,
      members: Array(3).fill({ fate: 'unreachable' }),
    });
    expect(world.approve({ hostsOff: ['host-1', ...HOSTS] }).outcome).toBe('done');
    world.untilEpoch(2);
  });
});

describe('the power check', () => {
  test('keeps the bound at seconds, although the recovery waits for --reseed-timeout', () => {
    const world = new RecoveryWorld();
    answer(world, 'off');
    for (const slot of MAJORITY) world.member(slot).up = false;
    world.run(75_000);
    world.cutOff('etcd-1');
    answer(world, 'unknown');
    world.restartScheduler(1_000);
    world.run(160_000);
    expect(world.last?.outlook?.members.map(({ fate }) => fate)).toEqual(['present', 'ended', 'ended']);
    world.run(10_000);
    world.untilEpoch(2);
    expect(world.report).toMatchObject({ by: null, result: { loss: possible(2_000) } });
  });

  test('runs from a host’s first silence, and its answer counts as soon as the quorum is gone', () => {
    const world = new RecoveryWorld();
    answer(world, 'off');
    expect(world.last?.requests.power).toEqual([]);
    world.cutOff('etcd-1');
    world.run(5_000);
    const checked = world.last?.requests.power.map(({ slot }) => slot);
    expect([world.record.outage, checked]).toEqual([null, ['etcd-1']]);
    world.cutOff('etcd-2');
    world.until(() => world.record.outage !== null);
    const { stopped, openedAtMs } = world.record.outage ?? {};
    expect(stopped?.['seat-2']).toEqual({ kind: 'off', atMs: openedAtMs });
  });

  test('counts from its first "off", not from the silence', () => {
    const world = new RecoveryWorld();
    world.cutOff(...MAJORITY);
    world.run(MINUTE_MS);
    answer(world, 'off');
    world.run(10 * MINUTE_MS);
    expect(world.last?.outlook).toMatchObject({ state: 'asking', choices: [{ loss: possible(MINUTE_MS) }] });
    expect(world.approve().outcome).toBe('done');
  });

  test('no longer confirms a host that it finds on', () => {
    const world = new RecoveryWorld({ hasFenceCommand: true });
    answer(world, 'off');
    world.cutOff(...MAJORITY);
    world.run(5_000);
    answer(world, 'on');
    world.run(10 * MINUTE_MS);
    expect([fenced(world), world.record.epoch.number]).toEqual([[], 1]);
  });

  test('makes a running recovery ask if it renews a confirmation', () => {
    const world = new RecoveryWorld();
    answer(world, 'off');
    world.cutOff(...MAJORITY);
    world.until(() => world.record.recovery?.step === 'write-drafts', 300, 1_000);
    answer(world, 'on');
    world.step();
    answer(world, 'off');
    world.run(5 * MINUTE_MS);
    expect([world.record.epoch.number, world.last?.outlook?.state]).toEqual([1, 'asking']);
  });

  test('lets the scheduler fence one host if another is off and the survivor has no leader', () => {
    const world = new RecoveryWorld({ hasFenceCommand: true });
    answer(world, 'off', ['host-2']);
    world.cutOff(...MAJORITY);
    world.until(() => world.record.epoch.number === 2, 300, 1_000);
    expect(fenced(world)).toEqual(['switch off host-3']);
    expect(world.report).toMatchObject({ by: null, result: { loss: possible(2_000) } });
  });
});

test.for([
  [{}, 'there is no --power-check-command'],
  [{ hasFenceCommand: true }, '--fence-command needs'],
  [{ hasPowerCheck: true, isAutomatic: false }, '--auto-reseed is false'],
  [{ hasPowerCheck: true, maxLossMs: 0 }, '--auto-reseed-max-loss is 0'],
  [{ hasPowerCheck: true }, null],
  [{ hasFenceCommand: true, maxLossMs: 5 * MINUTE_MS }, null],
] as const)('with %j, dead hosts always need an operator because: %s', ([options, reason]) => {
  const why = whyNeverAutomatic({ ...RECOVERY_SPEC, ...options });
  expect(why).toEqual(reason === null ? null : expect.stringContaining(reason));
});

test.for([
  ['a quorum has listed its voters', true, 'complete'],
  ['no quorum has listed its voters', false, 'possible'],
] as const)('two logs of an adopted cluster prove what they can if %s', ([, isListed, kind]) => {
  const world = new RecoveryWorld({ isAutomatic: false });
  const { epoch } = world.record;
  world.record = { ...world.record, epoch: { ...epoch, source: { kind: 'adopted' }, voters: undefined } };
  if (isListed) world.step();
  world.member('etcd-1').phase = 'failed';
  world.loseAgents('etcd-2');
  world.run(5_000);
  expect(world.last?.outlook?.choices[0]?.loss.kind).toBe(kind);
});

/** The members' disks hang. They keep naming a leader, and nobody completes a read. */
class HungWorld extends RecoveryWorld {
  isHung = false;

  override observe(elapsedMs: number): Observation {
    const seen = super.observe(elapsedMs);
    if (!this.isHung) return seen;
    const serving = { isFailing: true, isBlamed: false, isStuck: true };
    const members = [...seen.members].map(([id, { status, ...view }]): [string, MemberView] => {
      const probe = status?.probe == null ? null : { ...status.probe, confirmedMembers: null };
      return [id, { ...view, serving, status: status && { ...status, probe } }];
    });
    return { ...seen, members: new Map(members) };
  }
}

test('if the disks hang, nothing is recovered unasked, but an operator may', () => {
  const world = new HungWorld();
  world.isHung = true;
  world.run(10 * MINUTE_MS);
  expect(world.record.recovery).toBeNull();
  expect(world.last?.outlook?.members[1]?.evidence).toContain('its disk may hang');
  expect(world.approve().outcome).toBe('done');
});
