import type { Command } from 'commander';
import { type StatusLine, statusLine } from '../../assessment/phrase.ts';
import { formatDuration, HOUR_MS, SECOND_MS } from '../../base/duration.ts';
import { countOf, formatBytes } from '../../base/quantities.ts';
import { PAUSE_LIMITS_MS, type PublishedMove } from '../../protocol/api/move.ts';
import { recoveryReceiptSchema } from '../../protocol/api/recoveries.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { durationKind } from '../../protocol/options/option-kinds.ts';
import type { Rehearsal } from '../../protocol/record/move.ts';
import type { SchedulerClient } from '../../runtime/http/scheduler-client.ts';
import { paintFor } from '../common/colours.ts';
import { confirm } from '../common/confirm.ts';
import { parserOf } from '../common/option-values.ts';
import { printResult } from '../common/output.ts';
import { addQueryOptions, connect } from '../common/scheduler-flags.ts';
import { labelledLines, textOf } from '../common/text-layout.ts';
import { addOperationOptions, operate, type Result } from '../operations/operation.ts';
import { type ApprovalFlags, approve, previewStream, printConsequences } from './approval.ts';

interface CutOverFlags extends ApprovalFlags {
  readonly maxPause?: number;
  readonly allowDirectWrites?: true;
}

const YES = ['--yes', 'Do not ask for confirmation'] as const;
/** Kubernetes renews an election every 2 s, and gives up after 10 s without a renewal. */
const ELECTION_MS = 8_000;
/** etcd's clients renew a lease after a third of its time. */
const LEASE_SHARE = 2 / 3;

export function register(command: Command): void {
  command.addHelpText('after', '\nThe scheduler and the proxies need --move-from. Details: docs/migrate.md');
  addQueryOptions(command.command('rehearse'))
    .description('Build the data of the old cluster and discard it, and show what a cut-over would cost')
    .action(async (flags: ApprovalFlags) => {
      const view = await rehearse(await connect(flags), flags);
      if (view !== null)
        printResult(flags, view.move ?? {}, (paint) =>
          textOf(['', ...labelledLines(previewLines(view), paint)]),
        );
    });
  addOperationOptions(command.command('cut-over'), { waits: true })
    .description('Hold the clients’ requests, fence the old cluster, and continue here with its data')
    .option(
      '--max-pause <duration>',
      'Abort unless the data is here by then (default: twice the expected pause, and at least 20s)',
      parserOf(durationKind(...PAUSE_LIMITS_MS)),
    )
    .option('--allow-direct-writes', 'Go on if somebody writes past the proxies; such a client is cut off')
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
    .description('Start the new members after a commit, although the old cluster is not as it was then')
    .option(...YES)
    .action(async (flags: ApprovalFlags) => {
      printConsequences(flags, [
        'Whatever the old cluster has taken since the cut-over is lost. Stop it first.',
      ]);
      if (!(await confirm('Start the new members?', flags))) return;
      await send('continue', flags, ({ health }) => (health.healthyVoters > 0 ? ok(SERVING) : null));
    });
}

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
async function rehearse(client: SchedulerClient, flags: ApprovalFlags): Promise<PublishedView | null> {
  await approve(client, { ...flags, wait: true }, { path: '/v1/move-in/rehearse', body: {} }, (id, view) => {
    if (view.move?.rehearsal?.id === id) return ok('the rehearsal has passed');
    return view.recovery.running?.id === id ? null : { isDone: false, text: 'the rehearsal has failed' };
  });
  return process.exitCode === 0 ? await client.view() : null;
}

async function cutOver(flags: CutOverFlags): Promise<void> {
  const [client, path] = [await connect(flags), '/v1/move-in/cut-over'];
  await client.assertAllowed(path);
  const before = await client.view();
  const isRehearsed = before.atMs - (before.move?.rehearsal?.atMs ?? 0) < HOUR_MS;
  const view = isRehearsed ? before : await rehearse(client, flags);
  if (view?.move?.rehearsal == null) return;
  const { proxies, rehearsal, from } = view.move;
  const usualMs = Math.min(Math.max(20, Math.ceil(rehearsal.pauseMs / 500)) * SECOND_MS, PAUSE_LIMITS_MS[1]);
  const { maxPause: maxPauseMs = usualMs, allowDirectWrites } = flags;
  const stream = previewStream(flags);
  stream.write(textOf(labelledLines(previewLines(view), paintFor(stream, process.env))));
  printConsequences(flags, [
    'The old cluster gets an alarm, and refuses writes for good. A client that does not use one of these proxies is cut off. There is no way back but a snapshot.',
    `Any failure aborts the cut-over, and so does a pause of ${formatDuration(maxPauseMs)}. That needs a scheduler and the old quorum. If they stay away, and status does not say that the move is committed, lift the alarm by hand:`,
  ]);
  stream.write(`  etcdctl --endpoints=${from.join(',')} alarm disarm\n\n`);
  if (!(await confirm('Cut over now?', flags))) return;
  const body = { proxies: proxies.map(({ id }) => id), maxPauseMs, allowDirectWrites };
  await approve(client, flags, { path, body }, resultOf);
}

function resultOf(id: string, { move, blocked, recovery: { last } }: PublishedView): Result {
  const question = blocked.find(({ code }) => code === 'move-needs-approval');
  if (question !== undefined) return { isDone: false, text: `${question.message}; see etcd-mesos status` };
  if (last?.id !== id || last.state === 'starting' || move?.state === 'aborting') return null;
  if (last.state !== 'cancelled') return ok(SERVING);
  return { isDone: false, text: 'the cut-over was aborted, and the old cluster takes writes' };
}

function previewLines({ move, tls }: PublishedView): readonly StatusLine[] {
  if (move?.rehearsal == null) return [];
  const { old, from, rehearsal } = move;
  const size = formatBytes(rehearsal.sizeBytes);
  const opens = from.some((url) => url.startsWith('https:')) && tls?.wanted !== 'required';
  const labelled = (label: string, texts: readonly string[]): readonly StatusLine[] =>
    texts.map((text, at) => statusLine(at === 0 ? label : null, text));
  return [
    statusLine(
      'old cluster',
      old ? `${old.clusterId}, etcd ${old.version}, revision ${old.revision}, ${size}` : size,
    ),
    ...labelled('proxies', proxyTexts(move)),
    statusLine('pause', `about ${(rehearsal.pauseMs / SECOND_MS).toFixed(1)}s`),
    ...labelled('suffers', sufferersOf(rehearsal)),
    ...labelled('warning', opens ? ['the old cluster has TLS, but the new one is open to everyone'] : []),
  ];
}

function proxyTexts({ proxies }: PublishedMove): readonly string[] {
  if (proxies.length === 0) return ['none, so every client that runs is cut off'];
  return proxies.map(
    ({ address, connections, obstacle }) =>
      obstacle ?? `${address}, with ${countOf(connections, 'connection')}`,
  );
}

function sufferersOf({ pauseMs, leases, hasElections }: Rehearsal): readonly string[] {
  const losesElections = hasElections && pauseMs > ELECTION_MS;
  return [
    'requests whose timeout is shorter than the pause',
    ...leases
      .filter(({ ttlSeconds }) => ttlSeconds * SECOND_MS * LEASE_SHARE < pauseMs)
      .map(
        ({ ttlSeconds, count }) => `${countOf(count, 'lease')} of ${ttlSeconds}s, whose owners may give up`,
      ),
    ...(losesElections
      ? [
          'Kubernetes’ controller manager and scheduler, which restart after 10s without renewing their leadership',
        ]
      : []),
  ];
}
