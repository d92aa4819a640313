import { expect, test } from 'vitest';
import { checkEtcd } from '../../src/member/etcd-check.ts';
import { EtcdBinaryError } from '../../src/protocol/etcd-versions.ts';
import { createMemoryProcesses, type Program } from '../sim/memory-processes.ts';
import { createVirtualClock } from '../sim/virtual-clock.ts';
import { untilEnded } from './model-member.ts';

async function check(setpriv: Program | null, expectedVersion?: string) {
  const clock = createVirtualClock({ settleTurns: 3 });
  const processes = createMemoryProcesses({ clock, programs: setpriv === null ? {} : { setpriv } });
  const run = {
    program: '/opt/etcd',
    expectedVersion,
    cwd: '/',
    env: { PATH: '/bin' },
    signal: new AbortController().signal,
  };
  const outcome = await clock.during(checkEtcd({ processes, clock }, run).catch((error: unknown) => error));
  return { outcome, processes };
}

test('the version check runs etcd the same way as a real start', async () => {
  const { outcome, processes } = await check(async (context) => {
    context.say('etcd Version: 3.4.23');
    context.say('Git SHA: abc');
    return 0;
  });
  expect(outcome).toMatchObject({ version: { text: '3.4.23' } });
  expect((outcome as { warnings: string[] }).warnings.join('\n')).toContain('15271');
  expect(processes.started[0]?.spec.args).toEqual(['--pdeathsig', 'KILL', '--', '/opt/etcd', '--version']);
});

test('a member of a cluster that runs a version with a serious defect is started, with a warning', async () => {
  const { outcome } = await check(says('etcd Version: 3.6.2', 0));
  expect((outcome as { warnings: string[] }).warnings.join('\n')).toContain('20340');
});

test('an image whose tag was moved to another etcd version is not started', async () => {
  const { outcome } = await check(says('etcd Version: 3.6.17', 0), '3.5.30');
  expect(outcome).toMatchObject({
    code: 'refused',
    message: 'the image contains etcd 3.6.17, but the scheduler expects 3.5.30',
  });
});

const says =
  (line: string, code: number): Program =>
  async (context) => {
    context.print(line);
    return code;
  };

test.for([
  ['no setpriv', null, 'not-run', 'setpriv'],
  ['an old setpriv', says("setpriv: unrecognized option '--pdeathsig'", 1), 'not-run', 'too old'],
  [
    'no etcd',
    says('setpriv: failed to execute /opt/etcd: No such file or directory', 127),
    'not-found',
    '/opt/etcd',
  ],
  [
    'an etcd built for another platform',
    says('setpriv: failed to execute /opt/etcd: Exec format error', 126),
    'not-found',
    'Exec',
  ],
  ['an etcd that crashes', says('illegal instruction', 132), 'not-run', 'illegal'],
  ['an etcd that hangs', untilEnded, 'not-run', '10000 ms'],
  ['a program that is not etcd', says('hello', 0), 'unparsable', 'hello'],
  ['a version that is not supported', says('etcd Version: 3.3.27', 0), 'refused', '3.3.27'],
] as const)('%s', async ([, program, code, named]) => {
  const { outcome, processes } = await check(program);
  expect(outcome).toBeInstanceOf(EtcdBinaryError);
  expect(outcome).toMatchObject({
    code,
    message: expect.stringContaining(named),
    hint: expect.stringMatching(/./),
  });
  expect(processes.running()).toEqual([]);
});
