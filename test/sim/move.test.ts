import { BASIC_CASES, testMoves } from './move-cases.ts';

testMoves(BASIC_CASES);
