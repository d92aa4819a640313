import { type EtcdVersion, readEtcdVersion } from '../../protocol/etcd-versions.ts';
import { objectionByAuthentication, whyMembersUnknown } from '../members/etcd-authentication.ts';
import { etcdOf, type Membership, witnessesOf } from '../members/membership.ts';
import { block, type DraftSeat, freshStatus, order, type Pass } from '../pass.ts';
import type { Objection } from '../quorum.ts';

/*
 * A cluster can go back one minor without losing a write. Since 3.6 etcd has to be prepared for it: then its members
 * write only what the older minor understands, and can be replaced one after the other. etcd ends the downgrade when
 * all members run the older minor. Until then it can be cancelled, and members that went back are updated again. From
 * 3.5 to 3.4 the cluster version goes back with the first member.
 */

/** The oldest minor of etcd 3 for which a cluster is prepared. */
const OLDEST_PREPARED = 5;

/**
 * Orders etcd to prepare the cluster, if the seat's member is to go back a minor.
 * @returns why the member has to wait; `null`: it does not.
 */
export function prepareToGoBack(
  pass: Pass,
  membership: Membership | null,
  seat: DraftSeat,
  etcd: string | null,
): Objection {
  const [from, to] = [readEtcdVersion(etcdOf(pass, seat)), readEtcdVersion(etcd)];
  if (from === null || to === null || to.minor >= from.minor || to.minor < OLDEST_PREPARED) return null;
  if (membership === null) return whyMembersUnknown(pass);
  const waits = `etcd prepares the cluster to go back to ${nameOf(to)}`;
  const { speaker, witnesses } = membership;
  if (witnesses.some(({ probe }) => isAbove(probe.clusterVersion, to) && probe.downgradeTo === null)) {
    return orderDowngrade(pass, speaker.seat, nameOf(to)) ?? waits;
  }
  // The cluster version has not followed that of the members yet, up or down.
  const isRising = witnesses.every(({ probe }) => isAbove(probe.version, to) && probe.downgradeTo === null);
  const isFalling = witnesses.some(
    ({ probe }) => isAbove(probe.clusterVersion, to) || isAbove(probe.storageVersion, to),
  );
  return isRising || isFalling ? waits : null;
}

/**
 * Cancels a downgrade that the roll-out does not want any more.
 * @returns what is waited for; `null`: nothing.
 */
export function cancelGoingBack(pass: Pass, membership: Membership | null, etcd: string | null): Objection {
  const wanted = readEtcdVersion(etcd);
  const prepared = membership?.witnesses.find(({ probe }) => probe.downgradeTo !== null);
  const to = readEtcdVersion(prepared?.probe.downgradeTo ?? null);
  if (membership === null || wanted === null || to === null || to.minor >= wanted.minor) return null;
  return orderDowngrade(pass, membership.speaker.seat, null) ?? `etcd cancels the downgrade to ${nameOf(to)}`;
}

/** Reports a downgrade that was enabled and is not continued. */
export function reportLeftDowngrade(pass: Pass): void {
  const left = witnessesOf(pass).find(({ probe }) => {
    const to = readEtcdVersion(probe.downgradeTo);
    return to !== null && isAbove(probe.version, to);
  });
  if (left === undefined) return;
  block(
    pass,
    'downgrade-enabled',
    null,
    `etcd is prepared to go back to ${left.probe.downgradeTo}, and no member is updated: ` +
      '`etcd-mesos update start` brings the members to the etcd of the options',
  );
}

function orderDowngrade(pass: Pass, seat: DraftSeat, to: string | null): Objection {
  const users = objectionByAuthentication(pass);
  if (users !== null) return users;
  // A supervisor that does not report this field is of a release that does not know the order.
  if ((freshStatus(pass, seat)?.program ?? null) === null) {
    return (
      `the supervisor of ${seat.slot} is of an older etcd-mesos that cannot ask etcd to go back: ` +
      'first update the members to this etcd-mesos with the etcd that they run'
    );
  }
  const reason =
    to === null ? 'its members are to stay on their minor' : 'its members are to go back a minor';
  order(pass, seat, { kind: 'downgrade', args: { to } }, reason);
  return null;
}

function isAbove(version: string | null, than: EtcdVersion): boolean {
  const parsed = readEtcdVersion(version);
  return parsed !== null && parsed.minor > than.minor;
}

const nameOf = ({ major, minor }: EtcdVersion): string => `${major}.${minor}`;
