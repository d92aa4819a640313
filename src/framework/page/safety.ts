import { archiveSummary, lastTestOf, PROOF_MS_MAX, surveyOf } from '../../assessment/archive-status.ts';
import { assess, problemsAt } from '../../assessment/assess.ts';
import { copySummary } from '../../assessment/copy-status.ts';
import { type NextStep, plainText, type Tone } from '../../assessment/phrase.ts';
import { toneOf } from '../../assessment/problem-lines.ts';
import { TEST_NOW } from '../../assessment/problems/archive.ts';
import { formatAge } from '../../base/duration.ts';
import { countOf } from '../../base/quantities.ts';
import type { PublishedCopy } from '../../protocol/api/archive-view.ts';
import { describePlace, previousOf } from '../../protocol/api/drill-report.ts';
import { quorumOf } from '../../reconcile/quorum.ts';
import type { PageData } from './page-data.ts';

/* Answers whether the data is safe. Nothing is `good` unless the scheduler has seen it (invariants E1 to E5). */

export type Standing = Tone | 'unknown';

export interface Answer {
  readonly question: string;
  readonly standing: Standing;
  readonly value: string;
  readonly detail: string;
  /** How to get the missing proof. */
  readonly next?: NextStep;
}

const WORST_FIRST: readonly Standing[] = ['bad', 'warning', 'unknown', 'good'];

export function worstOf(standings: readonly (Standing | undefined)[]): Standing {
  return WORST_FIRST.find((standing) => standings.includes(standing)) ?? 'unknown';
}

export function answersOf(data: PageData): readonly Answer[] {
  const copy = data.view.archive?.copy;
  return [
    { question: 'Can still fail', ...toleranceOf(data) },
    { question: 'Archive', ...lagOf(data) },
    ...(copy === undefined ? [] : [{ question: 'Second place', ...copyOf(data, copy) }]),
    { question: 'Last test restore', ...restoreOf(data) },
    { question: 'Last drill', ...drillOf(data) },
  ];
}

type Finding = Omit<Answer, 'question'>;
const unknown = (detail: string, value = 'Unknown'): Finding => ({ standing: 'unknown', value, detail });

function toleranceOf({ view }: PageData): Finding {
  const { health, blindness } = assess(view);
  const { state, voters, healthyVoters } = health;
  if (view.uninstall?.confirmed === true)
    return {
      standing: 'bad',
      value: 'Uninstalling',
      detail: 'The members and their data are being removed.',
    };
  if (blindness !== null) return unknown('The scheduler is stuck, so what it knows is out of date.');
  if (view.recovery.outlook !== null)
    return {
      standing: 'bad',
      value: 'None',
      detail: `This scheduler sees no quorum. One needs ${quorumOf(voters)} of ${countOf(voters, 'voter')}.`,
    };
  if (state === 'forming') return unknown('The cluster has not formed yet.');
  const spare = healthyVoters - quorumOf(voters);
  const detail = `${healthyVoters} of ${countOf(voters, 'voter')} healthy. A quorum needs ${quorumOf(voters)}.`;
  if (state === 'unknown')
    return { standing: 'bad', value: 'Unknown', detail: 'No member responds to this scheduler.' };
  if (state === 'quorum-lost' || spare < 0) return { standing: 'bad', value: 'None', detail };
  const standing = spare > 0 && state === 'healthy' ? 'good' : 'warning';
  return { standing, value: spare === 0 ? 'None' : countOf(spare, 'member'), detail };
}

const sentenceOf = (text: string): string => `${text.charAt(0).toUpperCase()}${text.slice(1)}.`;
const NO_ARCHIVE = 'There are no backups.';

function lagOf(data: PageData): Finding {
  const { archive } = data.view;
  if (archive === null) return { standing: 'warning', value: 'Not configured', detail: NO_ARCHIVE };
  // Unless archiving goes on, its problem is a warning, and is explained with the others.
  const summary = archiveSummary(
    archive.state === 'following' ? archive : { ...archive, problem: null },
  ).slice(1);
  const text = plainText(summary);
  // The lag is measured against the members' revision, so it says nothing while they are out of sight.
  const isMeasured = archive.state === 'following' && assess(data.view).health.leader !== null;
  const survey = surveyOf(archive);
  const standing = worstOf([
    survey.standing,
    ...summary.map((part) => (typeof part === 'string' ? undefined : part.tone)),
    ...problemsAt(data.view, 'warnings', 'archive')
      .filter(({ code }) => !code.startsWith('archive-copy-'))
      .map(toneOf),
    isMeasured && archive.lastFull !== null ? 'good' : 'unknown',
  ]);
  const behind = `${isMeasured ? '' : 'At least '}${formatAge(archive.lagMs)} behind`;
  const level = isMeasured ? 'Up to date' : 'Lag unknown';
  const detail = [
    sentenceOf(text),
    ...(archive.state === 'following' && archive.lastFull === null ? ['There is no full backup yet.'] : []),
    ...(survey.standing === 'good' ? [] : [sentenceOf(survey.text)]),
  ].join(' ');
  if (survey.standing === 'bad') return { standing, value: 'Incomplete', detail, next: TEST_NOW };
  const hasProblem =
    survey.standing === 'warning' || (archive.state === 'following' && archive.problem !== null);
  return {
    standing,
    value: archive.lagMs === 0 ? level : behind,
    detail,
    ...(hasProblem && { next: TEST_NOW }),
  };
}

