import { html } from 'hono/html';
import { printable, printableAll } from '../../base/printable-text.ts';
import type { PublishedMember, PublishedView } from '../../protocol/api/view.ts';
import { archiveDetails, archiveSummary } from '../../protocol/status/archive-status.ts';
import {
  AFTER_UNINSTALL,
  defectLines,
  healthPhrase,
  MEMBER_HEADINGS,
  memberRow,
  NO_ENDPOINTS,
  type StatusSection,
  summaryLines,
  warningLines,
  workSections,
} from '../../protocol/status/cluster-status.ts';
import { type Phrase, statusLine } from '../../protocol/status/phrase.ts';
import { framePage, type Html } from './page-frame.ts';

/** These routes need no token. The links are relative, because a proxy may serve the API below a path prefix. */
const API_LINKS = [
  'v1/view',
  'v1/health',
  'v1/endpoints',
  'v1/pod/status',
  'v1/plans',
  'v1/recoveries',
  'v1/debug/offers',
  'v1/metrics/prometheus',
];

/** The content of `etcd-mesos status --warnings` as a web page. */
export function statusPage(published: PublishedView): Html {
  const view = printableAll(published);
  const headline = [`${view.framework.name} `, ...healthPhrase(view)];
  const links = API_LINKS.map((path) => html`<a href="${path}">/${path}</a>`);
  return framePage(
    headline.map((part) => (typeof part === 'string' ? part : part.text)).join(''),
    html`<h1>${phraseHtml(headline)}</h1>
${view.uninstall?.done === true ? uninstalledParts(view.uninstall.skipped) : clusterParts(view)}
${section('API', html`<nav>${links}</nav>`)}
<footer>As of ${new Date(view.atMs).toUTCString()} · etcd-mesos ${view.build}</footer>`,
  );
}

export function unavailablePage(reason: string): Html {
  const title = 'The status is not available';
  return framePage(
    title,
    html`<h1>${title}</h1><p>Reason: ${printable(reason)}.</p><footer>This page refreshes itself.</footer>`,
  );
}

function clusterParts(view: PublishedView): readonly Html[] {
  const { archive, atMs, endpoints } = view;
  const backups = [
    statusLine('archive', ...archiveSummary(archive)),
    ...(archive === null ? [] : archiveDetails(archive, atMs)),
  ];
  const clientUrls =
    endpoints.client.length === 0 ? NO_ENDPOINTS : html`<code>${endpoints.client.join(',')}</code>`;
  return [
    section('members', memberTable(view.members)),
    ...workSections(view).map(listSection),
    listSection({ title: 'warnings', lines: warningLines(view) }),
    section('endpoints', html`<p>${clientUrls}</p>`),
    listSection({ title: 'backups', lines: backups }),
    listSection({ title: 'details', lines: summaryLines(view) }),
    listSection({ title: 'known etcd defects', lines: defectLines(view) }),
  ];
}

function uninstalledParts(skipped: readonly string[]): readonly Html[] {
  const entries = skipped.map((entry) => html`<li>${entry}</li>`);
  return [
    html`<p>${AFTER_UNINSTALL}</p>`,
    ...(entries.length === 0 ? [] : [section('not released', html`<ul>${entries}</ul>`)]),
  ];
}

function memberTable(members: readonly PublishedMember[]): Html {
  const headings = MEMBER_HEADINGS.map((heading) => html`<th scope="col">${heading}</th>`);
  const rows = members.map(memberRow).map(({ cells, state }) => {
    // A narrow screen has no room for columns, so each cell carries its own heading.
    const labelled = [...cells, state].map(
      (cell, column) => html`<td data-label="${MEMBER_HEADINGS[column]}">${phraseHtml([cell])}</td>`,
    );
    return html`<tr>${labelled}</tr>`;
  });
  return html`<table><thead><tr>${headings}</tr></thead><tbody>${rows}</tbody></table>`;
}

function listSection({ title, lines }: StatusSection): Html {
  if (lines.length === 0) return html``;
  const entries = [...Map.groupBy(lines, ({ label }) => label ?? 'cluster')].map(([label, group]) => [
    html`<dt>${label}</dt>`,
    ...group.map(({ phrase }) => html`<dd>${phraseHtml(phrase)}</dd>`),
  ]);
  return section(title, html`<dl>${entries}</dl>`);
}

function section(title: string, content: Html): Html {
  return html`<section><h2>${title}</h2>${content}</section>`;
}

function phraseHtml(phrase: Phrase): readonly (string | Html)[] {
  return phrase.map((part) =>
    typeof part === 'string' ? part : html`<span class="${part.tone}">${part.text}</span>`,
  );
}
