import type { ClusterRecord } from '../../../src/protocol/record/cluster-record.ts';
import type { SimMember } from '../sim-member.ts';

/** Lists what recoveries have not finished or cleaned up yet. */
export function* recoveryLeftovers(record: ClusterRecord, members: Iterable<SimMember>): Generator<string> {
  if (record.outage !== null) yield 'the record has an outage';
  if (record.recovery !== null) yield `a recovery is at the step ${record.recovery.step}`;
  for (const { state } of record.recoveries) {
    if (state === 'starting' || state === 'serving') yield `a recovery is still ${state}`;
  }
  for (const { seat, state } of record.oldDisks) yield `the old disk on ${seat.host} is ${state}`;
  for (const { alive, hasRecoveryFiles, host } of members) {
    if (alive && hasRecoveryFiles) yield `the volume on ${host} holds old data or work files`;
  }
}
