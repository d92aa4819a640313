import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, type TestContext, test } from 'vitest';
import { quote } from '../../src/base/shell-quote.ts';
import type { TlsView } from '../../src/protocol/api/tls-view.ts';
import type { PublishedView } from '../../src/protocol/api/view.ts';
import { PROGRAM } from '../built-program.ts';
import { sampleMember, sampleView } from '../framework/sample-view.ts';
import { skipWithout } from '../needs.ts';
import { runCli } from './run-cli.ts';
import { serveClosedApi, TOKENS } from './served-api.ts';

const PROXY_SERIAL = 'a'.repeat(32);
const ENVIRONMENT = { ETCD_MESOS_API_TOKEN: TOKENS.operate };

function closedView(changes: Partial<PublishedView> = {}): PublishedView {
  const valid = { authority: 'ca', notAfterMs: 1, revokedAtMs: null };
  const tls: TlsView = {
    wanted: 'required',
    isChanging: false,
    servesPlain: false,
    servesTls: true,
    notices: [],
    authorities: [],
    members: [],
    issued: [
      { ...valid, name: 'kubernetes', kind: 'proxy', serial: PROXY_SERIAL },
      { ...valid, name: 'kubernetes', kind: 'client', serial: 'b'.repeat(32) },
      { ...valid, name: 'app', kind: 'proxy', serial: 'c'.repeat(32) },
      { ...valid, name: 'old', kind: 'proxy', serial: 'd'.repeat(32), revokedAtMs: 1 },
    ],
  };
  return sampleView({ tls, ...changes });
}

/** Runs `tls revoke` on a terminal, and types `answer` if it asks. */
async function revokeOnTerminal(context: TestContext, words: readonly string[], answer: string) {
  skipWithout(context, 'script');
  await using api = await serveClosedApi(closedView());
  const command = [process.execPath, PROGRAM, 'tls', 'revoke', ...words, '--scheduler', api.url];
  const terminal = spawn('script', ['-qec', command.map(quote).join(' '), '/dev/null'], {
    env: { TERM: 'dumb', ...ENVIRONMENT },
    signal: context.signal,
  });

  let printed = '';
  terminal.stdout.setEncoding('utf8').on('data', (text: string) => {
    const hadAsked = printed.includes('[y/N]');
    printed += text;
    if (!hadAsked && printed.includes('[y/N]')) terminal.stdin.write(`${answer}\n`);
  });
  const [code] = await once(terminal, 'close');
  return { code, printed, revocations: api.commands.length };
}

test.for([
  [[PROXY_SERIAL.toUpperCase()], 'kubernetes'],
  [['kubernetes', '--proxies'], 'kubernetes'],
  [['app'], 'app'],
] as const)('on a terminal, tls revoke %s names the proxies and asks', async ([words, name], context) => {
  expect(await revokeOnTerminal(context, words, 'n')).toMatchObject({
    code: 1,
    printed: expect.stringContaining(`every proxy whose token is named ${name}`),
    revocations: 0,
  });
});

test('on a terminal, tls revoke does not take an empty answer for a yes', async (context) => {
  expect(await revokeOnTerminal(context, ['app'], '')).toMatchObject({ code: 1, revocations: 0 });
});

test('on a terminal, tls revoke cuts off the proxies once the operator agrees', async (context) => {
  expect(await revokeOnTerminal(context, ['app'], 'y')).toMatchObject({ code: 0, revocations: 1 });
});

test.for([[['app', '--yes']], [['kubernetes']], [['old']]] as const)(
  'on a terminal, tls revoke %s does not ask',
  async ([words], context) => {
    expect(await revokeOnTerminal(context, words, 'n')).toMatchObject({ code: 0, revocations: 1 });
  },
);

const ONE_MEMBER = {
  size: 1,
  members: [sampleMember(0)],
  health: { state: 'healthy', voters: 1, healthyVoters: 1, leader: null },
} as const satisfies Partial<PublishedView>;

test.for([
  [{}, ['etcd-1', 'etcd-2', 'etcd-0']],
  [ONE_MEMBER, ['etcd-0 --force']],
] as const)(
  'without a terminal, tls revoke revokes and prints a restart for each member: %$',
  async ([changes, restarts]) => {
    await using api = await serveClosedApi(closedView(changes));
    const { code, stdout } = await runCli(['tls', 'revoke', 'app', '--scheduler', api.url], ENVIRONMENT);

    expect([code, api.commands.length]).toEqual([0, 1]);
    expect(stdout.match(/etcd-mesos member restart.*/g)).toEqual(
      restarts.map((words) => `etcd-mesos member restart ${words} --scheduler ${api.url}`),
    );
  },
);
