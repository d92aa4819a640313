import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { commandLineFor } from '../../src/cli/common/own-command.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';
import { writeScript } from '../runtime/artifact/fake-parts.ts';

test('a printed command runs, although the program’s path has a space and a quote', async (context) => {
  const launcher = join(temporaryDirectory(context), "it's etcd-mesos");
  await writeScript(launcher, 'echo "$1"');
  const { argv } = process;
  context.onTestFinished(() => void Object.assign(process, { argv }));
  process.argv = [process.execPath, `${launcher}.js`];
  const line = commandLineFor('http://127.0.0.1:23400', 'status');
  expect(execFileSync('sh', ['-c', line], { encoding: 'utf8' })).toBe('status\n');
});
