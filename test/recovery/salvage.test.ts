import { testSalvage } from './salvage-trials.ts';

testSalvage(2);
