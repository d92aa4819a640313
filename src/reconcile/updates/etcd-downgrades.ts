import { joinMessages, sentences } from '../../base/message.ts';
import { type EtcdVersion, readEtcdVersion } from '../../protocol/etcd-versions.ts';
import { authenticationObstacle, whyMembersUnknown } from '../members/etcd-authentication.ts';
import { etcdVersionOf, type Membership, witnessesOf } from '../members/membership.ts';
import { block, type DraftSeat, order, type Pass, updateCommandOf } from '../pass.ts';
import type { Objection } from '../quorum.ts';

/*
 * A cluster can be downgraded by one minor version without losing writes. From etcd 3.6 on, the downgrade must be
 * enabled first. The members then write data in the older format and can be updated one at a time. etcd completes the
 * downgrade when all members run the older version. Cancelling an unfinished downgrade returns all members to the newer
 * version. In a downgrade from 3.5 to 3.4, the cluster version drops as soon as one member runs 3.4.
 */

/** A downgrade to this minor version (3.5) or a later one must first be enabled through etcd's API. */
const OLDEST_PREPARED = 5;

/**
 * Enables the downgrade in etcd if the seat's member is moving to an older minor version.
 * @returns why the member must wait, or `null` if it can be updated now.
 */
export function prepareDowngrade(
  pass: Pass,
  membership: Membership | null,
  seat: DraftSeat,
  etcd: string | null,
): Objection {
  const [from, to] = [readEtcdVersion(etcdVersionOf(pass, seat)), readEtcdVersion(etcd)];
  if (from === null || to === null || to.minor >= from.minor || to.minor < OLDEST_PREPARED) return null;
  if (membership === null) return whyMembersUnknown(pass);
  const waits = `etcd is preparing the cluster for a downgrade to ${nameOf(to)}`;
  const { contact, witnesses } = membership;
  if (witnesses.some(({ probe }) => isAbove(probe.clusterVersion, to) && probe.downgradeTo === null)) {
    return orderDowngrade(pass, contact.seat, nameOf(to)) ?? waits;
  }
  // Wait for the cluster version to change. After an upgrade or a downgrade request, etcd changes it with a delay.
  const isRising = witnesses.every(({ probe }) => isAbove(probe.version, to) && probe.downgradeTo === null);
  const isFalling = witnesses.some(
    ({ probe }) => isAbove(probe.clusterVersion, to) || isAbove(probe.storageVersion, to),
  );
  return isRising || isFalling ? waits : null;
}

/**
 * Cancels an enabled downgrade if the rollout no longer targets the older version.
 * @returns why the rollout must wait, or `null` if it can continue.
 */
export function cancelUnwantedDowngrade(
  pass: Pass,
  membership: Membership | null,
  etcd: string | null,
): Objection {
  const wanted = readEtcdVersion(etcd);
  const prepared = membership?.witnesses.find(({ probe }) => probe.downgradeTo !== null);
  const to = readEtcdVersion(prepared?.probe.downgradeTo ?? null);
  if (membership === null || wanted === null || to === null || to.minor >= wanted.minor) return null;
  return (
    orderDowngrade(pass, membership.contact.seat, null) ?? `etcd is cancelling the downgrade to ${nameOf(to)}`
  );
}

/** Reports a downgrade that is enabled in etcd although no rollout is in progress. */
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
    joinMessages([
      `a downgrade to etcd ${left.probe.downgradeTo} is enabled in the cluster, but no update is in progress. `,
      sentences`Run \`${updateCommandOf(pass.record)}\` to roll out the configured etcd version`,
    ]),
  );
}

function orderDowngrade(pass: Pass, seat: DraftSeat, to: string | null): Objection {
  const authObjection = authenticationObstacle(pass);
  if (authObjection !== null) return authObjection;
  const reason =
    to === null ? 'cancelling a downgrade that is no longer needed' : 'downgrading by one minor version';
  order(pass, seat, { kind: 'downgrade', args: { to } }, reason);
  return null;
}

function isAbove(version: string | null, than: EtcdVersion): boolean {
  const parsed = readEtcdVersion(version);
  return parsed !== null && parsed.minor > than.minor;
}

const nameOf = ({ major, minor }: EtcdVersion): string => `${major}.${minor}`;
