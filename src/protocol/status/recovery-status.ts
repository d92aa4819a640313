import { formatAge, formatDuration } from '../../base/duration.ts';
import { formatBytes } from '../../base/quantities.ts';
import { quote } from '../../base/shell-quote.ts';
import type { RunningRecovery } from '../api/recoveries.ts';
import type { PublishedView } from '../api/view.ts';
import type { RecoveryReport, WriteLoss } from '../record/recovery.ts';
import type { RecoveryOutlook } from '../recovery/outlook.ts';
import { type Highlight, highlight, type StatusLine, statusLine } from './phrase.ts';

/* Describes recoveries for the status, the plan, the activity log and the reports. */

const STEPS: Readonly<Record<string, string>> = {
  detect: 'confirm that the quorum is lost',
  'read-logs': 'stop the members and read their logs',
  'archive-disks': 'archive the current data',
  build: 'build the new database',
  fetch: 'copy the database to the other members',
  'write-drafts': 'write the data directories',
  start: 'start the new cluster',
} satisfies Record<RecoveryReport['times'][number]['step'], string>;

const KINDS: Readonly<Record<string, string>> = {
  'quorum-loss': 'recovery from a lost quorum',
  restore: 'restore',
  'initial-snapshot': 'start from --initial-snapshot',
} satisfies Record<RecoveryReport['kind'], string>;

export const describeStep = (step: string): string => STEPS[step] ?? step;
export const describeKind = (kind: string): string => KINDS[kind] ?? kind;
export const describeRequester = (by: string | null): string => (by === null ? 'automatic' : `by ${by}`);

export function totalMsOf({ times }: RecoveryReport): number {
  return times.reduce((sum, { tookMs }) => sum + tookMs, 0);
}

/** The result of a recovery in a few words. @param loss `null` if the recovery was cancelled */
export function verdictOf(loss: WriteLoss | null): Highlight {
  if (loss === null) return highlight('cancelled', 'warning');
  if (loss.kind === 'possible') return highlight('loss possible', 'bad');
  return highlight(loss.kind === 'complete' ? 'complete' : 'restored', 'good');
}

export function describeLoss(loss: WriteLoss): string {
  if (loss.kind === 'complete') return 'no acknowledged write is lost';
  if (loss.kind === 'requested') return 'the cluster has the data that the operator chose';
  if (loss.boundMs === null) return 'an unknown number of acknowledged writes may be lost';
  // Round up, so that the possible loss is never understated.
  const unitMs = loss.boundMs < 1000 ? 1 : 1000;
  const bound = formatDuration(Math.ceil(loss.boundMs / unitMs) * unitMs);
  return `at most the last ${bound} of writes before the outage may be lost`;
}

export function describeJob({ state, progress, problem }: RunningRecovery['jobs'][number]): string {
  if (state !== 'running') return `failed: ${problem ?? 'no reason was reported'}`;
  const retry = problem === null ? '' : ` (retrying after: ${problem})`;
  if (progress === null) return `working${retry}`;
  const { step, doneBytes, totalBytes } = progress;
  const total = totalBytes === null ? '' : ` of ${formatBytes(totalBytes)}`;
  return `${step}${doneBytes === 0 && total === '' ? '' : `, ${formatBytes(doneBytes)}${total}`}${retry}`;
}

export function lastRecoveryLines({ recovery: { last }, atMs }: PublishedView): readonly StatusLine[] {
  if (last === null) return [];
  const when = ` (${formatAge(atMs - last.decidedAtMs)} ago); see etcd-mesos recovery show`;
  return [statusLine('recovery', verdictOf(last.loss), when)];
}

export function runningRecoveryLines({ recovery: { running, last } }: PublishedView): readonly StatusLine[] {
  if (running === null) {
    if (last?.state !== 'starting') return [];
    return [statusLine(null, `${describeKind(last.kind)}: ${describeStep('start')}`)];
  }
  const { kind, step, by, jobs } = running;
  return [
    statusLine(null, `${describeKind(kind)}: ${describeStep(step)} (${describeRequester(by)})`),
    ...jobs.map((job) => statusLine(job.slot, describeJob(job))),
  ];
}

export function fateLines({ members }: RecoveryOutlook): readonly StatusLine[] {
  return members.map(({ slot, hostname, fate, evidence }) =>
    statusLine(slot, highlight(fate, fate === 'present' ? 'good' : 'bad'), ` on ${hostname}: ${evidence}`),
  );
}

export function outageLines({ recovery: { outlook } }: PublishedView): readonly StatusLine[] {
  if (outlook === null || outlook.state === 'recovering') return [];
  const next = statusLine(null, 'etcd-mesos recover shows the choices and asks before it changes anything');
  return [
    statusLine(null, highlight(outlook.message, outlook.state === 'waiting' ? 'warning' : 'bad')),
    ...fateLines(outlook),
    ...(outlook.choices.length === 0 ? [] : [next]),
  ];
}

/**
 * Lists the commands that mark agents as gone, one for each unreachable host that blocks a recovery.
 * @param isDcos whether the reader uses the DC/OS CLI
 */
export function markGoneLines({ recovery, mesos }: PublishedView, isDcos: boolean): readonly StatusLine[] {
  const unreachable = recovery.outlook?.members.filter(({ fate }) => fate === 'unreachable') ?? [];
  if (unreachable.length === 0) return [];
  const hosts = new Map(unreachable.map(({ agentId, hostname }) => [agentId, hostname]));
  return [
    statusLine(null, 'If a host is switched off, mark its agent as gone. This cannot be undone.'),
    statusLine(null, 'This confirms that etcd is not running there and will not resume.'),
    statusLine(null, highlight('If the host is still running, two clusters may accept writes.', 'warning')),
    ...[...hosts].map(([agentId, hostname]) =>
      statusLine(
        hostname,
        isDcos ? `dcos node decommission ${quote(agentId)}` : curlOf(mesos.master, agentId),
      ),
    ),
  ];
}

function curlOf(master: string | null, agentId: string): string {
  const call = JSON.stringify({ type: 'MARK_AGENT_GONE', mark_agent_gone: { agent_id: { value: agentId } } });
  const url = `${master ?? 'http://MASTER:5050'}/api/v1`;
  return `curl -fsSL ${quote(url)} -H content-type:application/json -d ${quote(call)}`;
}
