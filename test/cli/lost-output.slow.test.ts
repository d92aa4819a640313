import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { PROGRAM } from '../built-program.ts';

/** Runs `etcd-mesos --help` in a shell. `rest` is the pipe or redirection to append. */
async function help(rest: string): Promise<{ readonly code: number; readonly stderr: string }> {
  const script = `{ "$0" "$1" --help; echo "code $?" >&2; } ${rest}`;
  const { stderr } = await promisify(execFile)('sh', ['-c', script, process.execPath, PROGRAM]);
  return { code: Number(/code (\d+)/.exec(stderr)?.[1]), stderr };
}

test('a command succeeds if the reader closes the pipe early', async () => {
  expect(await help('| true')).toEqual({ code: 0, stderr: 'code 0\n' });
});

test('a command fails if its output cannot be written', async () => {
  const { code, stderr } = await help('>/dev/full');
  expect(code).toBe(1);
  expect(stderr).toContain('the output could not be written: ENOSPC');
  expect(stderr).not.toContain('bug');
});
