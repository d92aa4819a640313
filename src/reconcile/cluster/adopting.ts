import { command, joinMessages, option, sentences } from '../../base/message.ts';
import type { MemberStatus } from '../../protocol/member-status.ts';
import { type Epoch, newEpoch } from '../../protocol/record/cluster-record.ts';
import { type Seat, unknownOldData } from '../../protocol/record/seat.ts';
import { witnessesOf } from '../members/membership.ts';
import { forgetData, noteData } from '../members/seat-data.ts';
import { isLaunching } from '../members/timeouts.ts';
import {
  BUSY_WAKE_MS,
  block,
  type Draft,
  type DraftSeat,
  freshStatus,
  nameOf,
  type Pass,
  wakeWithin,
} from '../pass.ts';
import { quorumOf } from '../quorum.ts';
import { retire, setAside } from '../seats.ts';
import { tokenOf } from './formation.ts';

/** Returns a placeholder to use until the supervisors have read the real epoch. @param numbers the epochs seen so far */
export function adoptingEpoch(numbers: readonly number[], openedAtMs: number): Epoch {
  return {
    ...newEpoch({ number: Math.max(1, ...numbers), attempt: 1, token: 'not-read-yet', openedAtMs }),
    source: { kind: 'adopted' },
    phase: 'adopting',
  };
}

/**
 * Rebuilds a lost cluster record from what the supervisors report. The scheduler finds the seats by their labels, and
 * launches supervisors where none runs. During adoption, no seats are added and no volumes are initialized. The
 * scheduler starts a member only after finding out which cluster the member's data belongs to.
 */
export function adopt(pass: Pass): void {
  wakeWithin(pass, BUSY_WAKE_MS);
  const readings = pass.record.seats.filter((seat) => seat.lost === null).map((seat) => readSeat(pass, seat));
  const held = readings.filter((reading) => reading.kind === 'held');
  const [first] = held;
  if (first === undefined) {
    const unread = readings.filter((reading) => reading.kind === 'unread');
    startNewAttempt(pass, readings, unread);
    return;
  }
  const contradiction = contradictionAmong(held);
  if (contradiction !== null) {
    block(
      pass,
      'adoption-contradiction',
      null,
      `the ${contradiction}; an operator must resolve this conflict first`,
    );
    return;
  }
  const { epoch: number, attempt, token } = first.identity;
  const clusterId = held.map(({ identity }) => identity.clusterId).find((id) => id !== null) ?? null;
  const origin = { number, attempt, token, clusterId };
  if (number < pass.record.epoch.number) {
    awaitLaterEpoch(pass, readings, number);
    return;
  }
  if (!isEnough(pass, readings, origin)) return;
  if (clusterId === null) learnClusterId(pass, held, origin);
  else finishAdoption(pass, readings, { ...origin, clusterId });
}

const IF_LOST = sentences`If they are lost, start with ${option('--bootstrap', 'restore')}, and then run ${command('recover')}`;
/** Only an operator knows this. A disk from before a scale-up looks the same, and would serve as a second cluster. */
const IF_NEVER_ADDED = sentences`If they were never added, set the ${option('--cluster-size')} that the cluster had`;

/** A reservation or a backup of a later epoch shows that a recovery has replaced the data that was found (invariant S5). */
function awaitLaterEpoch(pass: Pass, readings: readonly Reading[], found: number): void {
  if (pass.spec.adoptsMinority === true && readings.every(({ kind }) => kind !== 'unread')) {
    adoptLostEpoch(pass);
    return;
  }
  if (awaitsSupervisor(pass, readings)) return;

  const message = `found only members of epoch ${found}, but the cluster has reached epoch ${pass.record.epoch.number}`;
  block(
    pass,
    'adoption-incomplete',
    null,
    sentences`${message}; waiting for the agents of its members. ${IF_LOST}`,
  );
}

/** A supervisor that is starting is about to show its volume, so nobody is advised to give members up meanwhile. */
function awaitsSupervisor(pass: Pass, readings: readonly Reading[]): boolean {
  const starting = readings.filter(({ kind, seat }) => kind === 'unread' && isLaunching(pass, seat));
  if (starting.length > 0) reportUnread(pass, starting);
  return starting.length > 0;
}

