import { type Command, InvalidArgumentError } from 'commander';
import { formatDuration, HOUR_MS, SECOND_MS } from '../../base/duration.ts';
import { command, readMessage, sentences } from '../../base/message.ts';
import { LARGEST_KEY_PATH, largestKeySchema, PAUSE_LIMITS_MS } from '../../protocol/api/move.ts';
import { recoveryReceiptSchema } from '../../protocol/api/recoveries.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { durationKind } from '../../protocol/options/option-kinds.ts';
import { HAZARD_NAMES } from '../../protocol/record/move.ts';
import type { SchedulerClient } from '../../runtime/http/scheduler-client.ts';
import { wantDetails } from '../../runtime/log/details.ts';
import { paintFor } from '../common/colours.ts';
import { confirm } from '../common/confirm.ts';
import { parserOf } from '../common/option-values.ts';
import { printResult } from '../common/output.ts';
import { addQueryOptions, connect } from '../common/scheduler-flags.ts';
import { labelledLines, textOf } from '../common/text-layout.ts';
import { addOperationOptions, operate, type Result } from '../operations/operation.ts';
import { type ApprovalFlags, approve, previewStream, printConsequences } from './approval.ts';
import { previewLines } from './move-preview.ts';
import { RecoveryCommandError } from './recovery-error.ts';

interface RehearsalFlags extends ApprovalFlags {
  readonly accept?: readonly string[];
}

interface CutOverFlags extends RehearsalFlags {
  readonly maxPause?: number;
  readonly allowDirectWrites?: true;
}

const YES = ['--yes', 'Do not ask for confirmation'] as const;
const ACCEPT = [
  '--accept <hazard>',
  `Proceed despite this finding of the rehearsal; can be repeated (${HAZARD_NAMES.join(', ')})`,
] as const;

function parseHazards(text: string, others: readonly string[] = []): readonly string[] {
  const names = text.split(',').map((name) => name.trim());
  if (names.some((name) => HAZARD_NAMES.every((known) => known !== name)))
    throw new InvalidArgumentError(`Use one of ${HAZARD_NAMES.join(', ')}.`);
  return [...new Set([...others, ...names])];
}

export function register(command: Command): void {
  command.addHelpText('after', '\nThe scheduler and the proxies need --move-from.');
  addQueryOptions(command.command('rehearse'))
    .description('Run the new cluster on the old one’s data, discard it, and show what a cut-over would cost')
    .option(...ACCEPT, parseHazards)
    .action(async (flags: RehearsalFlags) => {
      showEveryStep();
      const client = await connect(flags);
      const view = await rehearse(client, flags);
      if (view === null) return;
      const lines = previewLines(view, await readLargestKey(client), flags.accept);
      printResult(flags, view.move ?? {}, (paint) => textOf(['', ...labelledLines(lines, paint)]));
      assertAccepted(view, flags);
    });
  addOperationOptions(command.command('cut-over'), { waits: true })
    .description('Hold the clients’ requests, make the old cluster read-only, and switch to the new one')
    .option(
      '--max-pause <duration>',
      'Abort if copying the data takes longer (default: twice the expected pause, and at least 20s)',
      parserOf(durationKind(...PAUSE_LIMITS_MS)),
    )
    .option('--allow-direct-writes', 'Proceed even if a client bypasses the proxies; its writes will fail')
    .option(...ACCEPT, parseHazards)
    .option(...YES)
    .action(cutOver);
  addOperationOptions(command.command('abort'), { waits: true })
    .description('Abort a rehearsal, or a cut-over that is not committed')
    .action((flags: ApprovalFlags) =>
      send('abort', flags, ({ move }) =>
        move?.state === 'waiting' ? ok('the old cluster takes writes') : null,
      ),
    );
  addOperationOptions(command.command('continue'), { waits: true })
    .description('Start the new members after a commit, even if the old cluster may have changed since')
    .option(...YES)
    .action(async (flags: ApprovalFlags) => {
      printConsequences(flags, [
        'Whatever the old cluster has taken since the cut-over is lost. Stop it first.',
      ]);
      if (!(await confirm('Start the new members?', flags))) return;
      await send('continue', flags, ({ health }) => (health.healthyVoters > 0 ? ok(SERVING) : null));
    });
}

/** A move is planned and happens once, and its steps and their times are what the operator came for. */
const showEveryStep = (): void => wantDetails(true);

const SERVING = 'the new cluster serves the clients; now stop the old one';
const ok = (text: string): Result => ({ isDone: true, text });

async function send(
  verb: string,
  flags: ApprovalFlags,
  resultIn: (view: PublishedView) => Result,
): Promise<void> {
  const parse = (text: string) => recoveryReceiptSchema.parse(JSON.parse(text));
  await operate(flags, {
    path: `/v1/move-in/${verb}`,
    body: {},
    parse,
    follow: () => ({ slots: null, resultIn }),
  });
}

