import { describe, expect, test } from 'vitest';
import { savedSeeds } from '../sim/hunt.ts';
import { MUTANTS } from '../sim/mutants.ts';
import { missingFunctions } from '../sim/planting.ts';

describe('planted bugs', () => {
  test.each(MUTANTS)('$name replaces functions that exist', (mutant) => {
    expect(Object.keys(mutant.replace)).not.toEqual([]);
    expect(missingFunctions(mutant)).toEqual([]);
  });

  test('have unique names, and every saved seed belongs to a planted bug', () => {
    const names = MUTANTS.map(({ name }) => name);
    expect(new Set(names).size).toBe(names.length);
    expect(names).toEqual(expect.arrayContaining(Object.keys(savedSeeds())));
  });
});
