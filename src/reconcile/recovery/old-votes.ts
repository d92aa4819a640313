import { printable } from '../../base/printable-text.ts';
import type { EtcdMember } from '../../protocol/member-status.ts';
import type { OldSurvey } from '../../protocol/record/move.ts';
import { type Answer, judge } from '../members/comparison.ts';
import { quorumOf } from '../quorum.ts';
import type { OldState } from './requests.ts';

/* Decides which data the old cluster of a move vouches for (rule M3). */

export interface OldVote extends Answer {
  readonly id: string;
  readonly url: string;
  /** `null` if etcd does not tell. */
  readonly users: { readonly isEnabled: boolean; readonly revision: bigint } | null;
}

type Count = Pick<OldSurvey, 'voters' | 'agreeing' | 'differing'> & Pick<OldState, 'hashed' | 'disagreement'>;

const NAME_LENGTH_MAX = 100;
export const SILENT_ON_USERS = 'the old cluster does not tell whether its users have changed';

/** The data is that of a majority. If those that answer are no majority, they must all have the same. */
export function countVotes(votes: readonly OldVote[], voters: readonly EtcdMember[]): Count {
  const contents = votes.map(({ hash, users }) => `${hash} ${users?.revision} ${users?.isEnabled}`);
  // etcd's hash leaves the users out, so each distinct pair of both gets a number, which stands for the hash.
  const answers = new Map(
    votes.map((vote, at) => [vote.id, { ...vote, hash: contents.indexOf(contents[at] ?? '') }]),
  );
  const { sound, objection } = judge(answers, voters.length, []);
  const areEqual =
    new Set(votes.map((vote, at) => `${vote.revision} ${vote.compactRevision} ${contents[at]}`)).size === 1;
  const agreeing = areEqual ? votes : votes.filter(({ id }) => sound.has(id));
  const differing = votes
    .filter((vote) => !agreeing.includes(vote))
    .map(({ id }) => ({
      id,
      name: printable((voters.find((one) => one.id === id)?.name ?? '').slice(0, NAME_LENGTH_MAX)),
    }));
  const count = { voters: voters.length, agreeing: agreeing.map(({ url }) => url), differing };
  const [one] = agreeing;
  if (one === undefined) {
    const why = objection ?? `no majority of the ${voters.length} voters agrees`;
    const disagreement = `the old members ${namesOf(count)} differ in their keys or users, and ${why}. Compare them with etcdctl endpoint hashkv`;
    return { ...count, disagreement };
  }
  if (one.users === null) return { ...count, disagreement: SILENT_ON_USERS };
  return {
    ...count,
    hashed: { revision: one.revision, compactRevision: one.compactRevision, hash: one.hash },
  };
}

export const hasMajority = ({ agreeing, voters }: OldSurvey): boolean => agreeing.length >= quorumOf(voters);

const namesOf = ({ differing }: Pick<OldSurvey, 'differing'>): string =>
  differing.map(({ id, name }) => `${name} (${id})`).join(', ');

/** What the rehearsal and the report say about the vote, if there is anything to say. */
export function remarksOn(survey: OldSurvey): readonly string[] {
  const { agreeing, voters, differing } = survey;
  if (!hasMajority(survey))
    return [
      `the data is not compared with a majority, because only ${agreeing.length} of ${voters} old voters can be reached`,
    ];
  const silent = voters - agreeing.length - differing.length;
  const remarks: string[] = [];
  if (differing.length > 0)
    remarks.push(
      `the data of the old member ${namesOf(survey)} differs from the majority’s, and is not used`,
    );
  if (silent > 0) remarks.push(`${silent} of ${voters} old voters cannot be reached, but a majority agrees`);
  return remarks;
}
