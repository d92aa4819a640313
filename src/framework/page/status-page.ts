import { html } from 'hono/html';
import { archiveDetails, archiveSummary } from '../../assessment/archive-status.ts';
import { assess } from '../../assessment/assess.ts';
import {
  AFTER_UNINSTALL,
  defectLines,
  healthPhrase,
  MEMBER_HEADINGS,
  memberRow,
  NO_ENDPOINTS,
  progressLines,
  safetyLine,
  summaryLines,
} from '../../assessment/cluster-status.ts';
import {
  fateLines,
  nextStepOf,
  outageHeadline,
  riskLines,
  unreadLines,
} from '../../assessment/outage-status.ts';
import { type Phrase, plainText, statusLine } from '../../assessment/phrase.ts';
import { printable, printableAll } from '../../base/printable-text.ts';
import type { PublishedMember, PublishedView } from '../../protocol/api/view.ts';
import { isBeingRemoved } from '../../protocol/api/view.ts';
import type { RecoveryOutlook } from '../../protocol/recovery/outlook.ts';
import { membersPanel, spacePanel } from './member-pictures.ts';
import type { PageData } from './page-data.ts';
import { framePage } from './page-frame.ts';
import {
  type Html,
  linesHtml,
  mark,
  momentOf,
  nextHtml,
  note,
  panel,
  phraseHtml,
  textHtml,
} from './page-parts.ts';
import { drillsPanel, recoveriesPanel, runningSteps } from './recovery-pictures.ts';
import { answersOf, VERDICT_TEXTS } from './safety.ts';
import { tasksHtml, tasksLink, tasksOf } from './tasks.ts';
import { timelineHtml } from './timeline-list.ts';
import { windowPanel } from './window-picture.ts';

/** These routes need no token. The links are relative, because a proxy may serve the API below a path prefix. */
const API_LINKS = [
  'v1/view',
  'v1/timeline',
  'v1/health',
  'v1/endpoints',
  'v1/pod/status',
  'v1/plans',
  'v1/recoveries',
  'v1/debug/offers',
  'v1/metrics/prometheus',
];

/** Answers three questions: is the data safe, what has to be done, and what has happened. */
export function statusPage(given: PageData): Html {
  const data = printableAll(given);
  const { view } = data;
  const headline = headlineOf(view);
  const links = API_LINKS.map((path) => html`<a href="${path}">/${path}</a>`);
  return framePage(
    plainText(headline),
    html`<header><h1>${phraseHtml(headline)}</h1><p class="dim">As seen at <time id="as-of">${momentOf(view.atMs)} UTC</time></p></header>
${view.uninstall?.done === true ? uninstalledHtml(view.uninstall.skipped) : clusterHtml(data)}
<footer><nav aria-label="API">${links}</nav>${note(`etcd-mesos ${view.build} · All times are UTC · This page changes nothing`)}</footer>`,
  );
}

function headlineOf(view: PublishedView): Phrase {
  const { framework, recovery } = view;
  if (recovery.outlook === null || isBeingRemoved(view)) return [`${framework.name} `, ...healthPhrase(view)];
  return [`${framework.name}: this scheduler ${outageHeadline(view, recovery.outlook)}`];
}

export function unavailablePage(reason: string): Html {
  const title = 'The status is not available';
  return framePage(
    title,
    html`<header><h1>${title}</h1></header><p>Reason: ${printable(reason)}.</p>${note('This page refreshes itself.')}`,
  );
}

function uninstalledHtml(skipped: readonly string[]): Html {
  const entries = skipped.map((entry) => html`<li>${entry}</li>`);
  return html`<p>${AFTER_UNINSTALL}</p>${entries.length > 0 && html`<h2>Not released</h2><ul>${entries}</ul>`}`;
}

function clusterHtml(data: PageData): Html {
  const { view } = data;
  const answers = answersOf(view);
  const tasks = tasksOf(view);
  const { standing: overall, verdict } = assess(view).safety;
  const cards = answers.map(
    ({ question, standing, value, detail }) =>
      html`<section class="panel answer"><h3>${question}</h3><p class="value">${mark(standing)}${value}</p>${note(detail)}</section>`,
  );
  const { outlook } = view.recovery;
  const work = outlook === null && progressLines(view).length > 0 && panel('In progress', progressHtml(view));
  return html`<div id="outage">${outlook && outageHtml(view, outlook)}</div>
<section id="safety"><h2>Is the data safe?</h2>
<p class="verdict">${mark(overall)}<span>${VERDICT_TEXTS[verdict]} ${tasksLink(tasks)}</span></p>
<div class="grid">${cards}</div></section>
<section id="to-do"><h2>What do I have to do?</h2><div class="panel">${tasksHtml(view, tasks)}</div></section>
<section id="present"><h2>What is there now?</h2>
<div class="grid">${work}${membersPanel(view.members)}${spacePanel(view.members)}${windowPanel(data)}</div></section>
<section id="history"><h2>What happened?</h2><div class="grid">${recoveriesPanel(data)}${drillsPanel(data)}${timelineHtml(data)}</div></section>
<section id="details"><h2>Details</h2><div class="grid">${detailPanels(view)}</div></section>`;
}

const progressHtml = (view: PublishedView): Html =>
  html`${runningSteps(view)}${linesHtml(progressLines(view))}`;

const OUTAGE_TITLES: Readonly<Record<RecoveryOutlook['state'], string>> = {
  waiting: 'The scheduler is waiting',
  asking: 'The recovery needs your approval',
  recovering: 'A recovery is running',
  stuck: 'The scheduler cannot recover the cluster',
};

/** An outage and its next command come before everything else. */
function outageHtml(view: PublishedView, outlook: RecoveryOutlook): Html {
  const isRunning = outlook.state === 'recovering';
  const facts = isRunning
    ? progressHtml(view)
    : html`<p class="sentence">${textHtml(outlook.message)}</p>${linesHtml([...unreadLines(outlook), ...riskLines(outlook), ...fateLines(outlook)])}`;
  return html`<section class="panel outage"><h2>${mark(isRunning ? 'warning' : 'bad')} ${OUTAGE_TITLES[outlook.state]}</h2>${facts}${nextHtml(view, nextStepOf(view, outlook))}</section>`;
}

function detailPanels(view: PublishedView): readonly Html[] {
  const { archive, atMs, endpoints } = view;
  const backups = [
    statusLine('archive', ...archiveSummary(archive)),
    ...(archive === null ? [] : archiveDetails(archive, atMs)),
  ];
  const clients = statusLine('endpoints', endpoints.client.join(',') || NO_ENDPOINTS);
  const defects = defectLines(view);
  return [
    panel('Members', memberTable(view.members)),
    panel('Cluster', linesHtml([clients, ...summaryLines(view), safetyLine(view)]), 'half'),
    panel('Backups', linesHtml(backups), 'half'),
    ...(defects.length === 0 ? [] : [panel('Known etcd defects', linesHtml(defects))]),
  ];
}

function memberTable(members: readonly PublishedMember[]): Html {
  const headings = MEMBER_HEADINGS.map((heading) => html`<th scope="col">${heading}</th>`);
  const rows = members.map(memberRow).map(({ cells, state }) => {
    // A narrow screen has no room for columns, so each cell carries its own heading.
    const labelled = [...cells, state.text].map(
      (cell, column) => html`<td data-label="${MEMBER_HEADINGS[column]}">${cell}</td>`,
    );
    return html`<tr>${labelled}</tr>`;
  });
  return html`<table><thead><tr>${headings}</tr></thead><tbody>${rows}</tbody></table>`;
}
