import { OTHER_CASES, testMoves } from '../move-cases.ts';

testMoves(OTHER_CASES);
