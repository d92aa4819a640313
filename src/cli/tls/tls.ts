import { type Command, Option } from 'commander';
import { problemsAt } from '../../assessment/assess.ts';
import { isLoopback } from '../../base/http-address.ts';
import { readMessage, sentences } from '../../base/message.ts';
import { commandAnswerSchema } from '../../protocol/api/answers.ts';
import { caAnswerSchema, TLS_PATHS } from '../../protocol/api/tls.ts';
import { tlsViewSchema } from '../../protocol/api/tls-view.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { dcosMode } from '../common/dcos-mode.ts';
import { parseNonEmpty } from '../common/option-values.ts';
import { printLine } from '../common/output.ts';
import { addQueryOptions, connect, type QueryFlags } from '../common/scheduler-flags.ts';
import { addOperationOptions, type OperationFlags, operate, type Result } from '../operations/operation.ts';
import { assertNoPlainClient } from './tls-close.ts';
import { registerIssue } from './tls-issue.ts';
import { registerRevoke } from './tls-revoke.ts';
import { tlsTable } from './tls-table.ts';

const INTERRUPTS = 'Proceed even if a restart interrupts the quorum, as in a cluster of one member';

const CONSENTS = ['force', 'interrupt', 'generate'] as const;

const PLANS = [
  [
    'rotate-ca',
    'Replace the CA; this also works if its key is lost',
    `${INTERRUPTS}, and do not wait for clients of the old CA`,
  ],
  ['enable', 'Switch to TLS; --tls=required starts this by itself', INTERRUPTS],
  ['disable', 'Switch back to connections without TLS; needs --tls=off', INTERRUPTS],
  ['close', 'Finish a switch: become TLS-only, or after tls disable, stop serving TLS', INTERRUPTS],
] as const;

export function register(command: Command): void {
  addQueryOptions(command.command('status'))
    .description('Show the CAs and all certificates')
    .action(printStatus);
  addQueryOptions(command.command('ca'))
    .description('Print ca.pem, the certificates of the trusted CAs')
    .action(printCa);
  registerIssue(command.command('issue'));
  registerRevoke(command.command('revoke'));
  addQueryOptions(command.command('readmit'))
    .description('Let revoked proxies get certificates again; do not use this while a leaked token is valid')
    .argument('<name>', 'The name of their token', parseNonEmpty)
    .action(async (name: string, flags: QueryFlags) => await send(flags, TLS_PATHS.readmit, { name }, null));
  for (const [verb, description, force] of PLANS) {
    const plan = addOperationOptions(command.command(verb), { waits: false })
      .description(description)
      .option('--force', force);
    if (verb === 'rotate-ca') {
      plan
        .option('--interrupt', `${INTERRUPTS}, but wait for those clients`)
        .option('--generate', 'Replace your own CA by one that the scheduler makes')
        .addOption(
          new Option('--abandon', 'Roll back the rotation that is in progress').conflicts('generate'),
        );
    }
    if (verb === 'close' && dcosMode() !== null)
      plan.option('--lock-out', 'Proceed even if a Marathon app still uses the cluster without a token');
    plan.action(
      async (
        flags: OperationFlags & Partial<Record<(typeof CONSENTS)[number] | 'abandon' | 'lockOut', true>>,
      ) => {
        if (verb === 'close' && flags.lockOut !== true) await assertNoPlainClient(flags, plan);

        const given = CONSENTS.filter((name) => flags[name]).map((name) => `${name}=true`);
        const query = given.length === 0 ? '' : `?${given.join('&')}`;
        const path = flags.abandon ? TLS_PATHS.abandon : `${TLS_PATHS.status}/${verb}`;
        await send(flags, path + query, {}, changeIn);
      },
    );
  }
}

async function printStatus(flags: QueryFlags): Promise<void> {
  const client = await connect(flags);
  if (flags.json === true) {
    process.stdout.write(await client.text(TLS_PATHS.status));
    return;
  }
  const tls = await client.read(TLS_PATHS.status, tlsViewSchema);
  const view = await client.view();
  const own = problemsAt(view, 'warnings', 'tls');
  const lines = own.map((problem) => sentences`  ${problem.code}: ${readMessage(problem)}`);
  for (const line of [...tlsTable(tls, view.atMs), ...(own.length === 0 ? [] : ['', 'warnings:', ...lines])])
    printLine(line);
}

async function printCa(flags: QueryFlags): Promise<void> {
  const client = await connect(flags);
  if (flags.json === true) process.stdout.write(await client.text(TLS_PATHS.ca));
  else
    for (const line of (await client.read(TLS_PATHS.ca, caAnswerSchema)).ca.trimEnd().split('\n'))
      printLine(line);
  const { protocol, hostname } = new URL(flags.scheduler);
  if (protocol === 'https:' || isLoopback(hostname) || dcosMode() !== null) return;
  process.stderr.write(
    'This CA was not verified. To verify it, use --scheduler https://… and --token-file.\n',
  );
}

async function send(
  flags: OperationFlags,
  path: string,
  body: object,
  resultIn: ((view: PublishedView) => Result) | null,
): Promise<void> {
  await operate(flags, {
    path,
    body,
    parse: (text) => commandAnswerSchema.parse(JSON.parse(text)),
    follow: () => (resultIn === null ? null : { slots: null, resultIn }),
  });
}

function changeIn({ tls }: PublishedView): Result {
  if (tls?.isChanging === true) return null;
  const old = tls?.notices.find(({ code }) => code === 'old-scheme-open');
  return {
    isDone: true,
    text: old === undefined ? 'the change is complete' : sentences`done; ${readMessage(old)}`,
  };
}
