import { test } from 'vitest';
import { loseMajority, startRecoveryTrial } from '../recovery/trial.ts';

test('a cluster recovers by itself after two of its three hosts are destroyed', async (context) => {
  const trial = await startRecoveryTrial(context);
  trial.start('--archive', trial.archive);
  await loseMajority(trial, await trial.startClients());
});
