import { assert } from '../../base/assert.ts';
import type { Message } from '../../base/message.ts';
import { countOf } from '../../base/quantities.ts';
import type { CutOver, Move, OldSurvey } from '../../protocol/record/move.ts';
import { stageOf } from '../../protocol/record/move-stage.ts';
import type { Recovery } from '../../protocol/record/recovery.ts';
import type { DataFile } from '../../protocol/recovery/jobs.ts';
import type { Draft, Pass } from '../pass.ts';
import type { Objection } from '../quorum.ts';
import type { StepOutcome } from '../recovery-kinds.ts';
import type { MemberFate } from './fates.ts';
import { hazardsOf, hazardsOfAlarm, objectionToHazards } from './move-hazards.ts';
import { writeDrafts } from './new-data.ts';
import { breachOf, currentAnswer } from './old-etcd.ts';
import { hasMajority, remarksOn, SILENT_ON_USERS } from './old-votes.ts';
import { objectionToData, objectionToRehearsal } from './rehearsal.ts';
import type { MovingProxy, OldState } from './requests.ts';
import { cancelled, recovering } from './situation.ts';

/* The steps that a move has before and after those of every recovery. move-in.ts aborts them. */

/** How long the old revision must stand still before the fence (rule M2). */
const QUIET_MS = 500;

const PROXY_OBSTACLES: Readonly<Record<string, string>> = {
  'own-tls': 'has a client that speaks TLS itself',
  'no-new-member': 'cannot reach all new members; see etcd-mesos proxy status on its host',
};

export function obstacleOf({ address, obstacle }: MovingProxy): Objection {
  return obstacle === null ? null : `the proxy on ${address} ${PROXY_OBSTACLES[obstacle] ?? 'is not ready'}`;
}

function partsOf(pass: Pass): { move: Draft<Move>; cutOver: Draft<CutOver>; old: OldState | null } {
  const { move, recovery } = pass.record;
  const stage = move && stageOf(move, recovery);
  assert(move !== undefined && stage?.kind === 'cutting-over', 'a cut-over is stored with its recovery');
  return { move, cutOver: stage.cutOver, old: currentAnswer(pass, move)?.state ?? null };
}

export function holdRequests(pass: Pass): StepOutcome {
  const { move, cutOver, old } = partsOf(pass);
  const { proxies } = pass.seen.recovery;
  if (cutOver.proxies.some((id) => proxies.every((proxy) => proxy.id !== id)))
    return cancelled('a proxy has fallen silent before it confirmed its hold');
  const [obstacle] = proxies.flatMap((proxy) => obstacleOf(proxy) ?? []);
  if (obstacle !== undefined) return cancelled(obstacle);
  if (old?.users === undefined) return recovering('asking the old cluster for its users');
  const areRightsKnown =
    old.users?.isEnabled !== true || old.users.revision === move.rehearsal?.found?.authRevision;
  if (!areRightsKnown && cutOver.accepted?.includes('proxy-users') !== true)
    return outdated(
      move,
      'the users of the old cluster have changed since the rehearsal. Repeat the command, which rehearses again',
    );
  const busy = proxies.filter(({ held }) => held !== cutOver.alarm).length;
  return busy === 0 ? 'done' : recovering(`waiting for the requests in ${countOf(busy, 'proxy', 'proxies')}`);
}

/** Aborts, so that the next try begins with a rehearsal, which finds the cause without a pause for the clients. */
function outdated(move: Draft<Move>, reason: Message): StepOutcome {
  move.rehearsal = null;
  return cancelled(reason);
}

export function awaitQuiet(pass: Pass): StepOutcome {
  const { move, cutOver, old } = partsOf(pass);
  // A proxy may have started since the command.
  const objection = move.rehearsal && objectionToRehearsal(pass, move.rehearsal);
  if (objection !== null) return cancelled(objection);
  if (!cutOver.allowsDirectWrites) {
    if (old !== null && old.revision !== old.first.revision)
      return cancelled(
        'the old revision has moved during the hold. Either a client bypasses the proxies, or a lease has ended',
      );
    if (old === null || old.first.ageMs < QUIET_MS) return recovering('watching the old revision');
  }
  cutOver.isRaised = true;
  return 'done';
}

export function awaitFence(pass: Pass): StepOutcome {
  const { cutOver, old } = partsOf(pass);
  return old?.alarms.includes(cutOver.alarm) === true ? 'done' : recovering('raising the alarm');
}

/** A rehearsal compares the old members with each other. A cut-over compares its file with them, and commits. */
export function compareWithOld(pass: Pass, recovery: Recovery, fates: readonly MemberFate[]): StepOutcome {
  const { move } = pass.record;
  assert(move !== undefined, 'only a move has an old cluster');
  if (stageOf(move, recovery).kind === 'cutting-over') return commit(pass, recovery, fates);
  return currentAnswer(pass, move)?.state?.survey === undefined
    ? recovering('comparing the old members')
    : 'done';
}

/** The commit point of a move (rule M3). */
function commit(pass: Pass, recovery: Recovery, fates: readonly MemberFate[]): StepOutcome {
  const { move, cutOver, old } = partsOf(pass);
  const { file } = recovery;
  const { survey } = move;
  if (old?.users === undefined) return recovering('asking the old cluster once more');
  assert(file !== null && survey !== undefined, 'the users are read after the build and the survey');
  const objection = objectionToData(pass, recovery, file) ?? differenceOf(file, cutOver, old, survey);
  if (objection !== null) return cancelled(objection);
  const hazards = [
    ...hazardsOf({ ...survey, ...file.origin, sizeBytes: file.sizeBytes }, pass.spec.etcd),
    ...hazardsOfAlarm([old.version], file.authentication),
  ];
  const unaccepted = objectionToHazards(hazards, cutOver.accepted ?? []);
  if (unaccepted !== null) return outdated(move, unaccepted);
  if (hasMajority(survey)) file.provenRevision = file.revision;
  // The report keeps this file, and is public.
  delete file.origin?.largestKey;
  const outcome = writeDrafts(pass, recovery, fates);
  if (pass.record.epoch.phase !== 'formed') return outcome;
  move.state = 'committed';
  delete cutOver.accepted;
  if (survey.differing.length === 0) delete move.survey;
  return outcome;
}

function differenceOf(
  file: DataFile,
  { alarm, hashed }: CutOver,
  old: OldState,
  survey: OldSurvey,
): Objection {
  const { origin, revision, authentication } = file;
  if (origin?.alarms.includes(alarm) !== true) return 'the snapshot was not taken under the alarm';
  const breach = breachOf(old, alarm, revision);
  if (breach !== null) return breach;
  const isSame = hashed?.revision === revision && hashed.compactRevision === origin.compactRevision;
  if (!isSame || hashed.hash !== origin.hash)
    return ['the snapshot’s hash differs from the old cluster’s', ...remarksOn(survey)].join('; ');
  if (old.users === null) return SILENT_ON_USERS;
  const hasSameUsers = old.users?.revision === origin.authRevision && old.users.isEnabled === authentication;
  return hasSameUsers ? null : 'the users of the old cluster have changed since the snapshot';
}
