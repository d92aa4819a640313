import { html } from 'hono/html';
import { findConfiguration, howToApply, renderMessage } from '../../assessment/advice.ts';
import { timeOf } from '../../assessment/archive-status.ts';
import {
  isHighlight,
  type NextStep,
  type Phrase,
  type Standing,
  type StatusLine,
} from '../../assessment/phrase.ts';
import { type Message, plainPart } from '../../base/message.ts';
import { commandLinesOf, type PageView } from './command-lines.ts';

/** Markup from the `html` template tag, which escapes every string that is inserted into it. */
export type Html = ReturnType<typeof html>;

/** Each mark has its own shape and its own name, so that nothing is told by colour alone. */
const MARKS: Readonly<Record<Standing | 'notice', readonly [name: string, shape: string, sign: string]>> = {
  good: ['OK', 'M8 .5a7.5 7.5 0 1 0 .01 0z', 'M4.7 8.2l2.3 2.3 4.3-4.7'],
  warning: ['Warning', 'M8 1l7.5 13.5H.5z', 'M8 6v3.5M8 12.1v.01'],
  bad: ['Danger', 'M5 .7h6L15.3 5v6L11 15.3H5L.7 11V5z', 'M5.5 5.5l5 5m0-5l-5 5'],
  unknown: ['Unknown', 'M8 1a7 7 0 1 0 .01 0z', 'M6 6.3a2 2 0 1 1 2 2v.9M8 11.7v.01'],
  notice: ['Note', 'M8 5a3 3 0 1 0 .01 0z', ''],
};

export function mark(kind: keyof typeof MARKS): Html {
  const [name, shape, sign] = MARKS[kind];
  return html`<svg class="mark ${kind}" viewBox="0 0 16 16" role="img" aria-label="${name}"><path d="${shape}"/><path d="${sign}"/></svg>`;
}

/** Part of an option, a URL, a dotted host name, an IP address or a port. */
const UNBREAKABLE = /--\w|:\/\/|\w\.[\w-]+\.\w|[\w\]]:\d{2}/;

/** A line may break between addresses or options, but within one only if it is longer than the line. */
export function textHtml(text: Message): Html {
  const words = String(text)
    .split(/(\s)|(?<=,)/)
    .filter(Boolean);
  return html`${words.map((word) => (UNBREAKABLE.test(word) ? html`<span class="whole">${word}</span>` : word))}`;
}

export function phraseHtml(phrase: Phrase): readonly Html[] {
  return phrase.map((part) =>
    isHighlight(part) ? html`<span class="${part.tone}">${textHtml(part.text)}</span>` : textHtml(part),
  );
}

export function linesHtml(lines: readonly StatusLine[]): Html {
  const entries = [...Map.groupBy(lines, ({ label }) => label ?? 'cluster')].map(([label, group]) => [
    html`<dt>${label}</dt>`,
    ...group.map(({ phrase }) => html`<dd>${phraseHtml(phrase)}</dd>`),
  ]);
  return lines.length === 0 ? html`` : html`<dl>${entries}</dl>`;
}

/** The ID lets a refresh recognize the panel when another one appears before it. */
export function panel(title: string, content: Html, width: 'half' | 'wide' = 'wide'): Html {
  return html`<section id="${title.toLowerCase().replaceAll(' ', '-')}" class="panel ${width}"><h3>${title}</h3>${content}</section>`;
}

export const note = (text: Message): Html => html`<p class="dim">${textHtml(text)}</p>`;

/**
 * Has the command in both forms, because only the browser knows whether it came through the DC/OS Admin Router.
 * `data-for` makes a refresh drop the selection when another command takes this place.
 */
export function nextHtml(view: PageView, next: NextStep): Html {
  const configuration = findConfiguration(view.scheduler, view.framework.name);
  const rendered = renderMessage(next.advice, { configuration, commandLine: plainPart });
  const applying = howToApply([next.advice], configuration);
  const { advice, plain, dcos } = commandLinesOf(view, { ...next, advice: rendered });
  // A line must not break within an option.
  const wordsOf = (line: string) =>
    line.split(' ').map((word, at) => html`${at > 0 && ' '}<span>${word}</span>`);
  return html`${note(advice)}<div class="command" data-for="${next.command}"><code class="plain">${wordsOf(plain)}</code><code class="dcos">${wordsOf(dcos)}</code><button type="button" aria-live="polite">Copy</button></div>${applying.map(note)}`;
}

export const dayOf = (ms: number): string => timeOf(ms).slice(0, 10);
export const clockOf = (ms: number): string => timeOf(ms).slice(11, 19);
export const momentOf = (ms: number): string => `${dayOf(ms)} ${clockOf(ms)}`;

/** An SVG coordinate. The pictures use percentages, so that they fit any width without scaling their marks. */
export function percent(share: number): string {
  return `${(100 * Math.min(1, Math.max(0, share || 0))).toFixed(2)}%`;
}

/** A bar from one share of the width to another. A short one stays visible. */
export function bar(kind: string, from: number, to: number): Html {
  const width = Math.max(to - from, 0.006);
  return html`<rect class="${kind}" x="${percent(Math.min(from, 1 - width))}" width="${percent(width)}" y="25%" height="50%" rx="2"/>`;
}

/** A row of a chart. The text carries the facts, so screen readers skip the picture. */
export function chartRow(label: string | Html, shapes: readonly Html[], value: string | Html): Html {
  return html`<li><span>${label}</span><svg aria-hidden="true">${shapes}</svg><span>${value}</span></li>`;
}

export function legend(...entries: readonly (readonly [shape: Html, name: string])[]): Html {
  const items = entries.map(
    ([shape, name]) => html`<span><svg aria-hidden="true">${shape}</svg>${name}</span>`,
  );
  return html`<p class="legend">${items}</p>`;
}

export const tick = (share: number): Html =>
  html`<line class="tick" x1="${percent(share)}" x2="${percent(share)}" y1="5%" y2="95%"/>`;
