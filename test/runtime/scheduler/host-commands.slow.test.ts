import { execFileSync } from 'node:child_process';
import { readFile, rename } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { describe, expect, test, vi } from 'vitest';
import { fenceCommandOf, powerCheckOf } from '../../../src/runtime/scheduler/host-commands.ts';
import { never } from '../../backup/sample-log.ts';
import { fileWith } from '../surroundings.ts';

const host = { hostname: 'a b;$HOME', agentId: 'S1' };
const script = async (body: string) => await fileWith(`#!/bin/sh\n${body}\n`);
const outputs = { note: vi.fn() };

describe('--fence-command', () => {
  test('gets its arguments unchanged, and its output is kept out of the error', async () => {
    await (await fenceCommandOf(await script('exit 0'), outputs))(host, never);
    const fence = await fenceCommandOf(await script('echo "[$1][$2]" >&2; exit 3'), outputs);
    await expect(fence(host, never)).rejects.toThrow(
      /code 3; to see its output, run status with the API token$/,
    );
    expect(outputs.note).toHaveBeenLastCalledWith(
      { option: '--fence-command', hostname: host.hostname },
      '[a b;$HOME][S1]',
    );
    await expect(fence({ ...host, hostname: '--all' }, never)).rejects.toThrow('looks like an option');
    await expect(fenceCommandOf(`${await script('')} --off`, outputs)).rejects.toThrow('does not exist');
  });

  test('is killed with its children when it is cancelled, and has a timeout', async () => {
    const program = await script('sleep 60 & echo $! > "$0.pid"; wait');
    const textOf = async (file: string) => await readFile(file, 'utf8').catch(() => '');
    const stop = new AbortController();
    const running = (await fenceCommandOf(program, outputs))(host, stop.signal);
    const pid = await vi.waitUntil(async () => Number(await textOf(`${program}.pid`)), 5_000);
    stop.abort();
    await expect(running).rejects.toThrow('was cancelled');
    await vi.waitUntil(async () => /^$|\) Z /.test(await textOf(`/proc/${pid}/stat`)), 5_000);
    await expect((await fenceCommandOf(program, outputs, 50))(host, never)).rejects.toThrow(
      'did not finish within 50ms',
    );
  });
});

describe('--power-check-command', () => {
  const check = async (body: string) => await (await powerCheckOf(await script(body), outputs))(host, never);

  test.for(['on', 'off', 'unknown'])('may answer %s', async (word) => {
    expect(await check(`echo a warning >&2; echo ${word}`)).toBe(word);
  });

  test.for([
    ['exit 0', /printed none of on, off, unknown$/],
    ['echo off >&2', /printed none of/],
    ['echo not off', /printed none of/],
    ['echo off; echo on', /printed none of/],
    ['echo off; exit 1', /exited with code 1/],
  ] as const)('confirms nothing with `%s`', async ([body, problem]) => {
    await expect(check(body)).rejects.toThrow(problem);
  });
});

test.for([
  ['ipmi', 'ipmitool', 'Chassis Power is off', 'off'],
  ['ipmi', 'ipmitool', 'Chassis Power is on', 'on'],
  ['ipmi', 'ipmitool', '', 'unknown'],
  ['aws-ec2', 'aws', 'terminated\tstopped', 'off'],
  ['aws-ec2', 'aws', 'terminated\trunning', 'on'],
  ['aws-ec2', 'aws', 'stopping', 'unknown'],
  ['aws-ec2', 'aws', '', 'unknown'],
] as const)('the example %s answers for `%s` printing "%s": %s', async ([example, tool, printed, answer]) => {
  const fake = await script(`echo '${printed}'`);
  await rename(fake, join(dirname(fake), tool));
  const program = join(import.meta.dirname, '../../../examples/power-check', example);
  const options = { env: { PATH: dirname(fake) }, encoding: 'utf8' } as const;
  expect(execFileSync(program, ['agent-1', 'S1'], options)).toBe(`${answer}\n`);
});
