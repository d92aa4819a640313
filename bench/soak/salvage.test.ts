import { testSalvage } from '../../test/recovery/salvage-trials.ts';

testSalvage(50);