/**
 * Records the later epoch as one that has lost all its members, and what was found as old disks. Only a recovery, which
 * asks first and raises the revision, can serve that data again (invariants S7 and S8).
 */
function adoptLostEpoch(pass: Pass): void {
  const { epoch, seats } = pass.record;
  const tls = pass.spec.tlsOfLostEpoch;
  if (tls !== undefined && 'hint' in tls) {
    block(pass, 'adoption-incomplete', null, sentences`${tls.message}. ${tls.hint}`);
    return;
  }
  if (tls !== undefined) pass.record.tls = structuredClone(tls) as Draft<typeof tls>;
  epoch.phase = 'formed';
  epoch.waitedMs = 0;
  raiseGeneration(pass);
  for (const seat of seats) {
    forgetData(seat);
    delete seat.tls;
    seat.oldData = unknownOldData();
    setAside(pass, seat, null);
  }
}

/** The result of reading a seat's volume. */
type Reading =
  /** etcd has been started on this volume before. */
  | {
      readonly kind: 'held';
      readonly seat: DraftSeat;
      readonly status: MemberStatus;
      readonly identity: Identity;
    }
  /** etcd has never been started on this volume, although a data directory may have been prepared. */
  | { readonly kind: 'blank'; readonly seat: DraftSeat; readonly identity: Identity | null }
  /** The member was removed from the cluster, so etcd must never run on this seat again (invariant S4). */
  | { readonly kind: 'removed'; readonly seat: DraftSeat; readonly problem: string }
  /** The supervisor reports that the data on the volume is unusable. */
  | { readonly kind: 'broken'; readonly seat: DraftSeat; readonly problem: string }
  | { readonly kind: 'unread'; readonly seat: DraftSeat; readonly problem: string };
type Held = Extract<Reading, { kind: 'held' }>;
type Identity = NonNullable<MemberStatus['identity']>;

function readSeat(pass: Pass, seat: DraftSeat): Reading {
  const status = seat.taskEnd === null ? freshStatus(pass, seat) : null;
  if (status === null) return { kind: 'unread', seat, problem: 'the supervisor has not responded yet' };
  const { identity, dataProblem, phase, problem } = status;
  if (phase === 'removed')
    return { kind: 'removed', seat, problem: 'the member was removed from the cluster' };
  if (status.isOutvoted === true) return { kind: 'removed', seat, problem: 'the member was outvoted' };
  if (dataProblem !== null) return { kind: 'broken', seat, problem: problem ?? dataProblem };
  if (phase === 'failed') return { kind: 'unread', seat, problem: problem ?? 'the supervisor has failed' };
  const isSuperseded = pass.record.seats.some((other) => {
    const newer = freshStatus(pass, other)?.identity;
    return identity?.started === true && newer?.started === true && newer.epoch > identity.epoch;
  });
  if (isSuperseded) return { kind: 'removed', seat, problem: 'the data is from before a recovery' };
  if (identity?.started === true) return { kind: 'held', seat, status, identity };
  return { kind: 'blank', seat, identity };
}

