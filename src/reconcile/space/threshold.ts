import { HOUR_MS } from '../../base/duration.ts';
import { command, optionName, sentences } from '../../base/message.ts';
import { defragmentDefectOf } from '../../protocol/etcd-versions.ts';
import { isWithin } from '../../protocol/options/daily-window.ts';
import { activeStepOf } from '../cluster/waiting-moves.ts';
import type { Membership } from '../members/membership.ts';
import { block, type Pass } from '../pass.ts';
import { isEveryVoterHealthy, type Objection } from '../quorum.ts';
import { BY_SCHEDULER, type DraftSpace, dropRound, newRound, REST_MS_MAX } from './rounds.ts';
import { type DbUsage, usagesOf } from './usage.ts';

/* Defragments members before the quota is reached (`--defragment-threshold`). */

const REASON = 'the free space has reached --defragment-threshold';
/** Less than this is not worth a disruption. With a small quota, a tenth of it is. */
const FREE_BYTES_MIN = 100 * 1024 ** 2;
/** The time between two rounds. A busy cluster is above any threshold after each compaction. */
const REST_MS = HOUR_MS;

export function defragmentAtThreshold(pass: Pass, membership: Membership, space: DraftSpace): void {
  const { record, seen } = pass;
  const { freeShare = 0, window = null } = pass.spec.defragment ?? {};
  const hasOtherWork =
    membership.contact.probe.alarms.length > 0 || record.intent !== null || activeStepOf(record) !== null;
  if (freeShare === 0 || hasOtherWork || (window !== null && !isWithin(window, seen.wallMs))) {
    dropRound(pass, space, REASON);
    return;
  }
  // A longer rest comes from a wrong clock.
  const restMs = (record.defragmentNotBeforeMs ?? 0) - seen.wallMs;
  if (space.round !== null || record.disruption !== null || (restMs > 0 && restMs <= REST_MS_MAX)) return;
  const slots: string[] = [];
  for (const usage of usagesOf(membership).filter((one) => isDue(one, freeShare))) {
    const { slot } = usage.witness.seat;
    const objection = objectionTo(membership, usage);
    if (objection === null) slots.push(slot);
    else
      block(
        pass,
        'defragment-waits',
        slot,
        sentences`${optionName('--defragment-threshold')} is not applied: ${objection}`,
      );
  }
  if (slots.length === 0 || !isEveryVoterHealthy(membership.set)) return;
  space.round = newRound(pass, { by: BY_SCHEDULER, reason: REASON, forced: false, slots });
  record.defragmentNotBeforeMs = seen.wallMs + REST_MS;
}

function isDue({ sizeBytes, inUseBytes, quotaBytes }: DbUsage, freeShare: number): boolean {
  return sizeBytes - inUseBytes >= Math.max(freeShare * sizeBytes, Math.min(FREE_BYTES_MIN, quotaBytes / 10));
}

function objectionTo({ set }: Membership, { witness: { probe } }: DbUsage): Objection {
  if (set.voters.size < 3)
    return sentences`clients would have to wait. To accept that, run ${command('defragment --force')}`;
  return defragmentDefectOf(probe.version);
}
