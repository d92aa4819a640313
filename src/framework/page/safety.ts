import { archiveSummary, lastTestOf, surveyOf } from '../../assessment/archive-status.ts';
import { type Assessment, assess } from '../../assessment/assess.ts';
import { copySummary } from '../../assessment/copy-status.ts';
import { plainText, type Standing } from '../../assessment/phrase.ts';
import { type Safety, safetyOf } from '../../assessment/safety.ts';
import { formatAge } from '../../base/duration.ts';
import { countOf } from '../../base/quantities.ts';
import type { PublishedCopy } from '../../protocol/api/archive-view.ts';
import { describePlace } from '../../protocol/api/drill-report.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { isBeingRemoved } from '../../protocol/api/view.ts';
import { quorumOf } from '../../reconcile/quorum.ts';

/* Puts the assessment's answer to whether the data is safe into words, with a card for each of its grounds. */

export const VERDICT_TEXTS: Readonly<Record<Safety['verdict'], string>> = {
  yes: 'Yes. It survives a failure, it is archived, and a restore and a drill have passed.',
  'not-proven': 'Not proven. Something below is unknown or was never tested.',
  'not-fully': 'Not fully. Something needs attention.',
  no: 'No. The data or the service is at risk.',
};

export interface Answer {
  readonly question: string;
  readonly standing: Standing;
  readonly value: string;
  readonly detail: string;
}

export function answersOf(view: PublishedView): readonly Answer[] {
  const [copy, found] = [view.archive?.copy, assess(view)];
  return [
    { question: 'Can still fail', ...toleranceOf(view, found) },
    { question: 'Archive', ...lagOf(view, found) },
    ...(copy === undefined ? [] : [{ question: 'Second location', ...copyOf(view, found, copy) }]),
    { question: 'Last test restore', ...restoreOf(view) },
    { question: 'Last drill', ...drillOf(view, found) },
  ];
}

type Card = Omit<Answer, 'question'>;
const unknown = (detail: string, value = 'Unknown'): Card => ({ standing: 'unknown', value, detail });
const standingBy = ({ problems }: Assessment, codes: RegExp): Standing =>
  safetyOf(problems.filter(({ code }) => codes.test(code))).standing;

function toleranceOf(view: PublishedView, found: Assessment): Card {
  const { state, voters, healthyVoters } = found.health;
  const standing = standingBy(
    found,
    /^(uninstalling|no-quorum|quorum-unconfirmed|voters-missing|single-member)$/,
  );
  if (isBeingRemoved(view))
    return { standing, value: 'Uninstalling', detail: 'The members and their data are being removed.' };
  if (found.blindness !== null) return unknown('The scheduler is stuck, so what it knows is out of date.');
  if (view.recovery.outlook !== null)
    return {
      standing,
      value: 'None',
      detail: `This scheduler sees no quorum. One needs ${quorumOf(voters)} of ${countOf(voters, 'voter')}.`,
    };
  if (state === 'forming') return unknown('The cluster has not formed yet.');
  if (state === 'unknown')
    return { standing, value: 'Unknown', detail: 'No member responds to this scheduler.' };
  const spare = state === 'quorum-lost' ? 0 : healthyVoters - quorumOf(voters);
  const detail = `${healthyVoters} of ${countOf(voters, 'voter')} healthy. A quorum needs ${quorumOf(voters)}.`;
  return { standing, value: spare > 0 ? countOf(spare, 'member') : 'None', detail };
}

const sentenceOf = (text: string): string => `${text.charAt(0).toUpperCase()}${text.slice(1)}.`;
const NO_ARCHIVE = 'There are no backups.';

function lagOf({ archive }: PublishedView, found: Assessment): Card {
  const standing = standingBy(found, /^no-archive$|^archive-(?!copy-)/);
  if (archive === null) return { standing, value: 'Not configured', detail: NO_ARCHIVE };
  const isMeasured = archive.state === 'following' && found.health.leader !== null;
  const survey = surveyOf(archive);
  const behind = `${isMeasured ? '' : 'At least '}${formatAge(archive.lagMs)} behind`;
  const level = isMeasured ? 'Up to date' : 'Lag unknown';
  const detail = [
    // Its problem is explained with the others.
    sentenceOf(plainText(archiveSummary({ ...archive, problem: null }).slice(1))),
    ...(archive.state === 'following' && archive.lastFull === null ? ['There is no full backup yet.'] : []),
    ...(survey.standing === 'good' ? [] : [sentenceOf(survey.text)]),
  ].join(' ');
  if (survey.standing === 'bad') return { standing, value: 'Incomplete', detail };
  return { standing, value: archive.lagMs === 0 ? level : behind, detail };
}

function copyOf(view: PublishedView, found: Assessment, copy: PublishedCopy): Card {
  const isMeasured = copy.state === 'following' && found.health.leader !== null;
  const last = copy.lastVerification;
  const result = last?.problems.length === 0 ? 'passed' : 'failed';
  const tested =
    last === null ? 'No test restore yet' : `Test restore ${result} ${agoOf(view.atMs - last.atMs)}`;
  const level = isMeasured && copy.copiedRevision !== '0' ? 'Up to date' : 'Lag unknown';
  const lag = copy.lagMs === 0 ? level : `${formatAge(copy.lagMs)} behind`;
  return {
    standing: standingBy(found, /^archive-copy-/),
    value: copy.lastSurvey?.reachesPresent === false ? 'Incomplete' : lag,
    detail: `${sentenceOf(plainText(copySummary({ ...copy, problem: null, lagMs: 0 }).slice(1)))} ${tested}.`,
  };
}

function restoreOf({ archive, atMs }: PublishedView): Card {
  if (archive === null) return unknown(NO_ARCHIVE, 'Never');
  const { standing, text } = lastTestOf(archive, atMs);
  const last = archive.lastVerification;
  const value =
    last === null
      ? 'Not proven'
      : `${last.problems.length === 0 ? 'Passed' : 'Failed'} ${agoOf(atMs - last.atMs)}`;
  return { standing, value, detail: sentenceOf(text) };
}

function drillOf({ drills, atMs }: PublishedView, found: Assessment): Card {
  const drill = drills?.latest?.findLast(({ outcome }) => outcome === 'failed') ?? drills?.lastProof;
  if (drill === undefined) return unknown('The history of drills has not been read.');
  if (drill === null)
    return unknown('No drill has passed on this cluster, or on a drill cluster from its archive.', 'Never');
  const { name, place, outcome, startedAtMs } = drill;
  const standing = standingBy(found, /^drill-/);
  return {
    standing,
    value: `${outcome === 'passed' ? 'Passed' : 'Failed'} ${agoOf(atMs - startedAtMs)}`,
    detail: `${name}, ${describePlace(place)}.${standing === 'unknown' ? ' That is too long ago to prove anything.' : ''}`,
  };
}

/** A rough age, so that the page does not change every time that it refreshes. */
export function agoOf(ageMs: number): string {
  const unitMs = ageMs < 10 * 3_600_000 ? 60_000 : 3_600_000;
  return ageMs < unitMs ? 'just now' : `${formatAge(ageMs - (ageMs % unitMs))} ago`;
}