/** Starts a new bootstrap attempt if all volumes have been read and found to be empty. */
function startNewAttempt(pass: Pass, readings: readonly Reading[], unread: readonly Reading[]): void {
  const broken = readings.filter((reading) => reading.kind === 'broken' || reading.kind === 'removed');
  if (unread.length > 0 || (readings.length === 0 && pass.spec.beginsAnew !== true)) {
    reportUnread(pass, unread);
    return;
  }
  if (broken.length > 0) {
    const what = broken.map(({ seat, problem }) => `${nameOf(seat)}: ${problem}`).join('; ');
    block(
      pass,
      'adoption-contradiction',
      null,
      `cannot identify the cluster because no volume contains usable data: ${what}`,
    );
    return;
  }
  const old = readings.find(({ seat }) => freshStatus(pass, seat)?.recovery?.hasOldEpochs === true)?.seat;
  if (old !== undefined && pass.spec.beginsAnew !== true) {
    const message = joinMessages([
      `no member is left, but ${nameOf(old)} holds data from before a recovery. Move the cluster record aside. Then `,
      sentences`start with ${option('--bootstrap', 'restore')} to use the archive, or with ${option('--bootstrap', 'new')} and ${option('--initial-snapshot')} set to a `,
      'copy of epoch-N/data/member/snap/db from that volume',
    ]);
    block(pass, 'adoption-contradiction', null, message);
    return;
  }
  const identities = readings.flatMap((reading) => ('identity' in reading ? (reading.identity ?? []) : []));
  const { record } = pass;
  const number = Math.max(record.epoch.number, ...identities.map((identity) => identity.epoch));
  const attempt = 1 + Math.max(0, ...identities.map((identity) => identity.attempt));
  const token = tokenOf(record.cluster, number, attempt, pass.seen.freshId);
  record.epoch = newEpoch({ number, attempt, token, openedAtMs: record.epoch.openedAtMs }) as Draft<
    typeof record.epoch
  >;
  raiseGeneration(pass);
  const slots = new Set<string>();
  for (const seat of [...record.seats]) {
    if (seat.lost !== null || slots.has(seat.slot))
      retire(pass, seat, 'the member already has another reservation');
    slots.add(seat.slot);
  }
}

interface ClusterOrigin {
  readonly number: number;
  readonly attempt: number;
  readonly token: string;
  readonly clusterId: string | null;
}

/** Says how the volumes of the newest epoch disagree about their cluster. Returns `null` if they agree. */
export function contradictionAmong(
  volumes: readonly { readonly seat: Seat; readonly identity: Identity }[],
): string | null {
  const held = volumes.filter((one) => volumes.every(({ identity }) => identity.epoch <= one.identity.epoch));
  const found = (what: string, select: (identity: Identity) => string | null): string | null => {
    const values = held.flatMap(({ seat, identity }) => {
      const value = select(identity);
      return value === null ? [] : [{ value, where: `${value} on ${nameOf(seat)}` }];
    });
    if (new Set(values.map(({ value }) => value)).size <= 1) return null;
    return `volumes contain data from different ${what}: ${values.map(({ where }) => where).join(', ')}`;
  };
  return (
    found('etcd clusters', ({ clusterId }) => clusterId) ??
    found('bootstrap attempts', ({ attempt }) => String(attempt)) ??
    found('cluster tokens', ({ token }) => token)
  );
}

/**
 * Whether enough volumes have been read to rebuild the cluster record. Normally, a majority of the slots must have
 * data. The scheduler waits up to `bootstrapWindowMs` for the remaining volumes.
 *
 * A minority is enough if it was found running, or if its members complete a linearizable read. Stopped members are
 * started for that proof only if they may be a quorum: after a recovery, or if all other slots are empty.
 */
function isEnough(pass: Pass, readings: readonly Reading[], origin: ClusterOrigin): boolean {
  const { epoch, seats, size, sizeOption } = pass.record;
  const held = readings.filter((reading) => reading.kind === 'held');
  const unread = readings.filter((reading) => reading.kind === 'unread');
  const slots = new Set(held.map(({ seat }) => seat.slot)).size;
  const reserved = new Set(seats.map((seat) => seat.slot)).size;
  const all = Math.max(sizeOption ?? size, reserved);
  const isMinority = slots < quorumOf(all) && !areQuorum(pass, origin);
  if ((unread.length > 0 || isMinority) && epoch.waitedMs < pass.spec.bootstrapWindowMs) {
    epoch.waitedMs += pass.seen.elapsedMs;
    block(pass, 'adopting', null, `found ${slots} of ${all} members, and waiting briefly for the others`);
    return false;
  }
  if (!isMinority || held.some(({ seat, status }) => seat.data === null && status.phase === 'running'))
    return true;
  if (awaitsSupervisor(pass, readings)) return false;

  if (unread.length > 0) reportUnread(pass, unread);
  else if (pass.spec.adoptsMinority === true) return true;
  else if (origin.number > 1 || slots + emptySlots(readings) >= all) startHeld(pass, held, origin);
  const where = held.map(({ seat }) => nameOf(seat)).join(', ');
  const message = `found ${slots} of ${all} members (${where}), but a quorum needs ${quorumOf(all)}`;
  const advice = all > reserved ? sentences`${IF_LOST}. ${IF_NEVER_ADDED}` : IF_LOST;
  block(
    pass,
    'adoption-incomplete',
    null,
    sentences`${message}; waiting for the agents of the remaining members. ${advice}`,
  );
  return false;
}

