import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { assert, expect, onTestFinished, test } from 'vitest';
import { resolveOptions } from '../../../src/protocol/options/option-sources.ts';
import { createOrderKey } from '../../../src/protocol/signature.ts';
import { archiveAccessOf } from '../../../src/runtime/archive/scheduler-archive.ts';
import { isInSandbox, spoolKeyOf } from '../../../src/runtime/state/sandbox.ts';
import { skipUnless } from '../../needs.ts';
import { openSmallDisk } from '../../small-disk.ts';
import { clock } from '../../wait.ts';

function newAgent(): (name: string) => string {
  const directory = mkdtempSync(join(tmpdir(), 'etcd-mesos agent-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const at = (name: string): string => join(directory, name);
  for (const name of ['run', 'volume']) mkdirSync(at(name));
  symlinkSync('run', at('latest'));
  symlinkSync('../volume', at('run/linked'));
  return at;
}

test.for([
  ['run', true],
  ['run/new/state', true],
  ['run/..state', true],
  ['latest/state', true],
  ['run-2/state', false],
  ['run/linked/state', false],
] as const)('%s is in the sandbox: %s', async ([directory, expected]) => {
  const at = newAgent();
  expect(await isInSandbox(at(directory), at('run'))).toBe(expected);
});

test('a mounted volume is not part of a sandbox, but a sandbox may be a mount', async (context) => {
  const sandbox = newAgent()('run');
  const disk = await openSmallDisk(sandbox, { sizeBytes: 4096 });
  skipUnless(context, disk !== null, 'the right to mount');
  assert(disk !== null);
  onTestFinished(async () => await disk.close());
  expect(await isInSandbox(join(disk.path, 'state'), sandbox)).toBe(false);
  expect(await isInSandbox(join(disk.path, 'state'), disk.path)).toBe(true);
});

test('a spool in a sandbox is encrypted, and another scheduler with the order key reads it', async () => {
  const at = newAgent();
  const { key } = createOrderKey();
  const { signal } = new AbortController();
  const argv = ['--master=127.0.0.1:5050', `--state-dir=${at('run')}`, `--archive=${at('volume')}`];
  const { options } = resolveOptions({ argv, environment: {}, file: null });
  const open = async () => {
    const spool = await (
      await archiveAccessOf(options, clock, undefined, () => spoolKeyOf(key))
    )?.openSpool();
    assert(spool);
    return spool.store;
  };
  await (await open()).put('word', Buffer.from('in clear'), { ifAbsent: true, signal });
  expect(readFileSync(at('run/spool/word'), 'latin1')).not.toContain('in clear');
  expect(await text((await open()).read('word', { signal }))).toBe('in clear');
});
