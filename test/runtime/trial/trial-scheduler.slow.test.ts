import { statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { startTrialScheduler } from '../../../src/runtime/trial/trial-scheduler.ts';
import { temporaryDirectory } from '../../proxy/proxy-process.ts';

test('only its owner can read the log of a trial’s scheduler', async (context) => {
  const directory = temporaryDirectory(context);
  const logFile = join(directory, 'scheduler.log');
  const configFile = join(directory, 'absent.json');

  await startTrialScheduler({ configFile, logFile, args: [], environment: {} }).stop('SIGKILL');

  expect(statSync(logFile).mode & 0o777).toBe(0o600);
});
