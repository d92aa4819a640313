import { expect, test } from 'vitest';
import type { Offer } from '../../../src/mesos/wire.ts';
import type { Seat } from '../../../src/protocol/record/seat.ts';
import { offer, record, seat } from '../fixtures.ts';
import { match, membersWanted } from './matching.ts';

const NOW_MS = 1_700_000_000_000;
const HOUR_MS = 3_600_000;

/** The start, in hours from now, and the length in hours. */
type Hours = readonly [start: number, length?: number];

function spare(name: string, hours?: Hours): Offer {
  const bare = offer({ id: name, agent: name, hostname: name });
  if (hours === undefined) return bare;

  const [start, length] = hours;
  const duration = length === undefined ? {} : { duration: { nanoseconds: length * HOUR_MS * 1e6 } };
  return {
    ...bare,
    unavailability: { start: { nanoseconds: (NOW_MS + start * HOUR_MS) * 1e6 }, ...duration },
  };
}

function successorOn(
  offers: readonly Offer[],
  ownStart: number,
  cause: NonNullable<Seat['lost']>['cause'] = 'maintenance',
): string | undefined {
  const leaving = seat({ lost: { cause, message: 'it has to leave' } });
  const { seats } = match(membersWanted(1), offers, {
    record: record({ seats: [leaving] }),
    maintenance: new Map([[leaving.agentId, NOW_MS + ownStart * HOUR_MS]]),
    wallMs: NOW_MS,
  }).record;
  return seats[1]?.hostname;
}

test.for<[string, number, Hours, boolean]>([
  ['is later', 1, [2, 1], true],
  ['is later and has no end', 1, [2], true],
  ['is over', 1, [-2, 1], true],
  ['is months away', 1, [2_000, 1], true],
  ['is yet to open, while the member’s is open', -1, [1, 1], true],
  ['is earlier', 2, [1, 0.5], false],
  ['is the same', 1, [1, 1], false],
  ['opened long ago and has no end', 1, [-2_000], false],
  ['opened after the member’s', -2, [-1, 3], false],
])('a member that leaves for maintenance, and a spare whose window %s', ([, ownStart, hours, isTaken]) => {
  expect(successorOn([spare('spare', hours)], ownStart)).toBe(isTaken ? 'spare' : undefined);
});

test('a member goes to the agent that stays up longest', () => {
  const [soon, later, far] = [spare('a', [2, 1]), spare('b', [3, 1]), spare('c', [48, 1])];

  expect(successorOn([soon, later], 1)).toBe('b');
  expect(successorOn([soon, later, far], 1)).toBe('c');
  expect(successorOn([soon, later, far, spare('d')], 1)).toBe('d');
});

test('the successor of a dead member takes an agent with any window rather than none', () => {
  expect(successorOn([spare('spare', [1, 1])], 2, 'agent-gone')).toBe('spare');
});
