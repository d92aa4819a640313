import { html } from 'hono/html';
import { countOf } from '../../base/quantities.ts';
import type { TimelineEntry } from '../../protocol/api/timeline.ts';
import type { PageData } from './page-data.ts';
import { clockOf, dayOf, type Html, mark, momentOf, note, textHtml } from './page-parts.ts';
import { agoOf } from './safety.ts';

/** Older events are folded away, so that the details stay within reach. */
const EVENTS_SHOWN = 12;

/** An event, and the routine steps that the scheduler took after it. */
interface Chapter {
  readonly first: TimelineEntry;
  readonly steps: TimelineEntry[];
}

export function timelineHtml({ timeline: { entries, problem }, view }: PageData): Html {
  const chapters: Chapter[] = [];
  for (const entry of entries) {
    const open = chapters.at(-1);
    if (entry.level === undefined && open !== undefined) open.steps.push(entry);
    else chapters.push({ first: entry, steps: [] });
  }
  chapters.reverse();
  const earlier = chapters.slice(EVENTS_SHOWN);
  const worrying = earlier.filter(({ first }) => first.level === 'bad' || first.level === 'warning').length;
  return html`<div id="timeline" class="panel wide">${problem !== null && html`<p>${mark('warning')} This list may be incomplete: ${problem}.</p>`}
${chapters.length === 0 && note('Nothing is on record.')}${daysHtml('recent', chapters.slice(0, EVENTS_SHOWN), view.atMs)}
${earlier.length > 0 && html`<details id="earlier"><summary>${countOf(earlier.length, 'earlier event')}${worrying > 0 && `, ${worrying} with a warning or worse`}</summary>${daysHtml('earlier', earlier, view.atMs)}</details>`}</div>`;
}

function daysHtml(list: string, chapters: readonly Chapter[], atMs: number): readonly Html[] {
  return [...Map.groupBy(chapters, ({ first }) => dayOf(first.atMs))].map(
    ([day, group]) =>
      html`<div id="${list}-${day}" class="day"><h3>${day}${day === dayOf(atMs) && html` <span class="dim">· today</span>`}</h3><ol class="events">${group.map((chapter) => chapterHtml(chapter, atMs))}</ol></div>`,
  );
}

function chapterHtml({ first, steps }: Chapter, atMs: number): Html {
  const stepOf = (step: TimelineEntry): Html => {
    const time = dayOf(step.atMs) === dayOf(first.atMs) ? clockOf(step.atMs) : momentOf(step.atMs);
    return html`<li><time>${time}</time> ${entryHtml(step)}</li>`;
  };
  const then =
    steps.length > 0 &&
    html`<details id="steps-${first.id}"><summary>then ${countOf(steps.length, 'step')}</summary><ol>${steps.map(stepOf)}</ol></details>`;
  return html`<li id="event-${first.id}"><time>${clockOf(first.atMs)}</time>${mark(first.level ?? 'notice')}<div>${entryHtml(first)}${then}</div><span class="dim">${agoOf(atMs - first.atMs)}</span></li>`;
}

function entryHtml({ slot, text, reason, count, firstAtMs }: TimelineEntry): Html {
  const repeats = count > 1 && html` <span class="tag">${count} times since ${momentOf(firstAtMs)}</span>`;
  return html`<b>${slot !== null && `${slot}: `}${textHtml(text)}</b>${repeats} <span class="dim">— ${textHtml(reason)}</span>`;
}
