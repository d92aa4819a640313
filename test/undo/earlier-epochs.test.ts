import { expect, test } from 'vitest';
import { planRestore } from '../../src/backup/restore/restore-plan.ts';
import { whyUntilIsAmbiguous } from '../../src/undo/archive-guard.ts';
import { never } from '../backup/sample-log.ts';
import { TwoLocations } from '../cli/two-locations.ts';

test('--until of an earlier epoch is ambiguous only if the newest one began below it', async (context) => {
  const site = new TwoLocations(context);
  await site.write('first', 30);
  const { archive } = await site.write('first', 25, { epoch: 2 });
  const reading = { archive, signal: never };
  const planIn = (epoch: number) =>
    planRestore(archive, { kind: 'revision', revision: 11n }, { epoch, nowMs: 0, signal: never });

  expect(await whyUntilIsAmbiguous(await planIn(1), 20n, reading)).toContain('epoch 2 uses the revisions');
  expect(await whyUntilIsAmbiguous(await planIn(1), 11n, reading)).toBeNull();
  expect(await whyUntilIsAmbiguous(await planIn(2), 20n, reading)).toBeNull();
});
