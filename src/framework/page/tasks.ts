import { html } from 'hono/html';
import { lookAt } from '../../assessment/assess.ts';
import { problemLines } from '../../assessment/cluster-status.ts';
import { nextStepOf } from '../../assessment/outage-status.ts';
import { plainText, type StatusLine, statusLine } from '../../assessment/phrase.ts';
import { countOf } from '../../base/quantities.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { type Html, mark, nextHtml } from './page-parts.ts';
import { type Answer, type Standing, worstOf } from './safety.ts';

export interface Task extends StatusLine {
  /** `notice` if it passes by itself. */
  readonly standing: Standing | 'notice';
}

const URGENT_FIRST: readonly Task['standing'][] = ['bad', 'warning', 'unknown', 'notice'];
const CODES_NAMED = 3;

/** The problems of `etcd-mesos status` and the missing proofs, most urgent first. */
export function tasksOf(view: PublishedView, answers: readonly Answer[]): readonly Task[] {
  const tasks = problemLines(view).map((line): Task => ({ ...line, standing: line.tone ?? 'notice' }));
  const { outlook } = view.recovery;
  if (outlook !== null) {
    tasks.unshift({
      ...statusLine('no quorum', outlook.message),
      code: 'no-quorum',
      standing: 'bad',
      next: nextStepOf(view, outlook),
    });
  }
  for (const { question, standing, value, detail, next } of answers) {
    const line = statusLine(question.toLowerCase(), `${value.toLowerCase()}. ${detail}`);
    // An answer without a command of its own is usually the consequence of a problem that is already listed.
    const isExplained = next === undefined && worstOf([standing, standingOf(tasks)]) === standingOf(tasks);
    if (!isExplained) tasks.push({ ...line, standing, next: next ?? lookAt(null) });
  }
  return tasks.toSorted(
    (left, right) => URGENT_FIRST.indexOf(left.standing) - URGENT_FIRST.indexOf(right.standing),
  );
}

function standingOf(tasks: readonly Task[]): Standing {
  const standings = tasks.filter(({ bearsOn }) => bearsOn !== 'service').map(({ standing }) => standing);
  return worstOf(['good', ...standings.filter((standing) => standing !== 'notice')]);
}

const VERDICTS: Readonly<Record<Standing, string>> = {
  good: 'Yes. It survives a failure, it is archived, and a restore and a drill have passed.',
  unknown: 'Not proven. Something below is unknown or was never tested.',
  warning: 'Not fully. Something needs attention.',
  bad: 'No. The data or the service is at risk.',
};

/** The verdict follows from the tasks alone, so that the two cannot disagree. */
export function overallOf(tasks: readonly Task[]): { standing: Standing; text: string } {
  const standing = standingOf(tasks);
  return { standing, text: VERDICTS[standing] };
}

export function tasksLink(tasks: readonly Task[]): Html {
  const open = tasks.filter(({ standing }) => standing !== 'notice');
  if (open.length === 0) return html``;
  const codes = [...new Set(open.flatMap(({ code }) => code ?? []))];
  const named = [...codes.slice(0, CODES_NAMED), ...(codes.length > CODES_NAMED ? ['…'] : [])].join(', ');
  return html`<a href="#to-do">${countOf(open.length, 'thing')} to look at</a> <span class="dim">${named}</span>`;
}

/** Problems that have the same next command share it. */
export function tasksHtml(view: PublishedView, tasks: readonly Task[]): Html {
  if (tasks.length === 0) return html`<p>Nothing. The scheduler knows of no problem.</p>`;
  const items = [...Map.groupBy(tasks, ({ next }) => JSON.stringify(next)).values()].map((group) => {
    const lines = group.map(
      ({ standing, label, phrase }) =>
        html`<p class="task">${mark(standing)}<span>${label !== null && html`<b>${label}:</b> `}${plainText(phrase)}</span></p>`,
    );
    return html`<li>${lines}${group[0]?.next && nextHtml(view, group[0].next)}</li>`;
  });
  return html`<ul class="tasks">${items}</ul>`;
}
