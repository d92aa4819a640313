import { expect, test } from 'vitest';
import { NOT_ASKED } from '../../src/backup/follow/followed-cluster.ts';
import { commandWords } from '../../src/base/message.ts';
import { info } from '../../src/follower/narration/lines.ts';
import { ProblemNarrator } from '../../src/follower/narration/problem-narrator.ts';
import type { FollowerStatus } from '../../src/protocol/api/follower-status.ts';
import { renderLine } from '../../src/runtime/follower/follower-terminal.ts';
import { sampleArchive } from '../framework/sample-view.ts';
import { AWAY, SERVING, STANDBY, sampleFollower } from './sample-follower.ts';

const WORKING = 'Working again: etcd answers, and the backup location can be used.';

function createNarrator() {
  const narrator = new ProblemNarrator();
  return {
    tell: (status: FollowerStatus | null): string[] => narrator.tell(status).map(({ text }) => String(text)),
    warn: (event: string, fields: Record<string, unknown>, atMs = 0): void =>
      narrator.hear({ level: 'warn', event, fields }, atMs),
  };
}

const storeAway = (problem: string, lagMs: number): FollowerStatus =>
  sampleFollower({ archive: sampleArchive({ state: 'away', problem, lagMs }) });

test('a failing store is told once for each cause, also if the log has it, and so is its end', () => {
  const { tell, warn } = createNarrator();
  warn('cannot write to the archive', { problem: 'the disk is full' });

  expect(tell(storeAway('the disk is full', 1_000))).toEqual([
    expect.stringMatching(/^Problem: .*the disk is full$/),
  ]);
  expect(tell(storeAway('the disk is full', 95_000))).toEqual([]);
  expect(tell(storeAway('it is read-only', 96_000))).toEqual([expect.stringMatching(/read-only$/)]);
  expect(tell(sampleFollower())).toEqual([WORKING]);
  expect(tell(sampleFollower())).toEqual([]);
  expect(tell(storeAway('the disk is full', 1_000))).toHaveLength(1);
});

test('a problem has not ended because a worse one hides it', () => {
  const { tell } = createNarrator();
  const oneAway = sampleFollower({ endpoints: [SERVING, AWAY] });

  expect(tell(oneAway)).toEqual(['Warning: http://b:2379 does not serve: refused']);
  expect(tell(sampleFollower({ endpoints: [AWAY] }))).toEqual([
    expect.stringMatching(/^Problem: no endpoint/),
  ]);
  expect(tell(oneAway)).toEqual([WORKING]);
  expect(tell(sampleFollower())).toEqual(['This warning has ended: http://b:2379 does not serve: refused']);
});

test('a standby does not call damage ended, which only a writer sees', () => {
  const { tell } = createNarrator();
  const lastSurvey = { atMs: 0, problem: null, damage: ['a hole'], reachesPresent: true };

  expect(tell(sampleFollower({ archive: sampleArchive({ lastSurvey }) }))).toHaveLength(1);
  expect(tell(sampleFollower(STANDBY))).toEqual([]);
});

test('a start is no problem', () => {
  const archive = sampleArchive({ lastFull: null, fullWanted: 'the first backup', lastVerification: null });
  const starting = sampleFollower({ archive, endpoints: [{ ...AWAY, problem: NOT_ASKED }] });
  expect(createNarrator().tell(starting)).toEqual([]);
});

test.for([sampleFollower(), null])('a warning that no status has is told with all its fields', (status) => {
  const { tell, warn } = createNarrator();
  warn('cannot pin', { epoch: 1, problem: 'denied' });
  warn('timed out', {});

  expect(tell(status)).toEqual(['Warning: cannot pin (epoch 1): denied', 'Warning: timed out']);
});

test('what fails again and again is told three times at most, and again after a quiet day', () => {
  const { tell, warn } = createNarrator();
  for (let attempt = 0; attempt < 1_000; attempt += 1) {
    warn('failed', { problem: `cannot write draft-${attempt}f` }, attempt * 60_000);
    warn('failed', { problem: 'denied' }, attempt * 60_000);
  }

  expect(tell(sampleFollower())).toEqual([
    'Warning: failed: cannot write draft-0f',
    'Warning: failed: denied',
    'Warning: failed: cannot write draft-1f',
    'Warning: failed: cannot write draft-2f (more of this kind are not shown)',
  ]);

  warn('failed', { problem: 'denied' }, (1_000 + 24 * 60) * 60_000);
  expect(tell(sampleFollower())).toEqual(['Warning: failed: denied']);
});

test('no control character from etcd or the store reaches the terminal', () => {
  const reader = { configuration: { kind: 'follower' }, commandLine: commandWords } as const;
  const line = info('it said \u001b[2Jone\rtwo\nthree\u009b');

  expect(renderLine(line, reader, new Date(2026, 0, 1, 9, 30, 5))).toBe(
    '09:30:05 it said �[2Jone�two three�\n',
  );
});
