import { test } from 'vitest';
import { expectSituation } from '../situation.ts';

test('a restore beside the disks of an earlier epoch keeps the archived CA', async () => {
  await expectSituation({ seed: 2, scenario: 'old-majority-returns' }, [
    /the member belongs to an earlier epoch/,
    /recovering from the archive/,
  ]);
});
