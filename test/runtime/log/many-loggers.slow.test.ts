import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';

const LOGGER = new URL('../../../src/runtime/log/logger.ts', import.meta.url);

test('a command that makes many loggers prints no warning about its listeners', () => {
  const script = `
    import { createLogger } from ${JSON.stringify(LOGGER)};
    for (let count = 0; count < 20; count += 1) createLogger({ level: 'silent' });`;

  const ended = spawnSync(process.execPath, ['--input-type=module', '--eval', script], { encoding: 'utf8' });

  expect(ended).toMatchObject({ status: 0, stderr: '' });
});
