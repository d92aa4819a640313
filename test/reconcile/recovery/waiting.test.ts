import { describe, expect, test } from 'vitest';
import { nextStepOf } from '../../../src/assessment/outage-status.ts';
import type { MemberStatus } from '../../../src/protocol/member-status.ts';
import { viewWith } from '../../framework/sample-recovery.ts';
import type { SmallMember } from '../small-world.ts';
import { RecoveryWorld } from './recovery-world.ts';

/** What etcd 3.4 to 3.7 say about a database that is old, cut short or overwritten, and about a damaged log. */
const REJECTIONS: readonly string[] = [
  "failed to recover v3 backend from snapshot: failed to find database snapshot file (snap: snapshot file doesn't exist)",
  'fatal error: fault',
  'failed to open database: invalid database',
  'panic: assertion failed: Page expected to be: 43, but self identifies as 0',
  'panic: freepages: failed to get all reachable pages (page 0: invalid type: unknown<00>)',
  'panic: runtime error: slice bounds out of range [::6729037806] with length 2147483647',
  'failed to unmarshal mvccpb.KeyValue: proto: KeyValue: illegal tag 0 (wire type 0)',
  "couldn't read members from backend: couldn't read members from backend: invalid character '\\x00' after object key:value pair",
  'panic: assertion failed: page 43: has unexpected type/flags: 0',
  'panic: pgid (4096) above high water mark (43)',
  'discovery failed: walpb: crc mismatch',
  'failed to read WAL, cannot be repaired: wal: max entry size limit exceeded',
  'failed to read WAL, cannot be repaired: unexpected EOF: [wal] max entry size limit exceeded when reading "0.wal"',
  'failed to open WAL: wal: file sequence numbers (starting from 0) do not increase continuously',
];

const OTHER_CAUSES: readonly string[] = [
  'failed to open database: no space left on device',
  'failed to open database: open member/snap/db: permission denied',
  'flag provided but not defined: -quota',
  'fatal error: runtime: out of memory',
  'panic: assertion failed: tx closed',
  'panic: runtime error: invalid memory address or nil pointer dereference',
];

/** A power cut has left two members whose etcd exits at every start. */
class FailingWorld extends RecoveryWorld {
  line = '';
  /** Absent from the status of a supervisor of release 0.10. */
  logEnd: string | undefined = '2/100';
  /** Whether the failing members are in the moment after a start. */
  isStarting = false;

  failWith(line: string, slots: readonly string[] = ['etcd-1', 'etcd-2']): this {
    this.line = line;
    this.cannotStart = ({ slot }) => this.record.epoch.number === 1 && slots.includes(slot);
    for (const slot of slots) this.member(slot).phase = 'backing-off';
    return this;
  }

  protected override status(member: SmallMember): MemberStatus {
    const status = super.status(member);
    const down = member.phase === 'running' ? status : { ...status, logEnd: this.logEnd };
    if (member.phase !== 'backing-off' || status.etcd === null) return down;

    const exited = {
      problem: `etcd exited with code 2: ${this.line}`,
      etcd: { ...status.etcd, lastExit: { code: 2, signal: null, line: this.line } },
    };
    return this.isStarting ? { ...status, ...exited, phase: 'running' } : { ...down, ...exited };
  }

  loop(durationMs: number): void {
    for (let doneMs = 0; doneMs < durationMs; doneMs += 5_000) {
      this.run(4_000);
      this.isStarting = this.record.recovery === null;
      this.run(1_000);
      this.isStarting = false;
    }
  }
}

