import { expect, test } from 'vitest';
import { beginEpoch } from '../../src/backup/log/archive.ts';
import { findLogEnd } from '../../src/backup/log/log-end.ts';
import { planRestore } from '../../src/backup/restore/restore-plan.ts';
import { whyUntilIsAmbiguous } from '../../src/undo/archive-guard.ts';
import { never } from '../backup/sample-log.ts';
import { TwoLocations, timeOf } from '../cli/two-locations.ts';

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

test('the refusal of a revision that a recovery has discarded names its epoch', async (context) => {
  const { archive, epoch } = await new TwoLocations(context, 'scheduler').write('first', 30);
  const { position } = await findLogEnd(archive, epoch, never);
  const parent = { epoch: 1, forkRevision: '20', logEnd: { ...position, lastRevision: '30' } };
  await beginEpoch(archive, { epoch: 2, clusterId: 'def', parent, atMs: timeOf(2, 0) }, never);

  const planning = planRestore(archive, { kind: 'revision', revision: 25n }, { nowMs: 0, signal: never });
  await expect(planning).rejects.toMatchObject({ hint: expect.stringContaining('use --epoch 1') });
});
