import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { until } from '../wait.ts';
import { keysOf } from './clients.ts';
import { startRecoveryTrial } from './trial.ts';

test('the data of an earlier epoch is recovered if the next epoch is lost before it is complete', async (context) => {
  const trial = await startRecoveryTrial(context);
  const { hosts } = trial;
  trial.start('--prepare-timeout', '1s');
  const clients = await trial.startClients();
  await clients.stop();
  const [survivor, ...others] = await trial.members();
  const keys = await keysOf(survivor);
  await hosts.powerOff(...others);
  await hosts.markGone(...others);
  await until('epoch 2 to serve', PHASE_MS_MAX, () => trial.record().recoveries[0]?.state === 'serving');

  await hosts.powerOff(survivor);
  rmSync(join(trial.volumeOf(survivor), 'epoch-2', 'data', 'member'), { recursive: true });
  await hosts.powerOn(survivor);
  const { choices } = await trial.awaitOutlook('asking');
  expect(choices).toMatchObject([{ source: 'disks', keeps: expect.stringContaining('which holds epoch 1') }]);
  expect((await trial.cli('status')).stdout.replaceAll(/\s+/g, ' ')).toContain(
    `${survivor.hostname} (epoch 1)`,
  );
  await trial.command('recover', '--yes');
  await hosts.reinstall(...others);
  const report = await trial.recovered(3);
  expect(report.reason).toContain('which holds epoch 1');
  expect(await keysOf(survivor)).toEqual(keys);
});
