import { sentences } from '../base/message.ts';
import { type ClusterRecord, isUninstalling } from '../protocol/record/cluster-record.ts';
import { adoptSlots } from './cluster/adopted-slots.ts';
import { adopt } from './cluster/adopting.ts';
import { continueDisruption } from './cluster/disruption.ts';
import { form, refuseDefectiveEtcd } from './cluster/formation.ts';
import { moveFromMaintenance } from './cluster/maintenance.ts';
import { correctOlderCopy } from './cluster/older-record.ts';
import { releaseUnusedSeats, repair } from './cluster/repair.ts';
import { applySize } from './cluster/scaling.ts';
import { recordVoters } from './cluster/voters.ts';
import type { Decision } from './decision.ts';
import { continueDrill } from './drills/live-drill.ts';
import { authenticationObstacle } from './members/etcd-authentication.ts';
import { healthOf, type Membership, memberStatesOf, membershipOf } from './members/membership.ts';
import { noteMemoryKills } from './members/memory-kills.ts';
import { updateNameTasks } from './members/name-tasks.ts';
import { staleness } from './members/staleness.ts';
import { removeUnknown } from './members/unknown-tasks.ts';
import type { Observation, Spec } from './observation.ts';
import { block, type Pass, startPass } from './pass.ts';
import { isReconciled, permittedActions } from './permits.ts';
import { finishRecovery } from './recovery/finish.ts';
import { cancelRecovery } from './recovery/lifecycle.ts';
import { askOld, awaitCutOver, tendMove } from './recovery/move-in.ts';
import { listKeptData, noteOldData } from './recovery/old-data-proofs.ts';
import { tendOldDisks } from './recovery/old-disks.ts';
import { excuseExpired } from './recovery/outage.ts';
import { tendOutvotedMembers } from './recovery/outvoted-volumes.ts';
import { recover } from './recovery/recover.ts';
import { rulesOf } from './recovery-kinds.ts';
import { recordEvidence } from './seats/evidence.ts';
import { awaitLastWrites, liftLeftFence } from './seats/last-writes.ts';
import { keepMembersRunning } from './seats/running-members.ts';
import { continueUninstall, explainRequest, hasStoppedCluster, REASON } from './seats/uninstall.ts';
import { compactExpired } from './space/compaction.ts';
import { maintainSpace } from './space/space.ts';
import { deliverStates, withoutEarlyStarts } from './tls/certificates.ts';
import { tendTls } from './tls/wanted-state.ts';
import { cureMembers } from './updates/cures.ts';
import { delayNextStep, rollOut } from './updates/rollout.ts';
import { rollTls } from './updates/tls-rounds.ts';

/**
 * Decides the next actions from the configuration, the cluster record and the observed state. It is pure, so it can run
 * again after a crash at any point.
 *
 * The order is the policy. Each step sees the record as the steps before it have left it, and only one membership change
 * (invariant S2) and one disruption (S9) can be open, so whoever asks first is served. test/reconcile/order.test.ts names
 * the reason for each order that matters.
 */
export function decide(spec: Spec, record: ClusterRecord, seen: Observation): Decision {
  const pass = startPass(spec, record, seen);

  // Every later phase judges by the record, so the record first takes in what has happened.
  takeStock(pass);

  // Until its last writes are archived, a cluster that is being uninstalled is looked after like any other.
  awaitLastWrites(pass);

  // A cluster that is not ours may be fenced, or may have taken writes that ours lacks.
  if (tendMove(pass) === 'halt') return decisionOf(pass, { actions: [], membership: null, givenUp: false });

  // An operator has given the data up. Anything else would only rebuild what is being removed.
  if (isUninstalling(pass.record)) return decideUninstall(pass);

  // Nothing can be changed in a cluster that does not exist yet, or that a new epoch is about to replace.
  const stage = settleEpoch(pass);
  const membership = membershipOf(pass);
  continueDrill(pass, membership);
  if (stage === 'recovering') return decideDuringRecovery(pass, membership);

  // What keeps the cluster serving gets the one change before what would merely improve it.
  mend(pass, stage, membership);
  improve(pass, stage, membership);

  // The phases above have only said what is to be. They have abandoned seats, and chosen what a relaunch will run.
  if (stage !== 'in-doubt') runMembers(pass, membership);

  // Last, because whatever is removed here must be of no use to any phase above.
  cleanUp(pass, stage, membership);

  return decisionOf(pass, { actions: permittedActions(pass), membership, givenUp: false });
}

/** `in-doubt` is a cluster that seems new, while a member runs that the record does not know. It may be an old copy. */
type Stage = 'in-doubt' | 'forming' | 'recovering' | 'formed';

function takeStock(pass: Pass): void {
  // An old copy of the record may name other tasks, and only the status of the right task counts.
  correctOlderCopy(pass);
  // The TLS setup decides a seat's URLs, by which its member is found.
  tendTls(pass);
  // Once the voters are recorded, an adopted cluster has its slots for good.
  adoptSlots(pass, membershipOf(pass));
  // The next two read what the evidence changes: the timers, and which seats are abandoned.
  excuseExpired(pass);
  recordVoters(pass, membershipOf(pass));
  recordEvidence(pass);
  // Only now is a task's end in the record, and a relaunch in this very pass would erase it.
  noteMemoryKills(pass);
}

