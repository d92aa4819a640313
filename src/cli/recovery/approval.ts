import type { Command } from 'commander';
import { hostOffOption, nextStepOf, unreachableHostsOf } from '../../assessment/outage-status.ts';
import { describeJob } from '../../assessment/recovery-status.ts';
import { command, readMessage, sentences } from '../../base/message.ts';
import { quote } from '../../base/shell-quote.ts';
import { recoveryReceiptSchema } from '../../protocol/api/recoveries.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { reportSchema } from '../../protocol/record/recovery.ts';
import type { SchedulerClient } from '../../runtime/http/scheduler-client.ts';
import { wantsDetails } from '../../runtime/log/details.ts';
import { parseNonEmpty } from '../common/option-values.ts';
import { printLine, printResult } from '../common/output.ts';
import { addConnectionOptions } from '../common/scheduler-flags.ts';
import { paragraph, textOf } from '../common/text-layout.ts';
import { addWaitOptions, type OperationFlags, type Result, waitFor } from '../operations/operation.ts';
import { acrossRestart } from '../operations/scheduler-restart.ts';
import { RecoveryCommandError } from './recovery-error.ts';
import { renderReport } from './report-table.ts';

/* Code shared by `recover`, `restore --into-cluster` and `move-in`. All approve a new epoch and wait until it serves clients. */

export interface ApprovalFlags extends OperationFlags {
  readonly hostOff?: readonly string[];
  readonly allowNoAuthentication?: true;
  readonly yes?: true;
}

export function addApprovalOptions(command: Command): Command {
  command
    .option(
      '--host-off <host>',
      'Confirm that this host is switched off; can be repeated',
      (host: string, others: readonly string[] = []) => [...others, parseNonEmpty(host)],
    )
    .option('--allow-no-authentication', 'Accept data in which etcd authentication is disabled')
    .option('--yes', 'Do not ask for confirmation');
  return addConnectionOptions(addWaitOptions(command, { waits: true }));
}

/** With `--json`, stdout is reserved for the result. */
export const previewStream = ({ json }: ApprovalFlags): NodeJS.WriteStream =>
  json === true ? process.stderr : process.stdout;

/** Prints what the operator is about to accept, one paragraph for each consequence. */
export function printConsequences(flags: ApprovalFlags, consequences: readonly string[]): void {
  const { hostOff = [], allowNoAuthentication = false } = flags;
  const texts = [...consequences];
  if (hostOff.length > 0) {
    texts.push(
      `You confirm that etcd is not running on ${hostOff.join(', ')}. Otherwise two clusters may accept writes.`,
    );
  }
  if (allowNoAuthentication)
    texts.push('If authentication is disabled in the data, anyone will be able to read and write all keys.');
  previewStream(flags).write(textOf(texts.flatMap((text) => ['', ...paragraph(text)])));
}

/**
 * Throws if an unreachable host is missing from `--host-off`. The scheduler would reject such a request anyway, but
 * only after the operator has confirmed it.
 */
export function assertHostsOff(
  { recovery: { outlook } }: PublishedView,
  { hostOff = [] }: ApprovalFlags,
): void {
  const unreachable = outlook === null ? [] : unreachableHostsOf(outlook);
  const hosts = unreachable.filter((host) => !hostOff.includes(host));
  if (hosts.length === 0) return;

  const others = hostOff.filter((host) => !unreachable.includes(host));
  const mistake = others.length === 0 ? '' : `, but --host-off names ${others.map(quote).join(', ')}`;
  const where = hosts.join(', ') + mistake;
  const options = unreachable.map(hostOffOption).join(' ');
  throw new RecoveryCommandError('host-may-run', `etcd may still be running on ${where}`, {
    hint: `Make sure that each host is switched off, then repeat the command with\n${options}`,
  });
}

/** Sends the approval. Unless `--no-wait` is set, also prints the progress and the report. */
export async function approve(
  client: SchedulerClient,
  flags: ApprovalFlags,
  request: { readonly path: string; readonly body: object },
  resultOf = resultOfRecovery,
): Promise<void> {
  const { hostOff: hostsOff, allowNoAuthentication } = flags;
  const isQuiet = flags.json === true;
  const before = await client.view();
  const text = await client.post(request.path, { ...request.body, hostsOff, allowNoAuthentication });
  const { message, recovery: id } = recoveryReceiptSchema.parse(JSON.parse(text));
  if (!isQuiet) printLine(message);
  if (flags.wait !== true || id === undefined) {
    if (isQuiet) process.stdout.write(text);
    return;
  }
  const printJobs = createJobPrinter();
  let hasReport = false;
  let firstPass: number | null = null;
  await waitFor(client, {
    before,
    isQuiet,
    isAboutCluster: true,
    isBrief: true,
    slots: null,
    resultIn: (view) => {
      if (!isQuiet && wantsDetails()) printJobs(view);
      hasReport = view.recovery.last?.id === id;
      // Until the scheduler's next pass, the view may not reflect the approval.
      firstPass ??= view.counters.passes;
      return hasReport || view.counters.passes !== firstPass ? resultOf(id, view) : null;
    },
  });
  if (!hasReport) return;
  const report = await acrossRestart(() =>
    client.read(`/v1/recoveries/${encodeURIComponent(id)}`, reportSchema),
  );
  if (!isQuiet) printLine('');
  printResult(flags, report, (paint) => renderReport(report, paint, { followsPreview: true }));
}

function resultOfRecovery(id: string, view: PublishedView): Result {
  const { running, last, outlook } = view.recovery;
  if (running?.id === id) {
    const needsOperator = outlook?.state === 'asking' || outlook?.state === 'stuck';
    if (!needsOperator) return null;

    const { advice, command: next } = nextStepOf(view, outlook);
    const text = sentences`the recovery cannot continue: ${readMessage(outlook)}. ${advice} ${command(next)}`;
    return { isDone: false, text };
  }
  if (last?.id !== id)
    return {
      isDone: false,
      text: sentences`recovery ${id} is no longer running: see ${command('recovery list')}`,
    };
  if (last.state === 'starting') return null;
  if (last.state !== 'cancelled') return { isDone: true, text: 'the cluster is serving clients again' };
  if (last.kind === 'restore') return { isDone: false, text: 'the restore was cancelled' };
  return outlook === null
    ? { isDone: true, text: 'the quorum has returned, so no recovery was needed' }
    : { isDone: false, text: sentences`the recovery was cancelled: see ${command('status')}` };
}

const JOB_LINE_INTERVAL_MS = 3_000;

function createJobPrinter(): (view: PublishedView) => void {
  let printed: readonly string[] = [];
  let printedAtMs: number | null = null;
  return ({ recovery, atMs }) => {
    printedAtMs ??= atMs;
    if (atMs - printedAtMs < JOB_LINE_INTERVAL_MS) return;
    const lines = recovery.running?.jobs.map((job) => `${job.slot}: ${describeJob(job)}`) ?? [];
    for (const line of lines) if (!printed.includes(line)) printLine(line);
    printed = lines;
    printedAtMs = atMs;
  };
}