describe('the advice in a crash loop', () => {
  function adviceAfter(world: FailingWorld, durationMs: number): string {
    world.loop(durationMs);
    world.run(1_000);

    const outlook = world.last?.outlook ?? expect.fail('there is no outage');
    return String(nextStepOf(viewWith({ outlook }), outlook).advice);
  }

  test.for([
    ['fatal error: fault', 'No restart repairs damaged data'],
    ['fatal error: runtime: out of memory', 'If a majority comes back'],
  ] as const)('after "%s" is "%s"', ([line, advice]) => {
    expect(adviceAfter(new FailingWorld({}).failWith(line), 30_000)).toContain(advice);
  });

  test('says that no source is usable once the only disk has failed', () => {
    const world = new FailingWorld({ size: 1, hasArchive: false }).failWith('fatal error: fault', ['etcd-0']);
    world.tornSlots.add('etcd-0');

    expect(adviceAfter(world, 100_000)).toMatch(/No source is usable.*#if-nothing-is-left.*only after/);
  });
});

describe('the only member, whose database is torn', () => {
  function tornWorld(): FailingWorld {
    const world = new FailingWorld({ size: 1, hasArchive: true }).failWith('fatal error: fault', ['etcd-0']);
    world.tornSlots.add('etcd-0');
    return world;
  }

  test('is recovered unasked, because starts that leave the end of the log unchanged do not restart the bound', () => {
    const world = tornWorld();

    world.loop(100_000);

    expect(world.report).toMatchObject({
      by: null,
      result: { sourceSeat: null, loss: { kind: 'possible' } },
    });
  });

  test('keeps its bound through restarts of the scheduler and the supervisor', () => {
    const world = tornWorld();

    world.loop(20_000);
    world.restartScheduler(30_000);
    world.loop(10_000);
    world.restartSupervisor('etcd-0');
    world.loop(100_000);

    expect(world.report).toMatchObject({ by: null, result: { loss: { kind: 'possible' } } });
  });

  test('has served if its log has grown, even if no scheduler saw it run', () => {
    const world = tornWorld();

    world.loop(20_000);
    world.run(1_000);
    world.restartScheduler(30_000);
    world.logEnd = '3/101';
    world.loop(100_000);

    expect(world.last?.outlook).toMatchObject({
      state: 'asking',
      message: expect.stringMatching(/^up to 5\ds/),
    });
  });

  test('may have served at each start if its supervisor does not report the end of the log', () => {
    const world = tornWorld();
    world.logEnd = undefined;

    world.loop(100_000);

    expect(world.last?.outlook).toMatchObject({
      state: 'asking',
      message: expect.stringMatching(/^up to 1m/),
    });
  });

  test('is shown as damaged, and the preview promises only what the archive can keep', () => {
    const world = tornWorld();

    world.loop(30_000);
    world.run(1_000);
    expect(world.last?.outlook?.members[0]?.evidence).toMatch(/^its data is damaged: .*fatal error: fault/);
    expect(world.last?.outlook?.choices.map(({ loss }) => loss.kind)).not.toContain('complete');

    expect(world.approve().outcome).toBe('done');
    world.untilEpoch(2);
  });
});

describe('a majority that cannot start', () => {
  test.each(REJECTIONS)('is recovered after a minute if its logs prove that nothing is lost: %s', (line) => {
    const world = new FailingWorld().failWith(line);

    world.run(58_000);
    expect(world.record.recovery).toBeNull();
    expect(world.last?.outlook?.message).toMatch(/rejects its data on etcd-1 .* after a minute/);
    expect(world.last?.health.state).toBe('quorum-lost');

    world.untilEpoch(2);
    expect(world.report?.result?.loss).toEqual({ kind: 'complete' });
  });

  test.each(OTHER_CAUSES)('is awaited for --volume-timeout if its data is not at fault: %s', (line) => {
    const world = new FailingWorld().failWith(line);

    world.run(world.spec.volumeTimeoutMs - 2_000);

    expect(world.story.filter((step) => step.startsWith('read-log'))).toEqual([]);
    expect(world.last?.outlook?.state).toBe('waiting');
  });

  test('may lose --auto-reseed-max-loss at once if its logs turn out to be damaged, and no disk can return', () => {
    const world = new FailingWorld().failWith('discovery failed: walpb: crc mismatch');
    world.logDamage.set('etcd-1', 'crc mismatch').set('etcd-2', 'crc mismatch');

    world.run(70_000);

    expect(world.report).toMatchObject({ by: null, result: { loss: { kind: 'possible' } } });
  });

  test('loses nothing while a missing disk may return', () => {
    const world = new FailingWorld({ hasArchive: true }).failWith('discovery failed: walpb: crc mismatch');
    world.logDamage.set('etcd-1', 'crc mismatch');
    const { agentId } = world.seat('etcd-0');
    world.end('etcd-0', 'ended');
    world.offered.clear();

    world.run(2 * world.spec.volumeTimeoutMs);
    expect(world.record.epoch.number).toBe(1);
    expect(world.last?.outlook?.message).toMatch(/only 0s may be lost/);

    world.agentsGone.add(agentId);
    world.untilEpoch(2);
    expect(world.report?.by).toBeNull();
  });

  test('is rebuilt from the disk that etcd accepts, if the logs are equal', () => {
    const world = new FailingWorld().failWith('fatal error: fault', ['etcd-0', 'etcd-1']);

    world.run(58_000);
    world.untilEpoch(2);

    expect(world.report?.result).toMatchObject({ sourceSeat: 'seat-3', loss: { kind: 'complete' } });
  });

  test('does not wait for a disk that can add no write', () => {
    const world = new FailingWorld().failWith('fatal error: fault');
    world.end('etcd-0', 'ended');
    world.offered.clear();

    world.run(58_000);
    world.untilEpoch(2);

    expect(world.report?.result?.loss).toEqual({ kind: 'complete' });
  });

  test('still waits for a member that may be running', () => {
    const world = new FailingWorld().failWith('fatal error: fault');
    world.cutOff('etcd-0');

    world.run(100_000);

    expect(world.record.recovery).toBeNull();
    expect(world.last?.outlook?.message).toMatch(/etcd-0 on host-1 may still be running/);
  });

  test('is left to an operator with --auto-reseed=false', () => {
    const world = new FailingWorld({ isAutomatic: false }).failWith('fatal error: fault');

    world.run(65_000);

    expect(world.record.recovery).toBeNull();
    expect(world.last?.outlook?.state).toBe('asking');
  });
});

describe('disks that stay away', () => {
  function worldWithoutTwoDisks(): RecoveryWorld {
    const world = new RecoveryWorld();
    for (const slot of ['etcd-1', 'etcd-2']) world.end(slot, 'ended');
    world.offered.clear();
    world.run(3 * world.spec.volumeTimeoutMs);
    return world;
  }

  test('a timeout alone permits no recovery that may lose writes', () => {
    const world = worldWithoutTwoDisks();
    expect(world.record.recovery).toBeNull();
    expect(world.last?.outlook).toMatchObject({
      state: 'asking',
      message: expect.stringMatching(/may still exist/),
    });

    expect(world.approve().outcome).toBe('done');
    world.untilEpoch(2);
  });

  test('the recovery begins once the power check has spoken for each host', () => {
    const world = worldWithoutTwoDisks();

    world.power.set('host-2', 'off').set('host-3', 'on');
    world.run(10_000);
    expect(world.last?.outlook?.message).toMatch(/the disk of etcd-2 on host-3 may still exist/);

    world.power.set('host-3', 'off');
    world.untilEpoch(2);
    expect(world.report?.by).toBeNull();
  });

  test('the recovery begins once their agents are marked gone', () => {
    const world = worldWithoutTwoDisks();

    world.loseAgents('etcd-1', 'etcd-2');
    world.untilEpoch(2);

    expect(world.report?.by).toBeNull();
  });
});
