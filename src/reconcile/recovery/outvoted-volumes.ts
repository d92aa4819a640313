import { command, sentences } from '../../base/message.ts';
import type { MemberStatus } from '../../protocol/member-status.ts';
import { type OldData, outvotedDataOf, unknownOldData } from '../../protocol/record/seat.ts';
import { holdsEvidence } from '../destruction.ts';
import { abandonSeat, isCorrupt } from '../losses.ts';
import { type Membership, memberOf } from '../members/membership.ts';
import { forgetData } from '../members/seat-data.ts';
import { block, type DraftSeat, order, type Pass } from '../pass.ts';
import { setAside } from '../seats.ts';
import { hasCurrentData, liveStatus } from './fates.ts';

/*
 * A majority may only repeat one member's damage, so the data that it has outvoted is kept until an operator discards it
 * (rule E9). The record and the volume each carry a mark, and either restores the other.
 */

export function tendOutvotedMembers(pass: Pass, membership: Membership | null): void {
  for (const seat of pass.record.seats) {
    matchMarks(pass, seat);
    // A volume that is kept need not wait for the successor, which may need the rest of its reservation.
    const hasLeft = membership !== null && memberOf(membership, seat) === undefined;
    if (holdsEvidence(seat) && hasLeft && pass.record.intent === null) keepOutvoted(pass, seat);
  }
}

function matchMarks(pass: Pass, seat: DraftSeat): void {
  const status = liveStatus(pass, seat);
  if (status === null || seat.data?.started !== true || !hasCurrentData(pass, status)) return;
  if (status.isOutvoted === true && !isCorrupt(seat)) {
    const message = 'its data differs from that of a majority, according to the mark on its volume';
    abandonSeat(seat, { cause: 'data', message, proof: 'differs' });
  }
  // A supervisor takes one order at a time, and a mark that cannot be written must hold up no stop and no recovery.
  if (status.isOutvoted === false && holdsEvidence(seat) && pass.record.outage === null && isDown(status))
    orderMark(pass, seat, seat.data.epoch);
}

const isDown = ({ phase }: MemberStatus): boolean => phase !== 'running' && phase !== 'backing-off';

/** Turns the seat of an outvoted member, which etcd no longer lists, into an old disk. */
export function keepOutvoted(pass: Pass, seat: DraftSeat): void {
  const { number: epoch, clusterId } = pass.record.epoch;
  seat.oldData = [...(seat.oldData ?? []), outvotedData(clusterId === null ? null : { epoch, clusterId })];
  forgetData(seat);
  setAside(pass, seat, null);
}

/** Without the end of its log, the data is no source of a recovery, and no epoch is ever proven to contain it. */
export function outvotedData(origin: OldData['origin']): OldData {
  return { origin, last: null, containedIn: null, discardedBy: null, outvoted: 'in-record' };
}

/** Takes in the mark on an old disk, which the record lacks if it was lost. */
export function readMark(seat: DraftSeat, { isOutvoted, identity, recovery }: MemberStatus): void {
  if (isOutvoted !== true || identity === null) return;
  const known = outvotedDataOf(seat);
  if (known !== undefined) {
    known.outvoted = 'on-volume';
    return;
  }
  const { epoch, clusterId } = identity;
  const data = outvotedData(clusterId === null ? null : { epoch, clusterId });
  const older = recovery?.hasOldEpochs === true ? unknownOldData() : [];
  seat.oldData = [...older, { ...data, outvoted: 'on-volume' }];
  forgetData(seat);
}

export function orderMark(pass: Pass, seat: DraftSeat, epoch: number): void {
  order(pass, seat, { kind: 'mark-outvoted', args: { epoch } }, 'its data differs from that of a majority');
}

/** No member joins on an outvoted volume, so only an operator can free its disk space. */
export function explainLackOfRoom(pass: Pass, { id, hostname }: DraftSeat): void {
  const [slot] = pass.seen.mesos.refused ?? [];
  if (slot === undefined) return;
  const remedy = sentences`To free that disk space, copy what you need, and run \`${command('recovery discard', id)}\``;
  const cause = `no agent has room, and an outvoted volume is kept on ${hostname}`;
  block(pass, 'old-disk-kept', slot, sentences`${cause}. ${remedy}`);
}