/** Creates, adopts or recovers the cluster (L3 to L5). An epoch that begins here counts as formed from the next pass on. */
function settleEpoch(pass: Pass): Stage {
  if (pass.record.epoch.phase !== 'formed') {
    const isInDoubt = staleness(pass).running.length > 0;
    if (!isInDoubt) formOrAdopt(pass);
    if (pass.record.epoch.phase !== 'adopting') noteOldData(pass, membershipOf(pass));
    return isInDoubt ? 'in-doubt' : 'forming';
  }
  // A recovery chooses among all disks, so it needs to know of old or outvoted data, and of a disk that has just returned.
  tendOutvotedMembers(pass, membershipOf(pass));
  noteOldData(pass, membershipOf(pass));
  tendOldDisks(pass, membershipOf(pass));
  recover(pass, membershipOf(pass));
  return pass.record.recovery === null ? 'formed' : 'recovering';
}

function formOrAdopt(pass: Pass): void {
  if (pass.record.epoch.phase === 'adopting') adopt(pass);
  else if (pass.record.recovery === null && pass.record.move === undefined) form(pass);
  else {
    releaseUnusedSeats(pass, null);
    if (pass.record.recovery === null) awaitCutOver(pass);
    if (!refuseDefectiveEtcd(pass)) recover(pass, null);
  }
}

/** Brings the size, the members' data and the member list to what they should be (L2). */
function mend(pass: Pass, stage: Stage, listed: Membership | null): void {
  // etcd would reject every change from a supervisor that cannot log in.
  const objection = authenticationObstacle(pass);
  const membership = objection === null ? listed : null;
  if (objection !== null)
    block(pass, 'needs-user', null, sentences`${objection}. Repairs and backups are suspended until then`);
  // The size says which slots are surplus, and those are neither moved nor replaced.
  if (stage !== 'in-doubt') applySize(pass, membership);
  if (stage !== 'formed') return;
  // These two abandon seats and take them back. The repair must act on what holds now, because it cannot be undone.
  if (moveFromMaintenance(pass, membership)) delayNextStep(pass);
  maintainSpace(pass, membership);
  if (membership !== null) {
    liftLeftFence(pass, membership);
    // After `maintainSpace`, which may have begun a comparison that a compaction would spoil.
    compactExpired(pass, membership);
    repair(pass, membership);
  } else {
    releaseUnusedSeats(pass, null);
    if (objection === null) block(pass, 'no-quorum', null, NO_QUORUM);
  }
}

const NO_QUORUM = 'membership changes are suspended because no member can complete a linearizable read';

/** Interrupts members that serve, one at a time. */
function improve(pass: Pass, stage: Stage, membership: Membership | null): void {
  // The open disruption goes on before a plan can open the next, which proxies then learn of before it begins.
  continueDisruption(pass, membership);
  if (stage !== 'formed') return;
  // A change of TLS may be waiting for the newer supervisors that an update brings.
  rollOut(pass, membership);
  rollTls(pass, membership);
}

/** Gives every slot a seat, a task and an etcd (L1). This needs no quorum, because it is how a quorum returns. */
function runMembers(pass: Pass, membership: Membership | null): void {
  // A relaunch that came first would start the member once more with what made it fail.
  cureMembers(pass);
  keepMembersRunning(pass, membership);
}

function cleanUp(pass: Pass, stage: Stage, membership: Membership | null): void {
  updateNameTasks(pass, membership);
  removeUnknown(pass, membership);
  explainRequest(pass, membership);
  if (stage === 'formed') finishRecovery(pass, membership);
}

/**
 * A recovery suspends all other work, except for keeping the supervisors running. Normally, orders wait until a
 * majority of the supervisors is fenced. A recovery cannot wait for this, because that majority may be lost. Instead,
 * the recovery fences every supervisor that it reaches.
 */
function decideDuringRecovery(pass: Pass, membership: Membership | null): Decision {
  releaseUnusedSeats(pass, membership);
  runMembers(pass, null);
  updateNameTasks(pass, membership);
  explainRequest(pass, membership);
  return decisionOf(pass, { actions: pass.actions, membership, givenUp: false });
}

function decideUninstall(pass: Pass): Decision {
  const membership = membershipOf(pass);
  const { recovery } = pass.record;
  if (recovery !== null && rulesOf(recovery).hasOldCluster) cancelRecovery(pass, recovery, REASON);
  // The evidence goes with the seats.
  const lastRevisions = hasStoppedCluster(pass) ? pass.seen.revisions : undefined;
  const givenUp = continueUninstall(pass);
  updateNameTasks(pass, membership);
  return { ...decisionOf(pass, { actions: pass.actions, membership, givenUp }), lastRevisions };
}

function decisionOf(
  pass: Pass,
  rest: Pick<Decision, 'actions' | 'givenUp'> & { readonly membership: Membership | null },
): Decision {
  const { givenUp, membership } = rest;
  deliverStates(pass, membership !== null);
  const actions = withoutEarlyStarts(pass, rest.actions);
  const members = memberStatesOf(pass, membership);
  listKeptData(pass);
  askOld(pass);
  return {
    record: pass.record,
    wants: pass.seen.mesos.subscribed ? pass.wants.filter((want) => isReconciled(pass, want)) : [],
    actions,
    deliveries: pass.deliveries,
    blocked: pass.blocked,
    health: healthOf(pass, membership, members),
    members,
    listed: membership,
    fullWanted: pass.fullWanted,
    requests: pass.requests,
    outlook: pass.outlook,
    givenUp,
    wakeMs: pass.wakeMs,
  };
}
