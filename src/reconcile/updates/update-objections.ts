import { isSameArtifact, readPin } from '../../protocol/artifact-pin.ts';
import { readEtcdVersion } from '../../protocol/etcd-versions.ts';
import type { Target } from '../../protocol/record/open-changes.ts';
import { objectionByAuthentication } from '../members/etcd-authentication.ts';
import { clusterVersionOf, etcdOf } from '../members/membership.ts';
import type { Pass } from '../pass.ts';
import type { Objection } from '../quorum.ts';
import { objectionToVersion } from '../versions/etcd-upgrades.ts';

/** Why members may not be updated to this artifact; `null`: they may, or run it already. */
export function objectionToTarget(pass: Pass, target: Target): string | null {
  const { etcd } = readPin(target.artifact);
  for (const seat of pass.record.seats) {
    if (seat.lost !== null || isSameArtifact(seat.pinned.artifact, target.artifact)) continue;
    const objection = objectionToVersion({
      from: etcdOf(pass, seat),
      to: etcd,
      cluster: clusterVersionOf(pass),
      full: pass.record.upgradeFull,
      isUpdate: true,
    });
    if (objection !== null) return `${seat.slot}: ${objection}`;
  }
  return objectionToMixing(pass, etcd);
}

/** The first minor of etcd 3 whose members send each other hashes of passwords. */
const FIRST_WITH_HASHES = 5;

/**
 * If a password is changed through a member of 3.5, members of 3.4 store an empty one. So while authentication is on,
 * no member may be the first to change from one to the other. When they are mixed already, the update continues,
 * because that ends the danger sooner.
 */
function objectionToMixing(pass: Pass, etcd: string | null): Objection {
  const hashes = (version: string | null): boolean | null => {
    const parsed = readEtcdVersion(version);
    return parsed === null ? null : parsed.minor >= FIRST_WITH_HASHES;
  };
  const wanted = hashes(etcd);
  const present = pass.record.seats.map((seat) => hashes(etcdOf(pass, seat)));
  const isFirst = wanted !== null && present.includes(!wanted) && !present.includes(wanted);
  if (!isFirst || objectionByAuthentication(pass) === null) return null;
  const on = 'etcd’s authentication is on, ';
  return wanted
    ? `${on}and while members of 3.4 and 3.5 are mixed a password that is changed becomes empty: turn it off ` +
        '(`etcdctl auth disable`), update, and change no user before all members are updated; then turn it on again'
    : `${on}and 3.4 takes the passwords in the log of 3.5 for empty ones: turn it off (\`etcdctl auth disable\`), ` +
        'delete all users, update, and create them again';
}
