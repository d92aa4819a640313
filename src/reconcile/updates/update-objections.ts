import { type Message, option, sentences } from '../../base/message.ts';
import { isSameArtifact, readPin } from '../../protocol/artifact-pin.ts';
import { readEtcdVersion } from '../../protocol/etcd-versions.ts';
import type { Rollout, Target } from '../../protocol/record/open-changes.ts';
import { clusterVersionOf, etcdVersionOf, witnessesOf } from '../members/membership.ts';
import type { Pass } from '../pass.ts';
import type { Objection } from '../quorum.ts';
import { objectionToVersion } from '../versions/etcd-upgrades.ts';
import { type Database, isLowered, objectionToQuota } from './quotas.ts';

/** Returns why the members cannot be updated to the target, or `null` if the update is allowed. */
export function objectionToTarget(pass: Pass, target: Target): Message | null {
  return objectionToTarball(pass, target) ?? objectionToNewQuota(pass, target);
}

/** @param isUrgent whether the step is for a member that cannot start, and so does not wait for a healthy cluster */
export function objectionToStep(pass: Pass, { target, scope }: Rollout, isUrgent: boolean): Message | null {
  const isBlind = isUrgent && witnessesOf(pass).length === 0;
  if (isBlind && isLowered(databasesOf(pass), target.etcd.quotaBytes))
    return sentences`no member can tell whether the data fits the smaller quota. Until one runs, put ${option('--quota-backend-bytes')} back`;

  return scope === 'all' ? objectionToTarget(pass, target) : objectionToNewQuota(pass, target);
}

export function objectionToNewQuota(pass: Pass, { etcd }: Pick<Target, 'etcd'>): Message | null {
  const refusal = objectionToQuota(databasesOf(pass), etcd.quotaBytes);
  return refusal && sentences`${refusal.problem}. ${refusal.advice}`;
}

function databasesOf(pass: Pass): readonly Database[] {
  const witnesses = witnessesOf(pass);
  return pass.record.seats.map(({ id, pinned }) => {
    const probe = witnesses.find(({ seat }) => seat.id === id)?.probe;
    return {
      quotaBytes: pinned.etcd.quotaBytes,
      dbSizeBytes: probe?.dbSizeBytes ?? null,
      dbSizeInUseBytes: probe?.dbSizeInUseBytes ?? null,
    };
  });
}

function objectionToTarball(pass: Pass, target: Target): Message | null {
  const { etcd } = readPin(target.artifact);
  for (const seat of pass.record.seats) {
    if (seat.lost !== null || isSameArtifact(seat.pinned.artifact, target.artifact)) continue;
    const objection = objectionToVersion({
      from: etcdVersionOf(pass, seat),
      to: etcd,
      cluster: clusterVersionOf(pass),
      full: pass.record.upgradeFull,
      isUpdate: true,
      allowsUntested: pass.spec.allowsUntestedEtcd,
    });
    if (objection !== null) return sentences`${seat.slot}: ${objection}`;
  }
  return objectionToMixing(pass, etcd);
}

/** The first etcd minor version (3.5) that replicates passwords as hashes. */
const FIRST_WITH_HASHES = 5;

/**
 * Blocks an update between etcd 3.4 and 3.5 while authentication is enabled. If a password is changed through a 3.5
 * member, the 3.4 members store an empty password. If the cluster already runs both versions, the update continues,
 * because the risk ends when all members run the same version.
 */
function objectionToMixing(pass: Pass, etcd: string | null): Objection {
  const hashes = (version: string | null): boolean | null => {
    const parsed = readEtcdVersion(version);
    return parsed === null ? null : parsed.minor >= FIRST_WITH_HASHES;
  };
  const wanted = hashes(etcd);
  const present = pass.record.seats.map((seat) => hashes(etcdVersionOf(pass, seat)));
  const isFirst = wanted !== null && present.includes(!wanted) && !present.includes(wanted);
  if (!isFirst || !pass.record.authentication) return null;
  const on = 'etcd authentication is enabled, ';
  return wanted
    ? `${on}and 3.4 members store an empty password if a password is changed through a 3.5 member. ` +
        'Disable authentication (`etcdctl auth disable`), update all members without changing any users, ' +
        'then re-enable authentication'
    : `${on}and etcd 3.4 treats passwords that were set under 3.5 as empty. Disable authentication ` +
        '(`etcdctl auth disable`), delete all users, run the update, then recreate the users';
}
