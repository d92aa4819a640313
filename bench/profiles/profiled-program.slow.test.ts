import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { globSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../../test/proxy/proxy-process.ts';
import { until } from '../../test/wait.ts';
import { profiledProgram } from './profiled-program.ts';

const LIMIT_MS = 60_000;
const SPIN = 'for (const end = Date.now() + 500; Date.now() < end; );';
const PROGRAM = `
  (function before() { ${SPIN} })();
  process.stdin.on('data', function during() { ${SPIN} });
  console.log('ready');`;

test('a profile has only the measured work, and outlives a SIGKILL', {
  timeout: LIMIT_MS,
}, async (context) => {
  const profiles = temporaryDirectory(context);
  const entry = join(profiles, 'program.mjs');
  writeFileSync(entry, PROGRAM);
  const lines: string[] = [];
  const program = profiledProgram({ name: 'this build', entry, profiles }, (line) => lines.push(line));
  const child = spawn(process.execPath, [program.entry, 'run-member']);
  context.onTestFinished(() => {
    child.kill('SIGKILL');
    rmSync(dirname(program.entry), { recursive: true });
  });
  const awaitFile = (name: string) =>
    until(name, LIMIT_MS, () => globSync(`**/${name}`, { cwd: profiles })[0]);
  await once(child.stdout, 'data');

  await program.profile('work', async () => {
    await awaitFile('*.sampling');
    child.stdin.write('\n');
    await awaitFile('*.cpuprofile');
    child.kill('SIGKILL');
  });

  expect(lines.join()).toContain(`supervisor-${child.pid}`);
  expect(lines.join()).toContain('% during (program.mjs)');
  expect(lines.join()).not.toContain('% before');
});
