import { withDeadline } from '../../base/deadline.ts';
import { runningClock } from '../../base/running-clock.ts';
import { compareUint64, highestUint64 } from '../../protocol/identifiers.ts';
import { extraScanMs } from '../../protocol/long-scans.ts';
import type { OldSurvey } from '../../protocol/record/move.ts';
import { countVotes, type OldVote } from '../../reconcile/recovery/old-votes.ts';
import type { OldState } from '../../reconcile/recovery/requests.ts';
import { type OldEtcdPorts, QUORUM_MS_MAX, type Reached, reachMember, reachVoters } from './old-members.ts';

/* Asks every voter of a move's old cluster what it holds (rule M3). */

const HASH_MS_MAX = 10_000;
/** A compaction between two answers makes their hashes incomparable. */
const ROUNDS_MAX = 3;
const ELECTIONS = [
  Buffer.from('/registry/leases/kube-system/'),
  Buffer.from('/registry/leases/kube-system0'),
] as const;

type Timed = OldVote & { readonly tookMs: number };

/** @param isUrgent whether the clients are held. Otherwise the members hash in turn, because a hash stops one (rule H6). */
export async function surveyOld(
  ports: OldEtcdPorts,
  {
    from,
    first,
    isUrgent,
  }: { readonly from: readonly string[]; readonly first: Reached; readonly isUrgent: boolean },
  signal: AbortSignal,
): Promise<Pick<OldState, 'survey' | 'hashed' | 'disagreement'>> {
  const startedAtMs = ports.clock.monotonicMs();
  const { listed, reached, isDirect } = await reachVoters(ports, from, first, signal);
  const v2 = await v2KeysOf(ports, reached, signal);
  const { keys } = await first.client.keySizes(ELECTIONS[0], 2, signal, ELECTIONS[1]);
  const reachedMs = ports.clock.monotonicMs() - startedAtMs;
  let votes: readonly Timed[] = [];
  for (let round = 1; round <= ROUNDS_MAX && !areComparable(votes, reached); round += 1)
    votes = await askRound(ports, reached, isUrgent, signal).catch((error: unknown) =>
      round < ROUNDS_MAX && !signal.aborted ? [] : Promise.reject(error),
    );
  const { hashed, disagreement, ...counted } = countVotes(votes, listed);
  const tookMs = Math.round(reachedMs + Math.max(0, ...votes.map((vote) => vote.tookMs)));
  return {
    survey: { ...counted, v2, isDirect, hasElections: keys.length > 0, tookMs },
    hashed,
    disagreement,
  };
}

function areComparable(votes: readonly OldVote[], reached: readonly Reached[]): boolean {
  return votes.length === reached.length && new Set(votes.map((vote) => vote.compactRevision)).size === 1;
}

/** A member that fails has no vote. Rejects if all fail. */
async function askRound(
  ports: OldEtcdPorts,
  voters: readonly Reached[],
  isUrgent: boolean,
  signal: AbortSignal,
): Promise<readonly Timed[]> {
  const clock = runningClock(ports.clock);
  const statusOf = async ({ url, status }: Reached): Promise<Reached['status']> =>
    (await reachMember(ports, url, status.clusterId, signal)).status;
  const members = await successesOf(
    voters.map(async (voter) => ({
      ...voter,
      status: await statusOf(voter),
      users: await withDeadline(clock, HASH_MS_MAX, signal, (within) => voter.client.authState(within)),
    })),
  );
  const wanted = highestUint64(members.map(({ status }) => status.revision));
  const voteOf = async (member: (typeof members)[number]): Promise<Timed> => {
    const { url, client, status, users } = member;
    const startedAtMs = clock.monotonicMs();
    // After a linearizable read, only a member that lacks writes is short of a revision that another had before.
    const own = (await statusOf(member)).revision;
    const revision = compareUint64(own, wanted) < 0 ? own : wanted;
    const limitMs = HASH_MS_MAX + extraScanMs(status);
    const hash = await withDeadline(clock, limitMs, signal, (within) => client.hashKv(revision, within));
    const tookMs = clock.monotonicMs() - startedAtMs;
    return { id: status.memberId, url, users, revision, reached: status.revision, ...hash, tookMs };
  };
  const votes: Promise<Timed>[] = [];
  for (const member of members) {
    votes.push(voteOf(member));
    if (!isUrgent) await Promise.allSettled(votes);
  }
  return await successesOf(votes);
}

async function successesOf<T>(tries: readonly Promise<T>[]): Promise<readonly T[]> {
  const values = (await Promise.allSettled(tries)).flatMap((one) =>
    one.status === 'fulfilled' ? [one.value] : [],
  );
  return values.length > 0 ? values : await Promise.all(tries);
}

/** `--enable-v2` is a flag of each member, so one that serves the API speaks for all. */
export async function v2KeysOf(
  { clock }: OldEtcdPorts,
  voters: readonly Reached[],
  signal: AbortSignal,
): Promise<OldSurvey['v2']> {
  const answers = await Promise.all(
    voters.map(({ client }) =>
      withDeadline(runningClock(clock), QUORUM_MS_MAX, signal, (within) => client.v2Keys(within)).catch(
        () => 'unreadable',
      ),
    ),
  );
  return (['some', 'none', 'unreadable'] as const).find((answer) => answers.includes(answer)) ?? 'off';
}