function reportUnread(pass: Pass, unread: readonly Reading[]): void {
  const what = unread.map((reading) =>
    'problem' in reading ? `${nameOf(reading.seat)}: ${reading.problem}` : nameOf(reading.seat),
  );
  const message =
    what.length === 0
      ? joinMessages([
          'All agents with member volumes are gone. Adoption will resume if one of them returns. To create an empty ',
          sentences`cluster instead, start with ${option('--bootstrap', 'new')}`,
        ])
      : `Volumes not read yet: ${what.join('; ')}`;
  block(
    pass,
    'adopting',
    null,
    sentences`the volumes must be read before the cluster can be adopted. ${message}`,
  );
}

/** Starts the members so that etcd reports its cluster ID. Used when none of the volumes has the ID stored. */
function learnClusterId(pass: Pass, held: readonly Held[], origin: ClusterOrigin): void {
  block(
    pass,
    'adopting',
    null,
    'starting the members to get the etcd cluster ID, which is not stored on any volume',
  );
  startHeld(pass, held, origin);
}

/** Counts the slots that have no usable data because etcd never ran there or the member was removed. */
function emptySlots(readings: readonly Reading[]): number {
  const bySlot = Map.groupBy(readings, ({ seat }) => seat.slot);
  const isEmpty = ({ kind }: Reading): boolean => kind === 'removed' || kind === 'blank';
  return [...bySlot.values()].filter((ofSlot) => ofSlot.every(isEmpty)).length;
}

function areQuorum(pass: Pass, { clusterId }: ClusterOrigin): boolean {
  return witnessesOf(pass).some(
    ({ probe }) => probe.confirmedMembers !== null && (clusterId === null || probe.clusterId === clusterId),
  );
}

/** Notes in the cluster record that these seats have data, so that `keepMembersRunning` starts their members. */
function startHeld(pass: Pass, held: readonly Held[], origin: ClusterOrigin): void {
  if (held.every(({ seat }) => seat.data !== null)) return;
  const { epoch } = pass.record;
  [epoch.number, epoch.attempt, epoch.token] = [origin.number, origin.attempt, origin.token];
  raiseGeneration(pass);
  for (const { seat, identity, status } of held) {
    noteData(pass, seat, { memberId: identity.memberId, floor: status.floor });
  }
}

function finishAdoption(
  pass: Pass,
  readings: readonly Reading[],
  origin: ClusterOrigin & { clusterId: string },
): void {
  const { record } = pass;
  const { number, attempt, token, clusterId } = origin;
  Object.assign(record.epoch, {
    number,
    attempt,
    token,
    clusterId,
    phase: 'formed',
    waitedMs: 0,
    members: [],
  });
  raiseGeneration(pass);
  const known = new Map(readings.map((reading) => [reading.seat.id, reading]));
  for (const seat of record.seats) {
    // Any volume may hold data of an earlier epoch until its supervisor has reported otherwise.
    if (number > 1) seat.oldData = unknownOldData();
    const reading = known.get(seat.id);
    if (reading?.kind === 'held') {
      const { identity, status } = reading;
      noteData(pass, seat, { memberId: identity.memberId, floor: status.floor });
    } else if (reading?.kind === 'blank') {
      const { identity } = reading;
      const isCurrentAttempt = identity !== null && identity.epoch === number && identity.attempt === attempt;
      if (isCurrentAttempt) noteData(pass, seat, { started: false });
      else forgetData(seat);
    } else {
      // The volume may hold a member's data. Mark it as used so that it is never reinitialized (invariant S5).
      noteData(pass, seat);
    }
  }
}

/** Raises the generation above the highest one that any supervisor has seen, so that supervisors accept new orders. */
function raiseGeneration(pass: Pass): void {
  const { record } = pass;
  const seen = record.seats.map((seat) => freshStatus(pass, seat)?.fence.generation ?? 0);
  const highest = Math.max(0, ...seen);
  if (highest >= record.generation) record.generation = highest + 1;
}
