import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { skipWithout } from '../needs.ts';
import { commandBlocks } from './command-blocks.ts';
import { newUser, shell, start, TOOLCHAINS } from './new-user.ts';

test.for(TOOLCHAINS)('README.md, the trial, with Node.js $node', async (toolchain, context) => {
  skipWithout(context, 'git', 'npm', 'etcd', 'etcdctl');
  const directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-manual-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const user = await newUser(directory, toolchain);
  expect(await shell('node --version; npm --version', user)).toBe(`v${toolchain.node}\n${toolchain.npm}\n`);
  const [up, checks] = commandBlocks('README.md', user.cwd);
  if (up?.mark !== 'start' || checks?.mark !== 'run') expect.unreachable();
  const stop = await start(up.commands, 'dist/etcd-mesos status', user);
  await stop();
  // The whole check is what runs in CI. Two stages show that it finds its tools.
  await shell(checks.commands.replace('./scripts/check', './scripts/check build replay'), user);
});
