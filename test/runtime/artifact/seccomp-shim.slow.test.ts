import { execFile } from 'node:child_process';
import { machine } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { beforeEach, expect, test } from 'vitest';
import { PROGRAM } from '../../built-program.ts';
import { skipUnless, skipWithout } from '../../needs.ts';
import { HAS_SECCOMP, UNDER_SECCOMP } from '../../seccomp.ts';

const DIST = dirname(PROGRAM);
const SHIM = join(DIST, `seccomp-shim-${machine()}`);

beforeEach((context) => skipUnless(context, ...HAS_SECCOMP));

async function run(program: string, ...args: readonly string[]): Promise<string> {
  const env = { PATH: process.env['PATH'], GREETING: 'hello' };
  return (await promisify(execFile)(program, args, { env })).stdout.trim();
}

/** Prints the errors of `clone3`, which is new, and of `rseq` or `io_pgetevents`, which the profile lacks too. */
const ERRORS = [
  'perl',
  '-e',
  `for (435, ${machine() === 'x86_64' ? 333 : 292}) { syscall $_, 0, 0; print $! + 0, " " }`,
];

test('under the profile, new calls fail with ENOSYS, and the profile still refuses older ones', async () => {
  const [perl] = UNDER_SECCOMP;
  expect(await run(...UNDER_SECCOMP, ...ERRORS)).toBe('1 1');
  expect(await run(...UNDER_SECCOMP, SHIM, perl, ...ERRORS)).toBe('38 1');
});

test('without the profile, the process gets no filter and keeps its privileges', async () => {
  const status = ['grep', '-E', '^(Seccomp|NoNewPrivs)', '/proc/self/status'] as const;
  expect(await run(SHIM, '/usr/bin/env', 'env', ...status)).toBe(await run(...status));
});

test('the program gets its name, arguments and environment, and keeps the parent-death signal', async (context) => {
  skipWithout(context, 'setpriv');
  const script = 'printf "%s|" "$0" "$@" "$GREETING"; exec setpriv --dump';
  const command = ['setpriv', '--pdeathsig', 'KILL', SHIM, '/bin/sh', 'sh', '-c', script, 'name', '', 'a b'];
  const output = await run(...UNDER_SECCOMP, ...command);
  expect(output).toMatch(/^name\|\|a b\|hello\|/);
  expect(output).toContain('Parent death signal: KILL');
});

test.for([[[]], [['/no/such/program', 'name']]] as const)('the arguments %j end with 126', async ([args]) => {
  await expect(run(SHIM, ...args)).rejects.toMatchObject({
    code: 126,
    stderr: 'seccomp-shim: the program is missing or cannot be executed\n',
  });
});

test('the installed command starts under the profile, with its own Node.js', async () => {
  const launcher = join(DIST, 'etcd-mesos');
  expect(await run(...UNDER_SECCOMP, 'env', 'PATH=/usr/bin:/bin', launcher, '--version')).toBe(
    await run(launcher, '--version'),
  );
});
