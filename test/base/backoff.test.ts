import { describe, expect, it } from 'vitest';
import { backoffMs } from '../../src/base/backoff.ts';

describe('backoffMs', () => {
  it('is 0 before the first failure, then doubles up to the maximum', () => {
    const waits = [-1, 0, 1, 2, 3, 4, 5].map((failures) => backoffMs(failures, 100, 500));
    expect(waits).toEqual([0, 0, 100, 200, 400, 500, 500]);
  });

  it('stays at the maximum when the doubled value overflows', () => {
    expect(backoffMs(1_000_000, 100, 500)).toBe(500);
  });
});