/** Returns the status afterwards, or `null` if the rehearsal has failed. */
async function rehearse(client: SchedulerClient, flags: RehearsalFlags): Promise<PublishedView | null> {
  await approve(client, { ...flags, wait: true }, { path: '/v1/move-in/rehearse', body: {} }, (id, view) => {
    if (view.move?.rehearsal?.id === id)
      return ok(
        openHazardsOf(view, flags).length === 0 ? 'the rehearsal has passed' : 'the rehearsal has ended',
      );
    return view.recovery.running?.id === id ? null : { isDone: false, text: 'the rehearsal has failed' };
  });
  return process.exitCode === 0 ? await client.view() : null;
}

async function readLargestKey(client: SchedulerClient): Promise<string | null> {
  return (await client.read(LARGEST_KEY_PATH, largestKeySchema)).key;
}

function openHazardsOf({ move }: PublishedView, { accept = [] }: RehearsalFlags): readonly string[] {
  const names = move?.rehearsal?.found?.hazards.map(({ name }) => name);
  return [...new Set(names)].filter((name) => !accept.includes(name));
}

function assertAccepted(view: PublishedView, flags: RehearsalFlags): void {
  const names = openHazardsOf(view, flags);
  if (names.length === 0) return;
  throw new RecoveryCommandError('move-has-hazards', `the move is refused because of ${names.join(', ')}`, {
    hint: `Nothing was changed. Remove the causes, or add\n--accept ${[...(flags.accept ?? []), ...names].join(',')}`,
  });
}

/** What would refuse the cut-over may have been mended since. */
function needsRehearsal(view: PublishedView, flags: CutOverFlags): boolean {
  const { atMs = 0, pauseMs = 0, outdated } = view.move?.rehearsal ?? {};
  const refuses = openHazardsOf(view, flags).length > 0 || pauseMs > (flags.maxPause ?? pauseMs);
  // In any other state the scheduler refuses the rehearsal too, and says why before anything is printed.
  return view.move?.state !== 'waiting' || view.atMs - atMs >= HOUR_MS || outdated !== undefined || refuses;
}

async function cutOver(flags: CutOverFlags): Promise<void> {
  showEveryStep();
  const [client, path] = [await connect(flags), '/v1/move-in/cut-over'];
  await client.assertAllowed(path);
  const before = await client.view();
  const view = needsRehearsal(before, flags) ? await rehearse(client, flags) : before;
  if (view?.move?.rehearsal == null) return;
  const { proxies, rehearsal, from } = view.move;
  const usualMs = Math.min(Math.max(20, Math.ceil(rehearsal.pauseMs / 500)) * SECOND_MS, PAUSE_LIMITS_MS[1]);
  const { maxPause: maxPauseMs = usualMs, allowDirectWrites, accept } = flags;
  const stream = previewStream(flags);
  const lines = previewLines(view, await readLargestKey(client), accept);
  stream.write(textOf(labelledLines(lines, paintFor(stream, process.env))));
  // With --json, the findings of a refusal are the result, as in `rehearse`.
  if (openHazardsOf(view, flags).length > 0) printResult(flags, view.move, () => '');
  assertAccepted(view, flags);
  printConsequences(flags, [
    'The old cluster gets an alarm, and refuses writes for good. A client that does not use one of these proxies is cut off. There is no way back but a snapshot.',
    `Any failure aborts the cut-over, and so does a pause of ${formatDuration(maxPauseMs)}. That needs a scheduler and the old quorum. If they stay away, and status does not say that the move is committed, disarm the alarm by hand:`,
  ]);
  const isSecure = from.some((url) => url.startsWith('https:'));
  const files = isSecure ? ' --cacert=CA_FILE --cert=CERTIFICATE_FILE --key=KEY_FILE' : '';
  stream.write(`  etcdctl --endpoints=${from.join(',')}${files} alarm disarm\n`);
  stream.write(
    `${isSecure ? 'Use the files of --move-from. ' : ''}If etcd asks for a user, add --user=root.\n\n`,
  );
  if (!(await confirm('Cut over now?', flags))) return;
  const body = { proxies: proxies.map(({ id }) => id), maxPauseMs, allowDirectWrites, accept };
  await approve(client, flags, { path, body }, resultOf);
}

function resultOf(id: string, { move, blocked, recovery: { last } }: PublishedView): Result {
  const question = blocked.find(({ code }) => code === 'move-needs-approval' || code === 'move-etcd-fails');
  if (question !== undefined)
    return { isDone: false, text: sentences`${readMessage(question)}; see ${command('status')}` };
  if (last?.id !== id || last.state === 'starting' || move?.state === 'aborting') return null;
  if (last.state !== 'cancelled') return ok(SERVING);
  return { isDone: false, text: 'the cut-over was aborted, and the old cluster takes writes' };
}
