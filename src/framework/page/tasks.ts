import { html } from 'hono/html';
import { openProblems } from '../../assessment/cluster-status.ts';
import { nextStepOf } from '../../assessment/outage-status.ts';
import {
  type NextStep,
  plainText,
  type Standing,
  type StatusLine,
  statusLine,
} from '../../assessment/phrase.ts';
import { problemLine } from '../../assessment/problem-lines.ts';
import { toneFor } from '../../assessment/problems.ts';
import { VERDICTS } from '../../assessment/safety.ts';
import { countOf } from '../../base/quantities.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { type Html, mark, nextHtml } from './page-parts.ts';

export interface Task extends StatusLine {
  readonly code: string;
  /** `notice` if it passes by itself. */
  readonly standing: Standing | 'notice';
  readonly next: NextStep;
}

const URGENT_FIRST: readonly Task['standing'][] = ['bad', 'warning', 'unknown', 'notice'];
const CODES_NAMED = 3;

/** The problems of `etcd-mesos status`, most urgent first. */
export function tasksOf(view: PublishedView): readonly Task[] {
  const tasks = openProblems(view).map((problem): Task => {
    const standing = VERDICTS.find(({ level }) => level === problem.level)?.standing ?? 'notice';
    return { ...problemLine(problem), code: problem.code, standing, next: problem.next };
  });
  const { outlook } = view.recovery;
  if (outlook !== null) {
    tasks.unshift({
      ...statusLine('no quorum', outlook.message),
      code: 'no-quorum',
      standing: toneFor('no-quorum'),
      next: nextStepOf(view, outlook),
    });
  }
  return tasks.toSorted(
    (left, right) => URGENT_FIRST.indexOf(left.standing) - URGENT_FIRST.indexOf(right.standing),
  );
}

export function tasksLink(tasks: readonly Task[]): Html {
  const open = tasks.filter(({ standing }) => standing !== 'notice');
  if (open.length === 0) return html``;
  const codes = [...new Set(open.map(({ code }) => code))];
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
