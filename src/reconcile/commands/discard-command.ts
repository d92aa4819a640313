import { command, sentences } from '../../base/message.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import {
  type AppliedCommand,
  already,
  answerCommand,
  type CommandContext,
  done,
  refused,
} from '../command-answers.ts';
import { objectionToDestroying } from '../destruction.ts';
import type { Membership } from '../members/membership.ts';
import { contradictionOf } from '../members/staleness.ts';
import { type DraftSeat, freshStatus, type Pass, seatById } from '../pass.ts';
import { hasConfirmedQuorum } from '../recovery/outage.ts';
import { retire } from '../seats.ts';

/** An operator's word that a seat's data of earlier epochs may be destroyed (invariant E4). */
export interface DiscardCommand {
  readonly kind: 'discard-disk';
  readonly seat: string;
  readonly by: string;
}

export function applyDiscardCommand(
  record: ClusterRecord,
  { seat: id, by }: DiscardCommand,
  context: CommandContext,
): AppliedCommand {
  return answerCommand(record, context, (pass, membership) => {
    const leaving = record.leaving.find(({ seat }) => seat.id === id)?.seat;
    if (leaving !== undefined) {
      const refusal = objectionToDestroying(pass, membership, { kind: 'volume', seat: leaving });
      return refusal === null
        ? already('the volume is being destroyed')
        : refused(`the volume is kept ${refusal.why}`);
    }
    const disk = pass.record.oldDisks.find(({ seat }) => seat.id === id);
    const seat = disk?.seat ?? seatById(pass, id);
    // The CLI asks for confirmation only for the seats that `recovery list` shows.
    if (seat?.oldData === undefined || (disk === undefined && !record.keptOldData.includes(id))) {
      const known = [...record.oldDisks.map((one) => one.seat.id), ...record.keptOldData];
      return refused(
        `${JSON.stringify(id)} is not an old volume`,
        `Old volumes: ${known.join(', ') || 'none'}.`,
      );
    }
    if (disk !== undefined && mayHoldLaterData(pass, membership, seat)) {
      return refused(
        'the cluster has no quorum, and nothing shows that this volume holds only old data',
        sentences`Recover the cluster first: see ${command('status')}.`,
      );
    }
    for (const data of seat.oldData) data.discardedBy = by;
    if (disk === undefined) return done('the old data will be deleted, and the member keeps running');
    retire(pass, seat, `discarded by ${by}`);
    return done(`the old volume on ${seat.hostname} will be destroyed`);
  });
}

/**
 * A record that was restored from a copy may call a volume old on which a later epoch has run since. Only a quorum of
 * the recorded epoch, or the volume's supervisor, shows otherwise. A recovery that has no member yet may need the space.
 */
function mayHoldLaterData(pass: Pass, membership: Membership | null, seat: DraftSeat): boolean {
  const { record, seen } = pass;
  if (hasConfirmedQuorum(pass, membership) || seen.mesos.agentsGone.has(seat.agentId)) return false;
  if (contradictionOf(pass) !== null) return true;
  const needsRoom = record.recovery !== null && record.recovery.builder === null;
  return freshStatus(pass, seat) === null && !needsRoom;
}
