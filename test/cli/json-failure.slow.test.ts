import { expect, onTestFinished, test } from 'vitest';
import type { PublishedView } from '../../src/protocol/api/view.ts';
import type { CommandAnswer } from '../../src/reconcile/command-answers.ts';
import { startApiServer } from '../../src/runtime/scheduler/api-server.ts';
import { apiOf } from '../framework/api/api-fixture.ts';
import { OUTLOOK, viewWith } from '../framework/sample-recovery.ts';
import { type CliResult, runCli } from './run-cli.ts';

const REFUSED = { outcome: 'refused', message: 'it is not safe', hint: 'Wait.' } as const;
const BEGUN = { outcome: 'done', message: 'begun', recovery: 'r' } as const;

async function run(args: string, view: PublishedView, answer: CommandAnswer = REFUSED): Promise<CliResult> {
  let passes = 0;
  const server = await startApiServer(
    () => {
      passes += 1;
      return apiOf(
        { ...view, counters: { ...view.counters, passes } },
        { submit: () => Promise.resolve(answer) },
      );
    },
    { listen: '127.0.0.1', port: 0 },
  );
  onTestFinished(() => server.close());
  return await runCli([...args.split(' '), `--scheduler=127.0.0.1:${server.port}`]);
}

test('with --json, a refusal is printed as the API gives it', async () => {
  const { code, stdout, stderr } = await run('move-in cut-over --json', viewWith({}));
  expect([code, JSON.parse(stdout)]).toEqual([1, { error: 'it is not safe', hint: 'Wait.' }]);
  expect(stderr).toContain('it is not safe');
});

test.for([
  {
    why: 'a question is declined',
    args: 'recover --host-off agent-1 --json',
    code: 1,
    error: 'not confirmed',
  },
  { why: 'the wait fails', args: 'move-in rehearse --json=true', code: 1, error: 'the rehearsal has failed' },
  { why: 'an option is invalid', args: 'move-in cut-over --max-pause=soon --json', code: 2, error: 'soon' },
])('with --json, stdout says what has failed if $why', async ({ args, code, error }) => {
  const result = await run(args, viewWith({ outlook: OUTLOOK }), BEGUN);
  expect([result.code, JSON.parse(result.stdout)]).toEqual([code, { error: expect.stringContaining(error) }]);
});

test('a result that comes with a failure stays the only document', async () => {
  const view = viewWith({});
  const { code, stdout } = await run('status --json', {
    ...view,
    health: { ...view.health, state: 'degraded' },
  });
  expect([code, JSON.parse(stdout)]).toMatchObject([1, { health: { state: 'degraded' } }]);
});

test.for(['move-in abort', 'drill run kill-everyone --json'])(
  '%s prints nothing on stdout if it fails',
  async (args) => {
    const { code, stdout } = await run(args, viewWith({}));
    expect([code === 0, stdout]).toEqual([false, '']);
  },
);
