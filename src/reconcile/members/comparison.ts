import { compareUint64 } from '../../protocol/identifiers.ts';
import type { KvHashAt, MemberStatus } from '../../protocol/member-status.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { isCorrupt } from '../losses.ts';
import { type Facts, freshStatus, viewOf } from '../pass.ts';
import { quorumOf } from '../quorum.ts';

/*
 * Judges the members' data, for the routine check, a CORRUPT alarm and a refused start alike (rule E8). Members are
 * known by their seat IDs. `src/framework/members/data-comparison.ts` asks the questions.
 */

/** A member's hash at the revision that was asked for, or at its last one if it has applied that far and has fewer. */
export interface Answer extends KvHashAt {
  /** The revision that it had when it was asked. A member whose answer ends before that lacks writes that it has. */
  readonly reached: string;
}

/** The answers to one question. The hash in a supervisor's status belongs to an earlier one, and is never used. */
export interface Comparison {
  readonly question: string;
  /** How many times in a row the question has been asked. */
  readonly tries: number;
  readonly asked: ReadonlyMap<string, { readonly process: string; readonly answer: Answer | null }>;
}

export interface SeenData {
  /** The latest comparison for the record's doubt. */
  readonly comparison: Comparison | null;
  /** The slots that have not been shown to be right since a comparison last found a difference. */
  readonly suspects: readonly string[];
  /**
   * The members that have joined, or received a snapshot, since all were last found equal. They may only repeat their
   * source's damage (rule E9).
   */
  readonly copies: readonly string[];
}

export interface Verdict {
  /** The members that are shown to be right: a majority of the voters, or none. */
  readonly sound: ReadonlySet<string>;
  /** The members that differ from the majority. If there is none, those that differ from any other. */
  readonly differing: ReadonlySet<string>;
  /** Why the majority may be the one that is wrong. */
  readonly objection: string | null;
  /** The members that equal the one that an operator trusts. That lets them run, but condemns no other (rule H3). */
  readonly likeTrusted?: ReadonlySet<string>;
}

const keyOf = (one: Answer): string => `${one.revision} ${one.compactRevision} ${one.hash}`;

export function judge(
  answers: ReadonlyMap<string, Answer>,
  voters: number,
  copies: readonly string[],
): Verdict {
  const groups = Map.groupBy(answers, ([, one]) => keyOf(one));
  const majority = [...groups.values()].find(({ length }) => length >= quorumOf(voters)) ?? [];
  const others = majority.length > 0 ? majority : [...answers];
  const differing = [...answers].filter(([, one]) => others.some(([, other]) => doDiffer(one, other)));
  let objection: string | null = null;
  if (majority.length > 0 && differing.length > 0) {
    if (majority.filter(([id]) => !copies.includes(id)).length < quorumOf(voters))
      objection =
        'the majority includes a new member or one that received a snapshot, which may have copied the damage';
    if (differing.some(([, one]) => majority.some(([, other]) => lacksWritesOf(other, one))))
      objection = 'the majority lacks writes that another member has';
  }
  const sound = new Set(objection === null ? majority.map(([id]) => id) : []);
  return { sound, differing: new Set(differing.map(([id]) => id)), objection };
}

const lacksWritesOf = (one: Answer, other: Answer): boolean => compareUint64(one.revision, other.reached) < 0;

function doDiffer(one: Answer, other: Answer): boolean {
  const isComparable = one.revision === other.revision && one.compactRevision === other.compactRevision;
  return isComparable ? one.hash !== other.hash : lacksWritesOf(one, other) || lacksWritesOf(other, one);
}

export interface Participant {
  readonly seat: Seat;
  readonly status: MemberStatus;
  readonly process: string;
}

export interface Question {
  readonly id: string;
  /** The voters that run. */
  readonly running: readonly Participant[];
  /** A member that etcd refuses to start. It has answered with the hash in the refusal, which sets the revision. */
  readonly refused: Participant | undefined;
}

export function questionOf(facts: Facts): Question {
  const { seats, space, epoch } = facts.record;
  const members = seats.flatMap((seat) => {
    const status = freshStatus(facts, seat);
    const canAnswer = status !== null && !isCorrupt(seat);
    return canAnswer ? [{ seat, status, process: processOf(status) }] : [];
  });
  const running = members.filter(
    ({ status: { phase, probe } }) =>
      phase === 'running' && probe?.clusterId === epoch.clusterId && !probe.isLearner,
  );
  const refused = members.find(
    ({ seat, status }) => status.refusal !== undefined && space?.doubt?.refused[seat.id] !== undefined,
  );
  return { id: `${space?.doubt?.id} ${refused?.process}`, running, refused };
}

/** A member that etcd keeps refusing is the same from one attempt to the next, because its data does not change. */
export function processOf({ task, etcd, refusal }: MemberStatus): string {
  return `${task} ${refusal === undefined ? etcd?.pid : `refused with ${refusal.hash}`}`;
}

export function isAnswered({ id, running }: Question, comparison: Comparison): boolean {
  const { question, asked } = comparison;
  return question === id && running.every(({ seat, process }) => asked.get(seat.id)?.process === process);
}

/** Returns `null` unless the record has a doubt, and every voter that runs has been asked since its last cause arose. */
export function verdictOf(facts: Facts, voters: ReadonlySet<string>): Verdict | null {
  const { seats, space } = facts.record;
  const { comparison = null, copies = [] } = facts.seen.data ?? {};
  if (space?.doubt === undefined || comparison === null || !isAnswered(questionOf(facts), comparison))
    return null;
  const [answers, withLearners] = [new Map<string, Answer>(), new Map<string, Answer>()];
  for (const seat of seats) {
    const [given, status] = [comparison.asked.get(seat.id), viewOf(facts, seat)?.status];
    const isCurrent = status != null && seat.taskEnd === null && given?.process === processOf(status);
    if (!isCurrent || given.answer === null) continue;
    withLearners.set(seat.id, given.answer);
    if (voters.has(seat.data?.memberId ?? '')) answers.set(seat.id, given.answer);
  }
  const verdict = judge(answers, voters.size, copies);
  const { refused, trusted } = space.doubt;
  // No majority outweighs a member that has disagreed and has not been heard, or one that an operator trusts.
  const isDisputed =
    seats.some(
      ({ id, lost, data }) =>
        id in refused && lost === null && voters.has(data?.memberId ?? '') && !answers.has(id),
    ) ||
    (trusted !== undefined && !verdict.sound.has(trusted));
  const standard = answers.get(trusted ?? '');
  const alike = [...withLearners].filter(
    ([, one]) => standard !== undefined && keyOf(one) === keyOf(standard),
  );
  const likeTrusted = new Set(alike.map(([id]) => id));
  return { ...verdict, sound: isDisputed ? new Set() : verdict.sound, likeTrusted };
}
