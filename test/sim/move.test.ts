import { test } from 'vitest';
import { BASIC_CASES, testMove } from './move-cases.ts';

test.each(BASIC_CASES)('a move survives one fault at one step: case %i', testMove);
