import { test } from 'vitest';
import { OTHER_CASES, testMove } from '../move-cases.ts';

test.each(OTHER_CASES)('a move survives one fault at one step: case %i', testMove);
