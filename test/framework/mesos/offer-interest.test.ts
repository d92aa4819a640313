import { describe, expect, it } from 'vitest';
import {
  type InterestInput,
  type InterestState,
  NO_INTEREST,
  nextInterest,
} from '../../../src/framework/mesos/offer-interest.ts';

const at = (
  nowMs: number,
  wanted: readonly string[],
  changes: Partial<InterestInput> = {},
): InterestInput => ({
  nowMs,
  subscription: 1,
  wanted: new Set(wanted),
  unused: [],
  kept: new Set(),
  random: 0,
  ...changes,
});

/** Applies the inputs in order and returns the Mesos calls that each input produces. */
function calls(...inputs: readonly InterestInput[]): readonly string[] {
  let state: InterestState = NO_INTEREST;
  return inputs.map((input) => {
    const next = nextInterest(state, input);
    state = next.state;
    return next.calls
      .map((call) =>
        call.type === 'DECLINE' ? `DECLINE ${call.decline.filters?.refuse_seconds}` : call.type,
      )
      .join(', ');
  });
}

describe('offers', () => {
  it('need no REVIVE after subscribing', () => {
    expect(calls(at(0, ['a']), at(10, ['a']), at(29_000, ['a']))).toEqual(['', '', '']);
  });
  it('are revived again after a long wait, in case the REVIVE was lost', () => {
    expect(calls(at(0, ['a']), at(30_000, ['a']), at(30_001, ['a']))).toEqual(['', 'REVIVE', '']);
  });
  it('are revived immediately for a new or repeated resource request', () => {
    const inputs = [at(0, ['a']), at(1000, ['a', 'b']), at(2000, ['b']), at(3000, ['a', 'b'])];
    expect(calls(...inputs)).toEqual(['', 'REVIVE', '', 'REVIVE']);
  });
  it('are revived after a short delay if a REVIVE was just sent', () => {
    expect(calls(at(0, ['a']), at(1000, ['b']), at(1100, ['b', 'c']), at(1250, ['b', 'c']))).toEqual([
      '',
      'REVIVE',
      '',
      'REVIVE',
    ]);
  });
  it('are declined for seconds while resources are needed, and for an hour otherwise', () => {
    const unused = ['O1'];
    const inputs = [
      at(0, ['a'], { unused }),
      at(6_000, []),
      at(6_500, [], { unused }),
      at(7_001, [], { unused }),
    ];
    expect(calls(...inputs)).toEqual(['DECLINE 5', '', '', 'DECLINE 3600, SUPPRESS']);
  });
  it('are suppressed once, and revived as soon as resources are needed', () => {
    expect(calls(at(0, []), at(5_000, []), at(9_000, []), at(9_100, ['a']))).toEqual([
      '',
      'SUPPRESS',
      '',
      'REVIVE',
    ]);
  });
  it('stay enabled for a few seconds after subscribing, to discover unknown reservations', () => {
    expect(calls(at(0, []), at(4_900, []), at(5_000, []), at(6_000, [], { subscription: 2 }))).toEqual([
      '',
      '',
      'SUPPRESS',
      '',
    ]);
  });
  it('are held if they contain a member’s seat', () => {
    const held = { unused: ['O1', 'O2'], kept: new Set(['O1']) };
    const next = nextInterest(NO_INTEREST, at(0, ['a'], held));
    expect(next.declined).toEqual(['O2']);
  });
});
