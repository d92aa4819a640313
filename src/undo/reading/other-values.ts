/** Why an undo names a key. */
type Reason =
  /** The key was created after the chosen moment, and deleted again. */
  | 'created'
  /** It was changed between the chosen moment and its deletion. */
  | 'changed'
  /** It came back after its first deletion, got another value, and was deleted again. */
  | 'deletedTwice'
  /** Keys like it are created and deleted all the time, or it had a lease. */
  | 'routine'
  /** Its last write cannot be read, and is taken for a mark. */
  | 'guessedMark'
  /** Its last write cannot be read, and is taken for an edit. */
  | 'guessedEdit'
  /** It still exists and is left alone, but a write that cannot be read may have marked it. */
  | 'mayBeMarked';

/** A value that a key does not get, although the operator may have meant it (rule H10). */
export interface OtherValue {
  readonly why: Reason;
  readonly key: Buffer;
  /** The key has that value at this revision. */
  readonly revision: bigint;
}

/** The first keys for each reason, and how many there are. */
export type OtherValues = Map<Reason, { count: number; readonly first: OtherValue[] }>;

const NAMED_MAX = 100;

export function nameKey(all: OtherValues, { why, key, revision }: OtherValue, namedMax = NAMED_MAX): void {
  const named = all.get(why) ?? { count: 0, first: [] };
  named.count += 1;
  if (named.first.length < namedMax) named.first.push({ why, key: Buffer.from(key), revision });
  all.set(why, named);
}
