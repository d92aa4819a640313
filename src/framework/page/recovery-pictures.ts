import { html } from 'hono/html';
import {
  describeKind,
  describeOutcome,
  describeRequester,
  describeStep,
  totalMsOf,
  verdictOfReport,
} from '../../assessment/recovery-status.ts';
import { formatAge } from '../../base/duration.ts';
import { countOf } from '../../base/quantities.ts';
import { type DrillReport, describePlace } from '../../protocol/api/drill-report.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import type { RecoveryReport } from '../../protocol/record/recovery.ts';
import type { PageData } from './page-data.ts';
import { bar, chartRow, type Html, legend, mark, momentOf, note, panel, percent } from './page-parts.ts';
import { agoOf } from './safety.ts';

const durationOf = (ms: number): string => (ms < 60_000 ? `${(ms / 1000).toFixed(2)} s` : formatAge(ms));

export function recoveriesPanel({ recoveries }: PageData): Html {
  const reports = recoveries.toReversed().map((report, at) => reportHtml(report, at === 0));
  return panel('Recoveries', reports.length === 0 ? note('None is on record.') : html`${reports}`, 'half');
}

/** The steps of the recovery in progress, from the plan that `etcd-mesos plan show recovery` prints. */
export function runningSteps({ plans }: PublishedView): Html {
  const phase = plans.find(({ name }) => name === 'recovery')?.phases.find(({ name }) => name === 'cluster');
  const steps = phase?.steps.map(({ name, status }) => {
    const [kind, word] =
      status === 'COMPLETE'
        ? ['ink', 'done']
        : status === 'PENDING'
          ? ['void', 'to come']
          : ['warning', 'now'];
    return html`<li><svg aria-hidden="true">${bar(kind, 0, 1)}</svg><span><b>${word}:</b> ${describeStep(name)}</span></li>`;
  });
  return steps === undefined || steps.length < 2 ? html`` : html`<ol class="steps">${steps}</ol>`;
}

function reportHtml(report: RecoveryReport, isOpen: boolean): Html {
  const { id, kind, by, decidedAtMs, result, times } = report;
  const verdict = verdictOfReport(report);
  const totalMs = totalMsOf(report);
  let doneMs = 0;
  const rows = times.map(({ step, tookMs }) => {
    doneMs += tookMs;
    const shapes = [bar('track', 0, 1), bar('ink', (doneMs - tookMs) / totalMs, doneMs / totalMs)];
    return chartRow(describeStep(step), shapes, durationOf(tookMs));
  });
  return html`<details id="recovery-${id}" class="recovery" ${isOpen && html`open`}><summary>${mark(verdict.tone)} <b>${verdict.text}</b> <span class="dim">· ${momentOf(decidedAtMs)} · ${durationOf(totalMs)}</span></summary>
<p class="sentence">${describeKind(kind)}${result && ` into epoch ${result.epoch}`} (${describeRequester(by)}): ${describeOutcome(report)}.</p><ul class="chart stages">${rows}</ul></details>`;
}

const RUNS_MAX = 16;

export function drillsPanel({ view, drills }: PageData): Html {
  const series = [...Map.groupBy(drills ?? [], ({ name, place }) => `${name} ${place}`)].toSorted(
    ([left], [right]) => left.localeCompare(right, 'en'),
  );
  const shown = series.map(([, runs]) => runs.slice(-RUNS_MAX));
  const highestMs = Math.max(1_000, ...shown.flat().map(({ longestPauseMs }) => longestPauseMs ?? 0));
  const rows = shown.flatMap((runs) => trendRow(runs, highestMs, view.atMs));
  const key = legend(
    [bar('ink', 0.3, 0.7), 'longest pause in each run, oldest first, on one logarithmic scale'],
    [cross(0.5), 'failed'],
    [bar('void', 0.3, 0.7), 'not measured'],
  );
  const none = note(drills === null ? 'Unknown. The history has not been read.' : 'None is on record.');
  return panel('Drills', rows.length === 0 ? none : html`<ul class="chart trend">${rows}</ul>${key}`, 'half');
}

const OUTCOME_MARKS = { passed: 'good', failed: 'bad', aborted: 'unknown' } as const;

/** Pauses range from a tenth of a second to minutes, and the short ones must differ visibly too. */
const magnitudeOf = (pauseMs: number): number => Math.log1p(pauseMs / 100);

function trendRow(runs: readonly DrillReport[], highestMs: number, atMs: number): readonly Html[] {
  const last = runs.at(-1);
  if (last === undefined) return [];
  const shapes = runs.map(({ outcome, longestPauseMs: pauseMs }, at) => {
    const from = (RUNS_MAX - runs.length + at) / RUNS_MAX;
    if (outcome === 'failed') return cross(from + 0.35 / RUNS_MAX);
    const height = pauseMs === null ? 1 : Math.max(0.06, magnitudeOf(pauseMs) / magnitudeOf(highestMs));
    return html`<rect class="${pauseMs === null ? 'void' : 'ink'}" x="${percent(from)}" width="${percent(0.7 / RUNS_MAX)}" y="${percent(1 - height)}" height="${percent(height)}" rx="1"/>`;
  });
  const { name, place, outcome, startedAtMs, longestPauseMs } = last;
  const failures = runs.filter((run) => run.outcome === 'failed').length;
  const label = html`${mark(OUTCOME_MARKS[outcome])} ${name}<br><span class="dim">${outcome} ${describePlace(place)} ${agoOf(atMs - startedAtMs)}</span>`;
  const value = html`${longestPauseMs === null ? 'no figure' : durationOf(longestPauseMs)}<br><span class="dim">${failures > 0 && `${failures} failed of `}${countOf(runs.length, 'run')}</span>`;
  return [chartRow(label, [html`<line class="rail" x2="100%" y1="100%" y2="100%"/>`, ...shapes], value)];
}

const cross = (share: number): Html =>
  html`<svg x="${percent(share)}" y="50%"><path class="cross bad" d="M-3.5-3.5l7 7m0-7l-7 7"/></svg>`;
