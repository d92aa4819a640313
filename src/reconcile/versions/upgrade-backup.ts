import { readPin } from '../../protocol/artifact-pin.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Rollout, Target } from '../../protocol/record/open-changes.ts';
import { etcdOf } from '../members/membership.ts';
import { block, type Draft, type DraftSeat, type Pass } from '../pass.ts';
import { changesMinor, goesUpMinor } from './etcd-upgrades.ts';

/*
 * If etcd cannot go back a minor, or an update fails, a backup of the old version is the way back. So if there is an
 * archive, a full backup is made and verified before the first member gets another minor.
 */

/** The step of the plan `update` that stands for this backup. */
export const FULL_STEP = 'full-backup';

/** The operator's command to continue without it; absent: there is none. */
export function fullWaived({ plans }: ClusterRecord): ClusterRecord['plans']['forced'][number] | undefined {
  return plans.forced.find(({ plan, step }) => plan === 'update' && step === FULL_STEP);
}

/** When the full backup for a roll-out was complete; `null`: there is none yet, or no archive. */
export function fullFor({ record, seen }: Pass, rollout: Pick<Rollout, 'id' | 'openedAtMs'>): number | null {
  // Another scheduler may not know of it: one backup is enough for all members.
  if (record.upgradeFull?.rollout === rollout.id) return record.upgradeFull.atMs;
  const atMs = seen.archive?.verifiedFullAtMs ?? null;
  return atMs !== null && atMs >= rollout.openedAtMs ? atMs : null;
}

/** Records the full backup from before as the way back, if the member is about to get another minor. */
export function rememberFull(pass: Pass, rollout: Draft<Rollout>, seat: DraftSeat): void {
  const atMs = fullFor(pass, rollout);
  const etcd = etcdOf(pass, seat);
  if (atMs === null || etcd === null || !isMinorChanged(pass, rollout, seat)) return;
  if (pass.record.upgradeFull?.rollout === rollout.id) return;
  pass.record.upgradeFull = { rollout: rollout.id, etcd, atMs };
}

/** Whether the member would run another minor of etcd; `false` if a version is unknown. */
export function getsOtherMinor(pass: Pass, seat: DraftSeat, target: Target): boolean {
  return changesMinor(etcdOf(pass, seat), readPin(target.artifact).etcd);
}

/** Whether this roll-out brings the member another minor. One that only changes options does not. */
function isMinorChanged(pass: Pass, { scope, target }: Draft<Rollout>, seat: DraftSeat): boolean {
  return scope === 'all' && getsOtherMinor(pass, seat, target);
}

/** Whether the member would get another minor before the full backup is there. */
export function lacksFull(pass: Pass, rollout: Draft<Rollout>, seat: DraftSeat): boolean {
  if (pass.seen.archive === null || !isMinorChanged(pass, rollout, seat)) return false;
  return fullWaived(pass.record as ClusterRecord) === undefined && fullFor(pass, rollout) === null;
}

export function requestFull(pass: Pass, rollout: Draft<Rollout>, seat: DraftSeat): void {
  const { etcd } = readPin(rollout.target.artifact);
  const change = goesUpMinor(etcdOf(pass, seat), etcd) ? 'upgrade' : 'downgrade';
  wantFull(pass, rollout, `the ${change} to etcd ${etcd}`);
  block(
    pass,
    'waits-for-full',
    seat.slot,
    `its ${change} to etcd ${etcd} waits for a full backup that is read back whole; to go on without one: ` +
      `etcd-mesos plan force-complete update etcd ${FULL_STEP}`,
  );
}

function wantFull(pass: Pass, rollout: Draft<Rollout> | null, change: string): void {
  // By the clock of the scheduler that makes them: otherwise, after a clock jump or a change of schedulers, backups
  // would be made again and again.
  if (rollout !== null) rollout.openedAtMs = Math.min(rollout.openedAtMs, pass.seen.wallMs);
  pass.fullWanted = `before ${change}`;
}

/**
 * Why a member may not run a newer minor in place of a version that is not available any more; `null`: it may. Requests
 * the full backup that it waits for. A backup that was verified since this scheduler started is from before, because
 * this scheduler brought the newer etcd.
 */
export function objectionToSubstitute(pass: Pass, from: string | null, to: string | null): string | null {
  const { record, seen } = pass;
  if (seen.archive === null || !goesUpMinor(from, to)) return null;
  // A cluster that has not formed yet has no data to back up.
  if (record.epoch.phase !== 'formed') return null;
  if (fullWaived(record as ClusterRecord) !== undefined) return null;
  const { rollout } = record;
  const atMs = rollout?.scope === 'all' ? fullFor(pass, rollout) : seen.archive.verifiedFullAtMs;
  if (atMs === null) {
    wantFull(pass, rollout, `the upgrade to etcd ${to}`);
    return (
      'it would go up a minor, which waits for a full backup that is read back whole; to go on without one: ' +
      `etcd-mesos update start, then etcd-mesos plan force-complete update etcd ${FULL_STEP}`
    );
  }
  // A backup that was made after a member was upgraded may be of the newer etcd.
  const isFirst = record.seats.every((seat) => !goesUpMinor(from, etcdOf(pass, seat)));
  if (from !== null && isFirst && record.upgradeFull?.atMs !== atMs) {
    record.upgradeFull = { rollout: rollout?.id ?? `substitute-${seen.freshId}`, etcd: from, atMs };
  }
  return null;
}
