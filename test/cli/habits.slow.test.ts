import { describe, expect, test } from 'vitest';
import { runCli } from './run-cli.ts';

/* What people type because kubectl and etcdctl have it. */

async function outputOf(...words: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await runCli(words);
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
  return stdout;
}

test('version prints what --version does', async () => {
  expect(await outputOf('version')).toBe(await outputOf('--version'));
});

test('-o json stands for --json, and no other format does', async () => {
  expect(await outputOf('drill', 'list', '-o', 'json')).toBe(await outputOf('drill', 'list', '--json'));
  expect(await runCli(['drill', 'list', '-o', 'wide'])).toMatchObject({ code: 2, stdout: '' });
});

test('pod is member', async () => {
  expect(await outputOf('pod', 'restart', '--help')).toBe(await outputOf('member', 'restart', '--help'));
});

test.for([
  ['backup', 'list'],
  ['backup', 'verify'],
  ['restore', '--data-dir', 'new'],
])('%s %s without backups names --config', async (words) => {
  expect(await runCli(words)).toMatchObject({ code: 2, stderr: expect.stringContaining('--config') });
});

describe('completion', () => {
  /** The last line tells the shell whether it may offer files. */
  const [WITH_FILES, WITHOUT_FILES] = [':0', ':4'];

  test.for<[readonly string[], readonly string[]]>([
    [['reco'], ['recover', 'recovery', WITHOUT_FILES]],
    [
      ['member', 're'],
      ['restart', 'replace', 'resume', WITHOUT_FILES],
    ],
    [
      ['backup', 'undo', '--dry'],
      ['--dry-run', WITHOUT_FILES],
    ],
    [
      ['completion', ''],
      ['bash', 'zsh', 'fish', WITHOUT_FILES],
    ],
    [['status', '--config', ''], [WITH_FILES]],
    [['run-mem'], [WITHOUT_FILES]],
  ])('after %j offers %j', async ([typed, offered]) => {
    const output = await outputOf('complete', '--', ...typed);
    expect(output.match(/^\S+/gm)).toEqual(offered);
  });

  test.for(['bash', 'zsh', 'fish'])('has a script for %s, which asks the program', async (shell) => {
    expect(await outputOf('completion', shell)).toContain('etcd-mesos complete --');
  });
});