function copyOf({ view }: PageData, copy: PublishedCopy): Finding {
  // Its problem is a warning, and is explained with the others.
  const summary = copySummary({ ...copy, problem: null }).slice(1);
  const test = lastTestOf(copy, view.atMs);
  const isMeasured = copy.state === 'following' && assess(view).health.leader !== null;
  const tones = summary.map((part) => (typeof part === 'string' ? undefined : part.tone));
  const last = copy.lastVerification;
  const result = last?.problems.length === 0 ? 'passed' : 'failed';
  const tested =
    last === null ? 'No test restore yet' : `Test restore ${result} ${agoOf(view.atMs - last.atMs)}`;
  const level = isMeasured && copy.copiedRevision !== '0' ? 'Up to date' : 'Lag unknown';
  const lag = copy.lagMs === 0 ? level : `${formatAge(copy.lagMs)} behind`;
  return {
    standing: worstOf([
      ...tones,
      ...[test, surveyOf(copy)].map(({ standing }) => (standing === 'bad' ? 'warning' : standing)),
      isMeasured ? 'good' : 'unknown',
    ]),
    value: copy.lastSurvey?.reachesPresent === false ? 'Incomplete' : lag,
    detail: `${sentenceOf(plainText(copySummary({ ...copy, problem: null, lagMs: 0 }).slice(1)))} ${tested}.`,
  };
}

function restoreOf({ view: { archive, atMs } }: PageData): Finding {
  if (archive === null) return unknown(NO_ARCHIVE, 'Never');
  const { standing, text } = lastTestOf(archive, atMs);
  const last = archive.lastVerification;
  const value =
    last === null
      ? 'Not proven'
      : `${last.problems.length === 0 ? 'Passed' : 'Failed'} ${agoOf(atMs - last.atMs)}`;
  const isNeeded = standing !== 'good' && archive.id !== null;
  return { standing, value, detail: sentenceOf(text), ...(isNeeded && { next: TEST_NOW }) };
}

function drillOf({ view, drills }: PageData): Finding {
  if (drills === null) return unknown('The history of drills has not been read.');
  // A failed drill counts until the same drill passes in the same place.
  const drill =
    drills.findLast((one) => one.outcome === 'failed' && previousOf(one, drills) === one) ??
    drills.findLast(
      ({ outcome, place, hasOwnData }) => outcome === 'passed' && (place === 'live' || hasOwnData),
    );
  const next = {
    advice: 'To rehearse every failure on a copy, which leaves this cluster alone:',
    command: 'drill run all',
  };
  if (drill === undefined)
    return { ...unknown('No drill has passed on this cluster, or on a copy of its archive.', 'Never'), next };
  const { id, name, place, outcome, startedAtMs } = drill;
  const hasPassed = outcome === 'passed';
  const show = { advice: 'To see what went wrong:', command: `drill show ${id}` };
  return proofOf(
    hasPassed,
    view.atMs - startedAtMs,
    `${name}, ${describePlace(place)}.`,
    hasPassed ? next : show,
  );
}

function proofOf(hasPassed: boolean, ageMs: number, detail: string, next: NextStep): Finding {
  const value = `${hasPassed ? 'Passed' : 'Failed'} ${agoOf(ageMs)}`;
  if (!hasPassed) return { standing: 'bad', value, detail, next };
  if (ageMs < PROOF_MS_MAX) return { standing: 'good', value, detail };
  return { standing: 'unknown', value, detail: `${detail} That is too long ago to prove anything.`, next };
}

/** A rough age, so that the page does not change every time that it refreshes. */
export function agoOf(ageMs: number): string {
  const unitMs = ageMs < 10 * 3_600_000 ? 60_000 : 3_600_000;
  return ageMs < unitMs ? 'just now' : `${formatAge(ageMs - (ageMs % unitMs))} ago`;
}
