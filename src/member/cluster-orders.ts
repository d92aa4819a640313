import { type EtcdClient, EtcdError } from '../etcd/port.ts';
import { includesAddress } from '../protocol/launch.ts';
import type { EtcdMember } from '../protocol/member-status.ts';
import type { OrderBody } from '../protocol/orders.ts';
import type { ProxyNotice } from './proxy-notice.ts';

export type ClusterOrder = OrderBody & {
  readonly kind: `member-${'add' | 'remove' | 'promote' | 'update'}` | 'move-leader' | 'downgrade';
};

/** The timeout for a cluster change. It slightly exceeds etcd's request timeout (5 s plus two election timeouts). */
export const CLUSTER_ORDER_MS_MAX = 8_000;

/**
 * Applies a cluster change through the local etcd. Also succeeds if the change was already applied. Resolves with the
 * member ID when a member is added. Rejects with an `EtcdError` or a {@link VotersError}.
 */
export async function changeCluster(
  client: EtcdClient,
  { kind, args }: ClusterOrder,
  notice: ProxyNotice,
  signal: AbortSignal,
): Promise<string | null> {
  switch (kind) {
    case 'member-add':
      return await add(client, args, signal);
    case 'member-remove': {
      const members = await confirmedMembers(client, signal);
      if (!members.some((member) => member.id === args.memberId)) return null;
      assertVoters(members, args.voters);
      await ignoring('member-not-found', async () => await client.memberRemove(args.memberId, signal));
      return null;
    }
    case 'member-promote':
      await promote(client, args, signal);
      return null;
    case 'member-update':
      await updatePeerUrl(client, args, signal);
      return null;
    case 'move-leader': {
      const status = await client.status(signal);
      const { leaderId, memberId } = status;
      // Only the current leader can transfer leadership.
      if (leaderId === memberId && memberId !== args.memberId) {
        await ignoring('not-leader', () =>
          notice.during(status, () => client.moveLeader(args.memberId, signal)),
        );
      }
      return null;
    }
    case 'downgrade': {
      const { to } = args;
      if (to === null) await ignoring('no-downgrade', async () => await client.cancelDowngrade(signal));
      else await ignoring('downgrade-enabled', async () => await client.enableDowngrade(to, signal));
      return null;
    }
  }
}

/** Returns a member list that includes every committed change. Fails if the cluster has no quorum. */
async function confirmedMembers(client: EtcdClient, signal: AbortSignal): Promise<readonly EtcdMember[]> {
  await client.confirmQuorum(signal);
  return await client.members(signal);
}

/** Throws if the voters have changed since the scheduler checked that the order was safe (invariant S1). */
function assertVoters(members: readonly EtcdMember[], expected: readonly string[]): void {
  const found = members.filter((member) => !member.isLearner).map((member) => member.id);
  if (found.length === expected.length && found.every((id) => expected.includes(id))) return;
  throw new VotersError(
    `the voters are ${found.join(', ')}, but the scheduler expected ${expected.join(', ')}`,
  );
}

/** The voters have changed since the scheduler issued the order. */
export class VotersError extends Error {
  override readonly name = 'VotersError';
}

/**
 * Promotes a learner. Checks the member list first, because a request to promote an unknown ID times out if it is sent
 * to a follower.
 */
async function promote(
  client: EtcdClient,
  { memberId, voters }: { readonly memberId: string; readonly voters: readonly string[] },
  signal: AbortSignal,
): Promise<void> {
  const members = await confirmedMembers(client, signal);
  if (!listedMember(members, memberId).isLearner) return;
  assertVoters(members, voters);
  await ignoring('not-a-learner', async () => await client.memberPromote(memberId, signal));
}

/** Refuses a learner, because etcd before 3.5.31 and 3.6.12 turns an updated learner into a voter. */
async function updatePeerUrl(
  client: EtcdClient,
  { memberId, peerUrl, voters }: (OrderBody & { readonly kind: 'member-update' })['args'],
  signal: AbortSignal,
): Promise<void> {
  const members = await confirmedMembers(client, signal);
  const { peerUrls, isLearner } = listedMember(members, memberId);
  if (peerUrls.join() === peerUrl) return;
  if (isLearner) throw new VotersError(`member ${memberId} is a learner`);
  assertVoters(members, voters);
  await client.memberUpdate(memberId, peerUrl, signal);
}

function listedMember(members: readonly EtcdMember[], memberId: string): EtcdMember {
  const member = members.find((one) => one.id === memberId);
  if (member !== undefined) return member;
  throw new EtcdError('member-not-found', `member ${memberId} is not in the member list`);
}

/** Adds a learner. Retries are safe, because nothing is added if the peer URL is already in use (invariant S2). */
async function add(
  client: EtcdClient,
  { peerUrl, voters }: { readonly peerUrl: string; readonly voters: readonly string[] },
  signal: AbortSignal,
): Promise<string> {
  const atUrl = (members: readonly EtcdMember[]) =>
    members.find((member) => includesAddress(member.peerUrls, peerUrl))?.id;
  const before = await confirmedMembers(client, signal);
  const known = atUrl(before);
  if (known !== undefined) return known;
  assertVoters(before, voters);
  try {
    return (await client.memberAddLearner(peerUrl, signal)).memberId;
  } catch (error) {
    if (!(error instanceof EtcdError) || error.code !== 'peer-url-exists') throw error;
    const added = atUrl(await confirmedMembers(client, signal));
    if (added === undefined) throw error;
    return added;
  }
}

async function ignoring(code: EtcdError['code'], work: () => Promise<void>): Promise<void> {
  try {
    await work();
  } catch (error) {
    if (!(error instanceof EtcdError && error.code === code)) throw error;
  }
}
