import { expect, test } from 'vitest';
import { runCli } from './run-cli.ts';

test.for([
  'backup follow --user=root:hunter2',
  'backup follow --password=hunter2',
  'backup follow --archive=backups --endpoints=127.0.0.1:1,root:hunter2@127.0.0.1:2',
  'start --marathon admin:hun/ter2@127.0.0.1:1',
  'start --marathon admin:hun//ter2@127.0.0.1:1',
  'start --marathon me@corp.example:hunter2@127.0.0.1:1',
  'start --marathon admin:hun,ter2#@127.0.0.1:1',
])('the error for %s has no password', async (line) => {
  const { code, stderr } = await runCli(line.split(' '));
  expect(code).toBe(2);
  expect(stderr).toContain('…');
  expect(stderr).not.toMatch(/hun|ter2/);
});
