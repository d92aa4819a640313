import { command, joinMessages, type Message, sentences } from '../../base/message.ts';
import { readPin } from '../../protocol/artifact-pin.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Rollout, Target } from '../../protocol/record/open-changes.ts';
import { etcdVersionOf } from '../members/membership.ts';
import { block, type Draft, type DraftSeat, type Pass, updateCommandOf } from '../pass.ts';
import { changesMinor, isMinorUpgrade } from './etcd-upgrades.ts';

/*
 * If an archive is configured, a full backup is taken and verified before any member changes its etcd minor version.
 * The operator can restore this backup if the update fails or etcd cannot be downgraded.
 */

/** The name of the backup step in the `update` plan. */
export const FULL_STEP = 'full-backup';

/** Returns the operator's request to skip the full backup, if there is one. */
export function fullBackupWaiver({
  plans,
}: ClusterRecord): ClusterRecord['plans']['forced'][number] | undefined {
  return plans.forced.find(({ plan, step }) => plan === 'update' && step === FULL_STEP);
}

/** Returns the completion time of the rollout's full backup, or `null` if there is no such backup yet. */
export function fullBackupTimeOf({ record, seen }: Pass, rollout: Pick<Rollout, 'id'>): number | null {
  // Reuse the recorded backup, so that a scheduler failover during the rollout does not trigger another backup.
  if (record.upgradeFull?.rollout === rollout.id) return record.upgradeFull.atMs;
  const full = seen.archive?.verifiedFull;
  return full?.rollout === rollout.id ? full.finishedAtMs : null;
}

/** If the member's etcd minor version is about to change, records the full backup as the rollback point. */
export function recordFullBackup(pass: Pass, rollout: Draft<Rollout>, seat: DraftSeat): void {
  const atMs = fullBackupTimeOf(pass, rollout);
  const etcd = etcdVersionOf(pass, seat);
  if (atMs === null || etcd === null || !isMinorChanged(pass, rollout, seat)) return;
  if (pass.record.upgradeFull?.rollout === rollout.id) return;
  pass.record.upgradeFull = { rollout: rollout.id, etcd, atMs };
}

/** Whether updating to `target` changes the member's etcd minor version. `false` if either version is unknown. */
export function changesMemberMinor(pass: Pass, seat: DraftSeat, target: Target): boolean {
  return changesMinor(etcdVersionOf(pass, seat), readPin(target.artifact).etcd);
}

function isMinorChanged(pass: Pass, { scope, target }: Draft<Rollout>, seat: DraftSeat): boolean {
  return scope === 'all' && changesMemberMinor(pass, seat, target);
}

/** Whether the member's update must wait for a full backup because the etcd minor version changes. */
export function needsFullBackup(pass: Pass, rollout: Draft<Rollout>, seat: DraftSeat): boolean {
  if (pass.seen.archive === null || !isMinorChanged(pass, rollout, seat)) return false;
  return (
    fullBackupWaiver(pass.record as ClusterRecord) === undefined && fullBackupTimeOf(pass, rollout) === null
  );
}

export function requestFullBackup(pass: Pass, rollout: Draft<Rollout>, seat: DraftSeat): void {
  const { etcd } = readPin(rollout.target.artifact);
  const change = isMinorUpgrade(etcdVersionOf(pass, seat), etcd) ? 'upgrade' : 'downgrade';
  pass.fullWanted = `before the ${change} to etcd ${etcd}`;
  block(
    pass,
    'waits-for-full',
    seat.slot,
    joinMessages([
      `the ${change} to etcd ${etcd} is waiting for a verified full backup; to skip the backup, run `,
      command('plan force-complete update etcd', FULL_STEP),
    ]),
  );
}

/**
 * If a member's tarball is missing, relaunching the member with the current tarball may upgrade etcd. A minor version
 * upgrade requires a full backup that was verified since this scheduler started. If there is no such backup yet, this
 * function requests one and returns the reason for waiting.
 */
export function objectionToSubstitute(pass: Pass, from: string | null, to: string | null): Message | null {
  const { record, seen } = pass;
  if (seen.archive === null || !isMinorUpgrade(from, to)) return null;
  // A cluster that has not formed yet has no data to back up.
  if (record.epoch.phase !== 'formed') return null;
  if (fullBackupWaiver(record as ClusterRecord) !== undefined) return null;
  const { rollout } = record;
  const newestAtMs = seen.archive.verifiedFull?.finishedAtMs ?? null;
  const atMs = rollout?.scope === 'all' ? fullBackupTimeOf(pass, rollout) : newestAtMs;
  if (atMs === null) {
    pass.fullWanted = `before the upgrade to etcd ${to}`;
    return joinMessages([
      'a minor version upgrade requires a verified full backup first; to skip the backup, run ',
      sentences`${updateCommandOf(record)}, then ${command('plan force-complete update etcd', FULL_STEP)}`,
    ]);
  }
  // Record the rollback point only while no member has been upgraded. Later backups may come from the new etcd.
  const isFirst = record.seats.every((seat) => !isMinorUpgrade(from, etcdVersionOf(pass, seat)));
  if (from !== null && isFirst && record.upgradeFull?.atMs !== atMs) {
    record.upgradeFull = { rollout: rollout?.id ?? `substitute-${seen.freshId}`, etcd: from, atMs };
  }
  return null;
}
