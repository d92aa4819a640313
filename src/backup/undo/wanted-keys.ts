import { changedKeysIn } from '../history/changed-keys.ts';
import { revisionsIn } from '../history/changes.ts';
import { type Entry, pairsOf } from '../history/entry.ts';
import { type PastKeys, spool } from '../history/keys-at.ts';
import { RestoreError } from '../restore/restore-error.ts';
import { type KeyDeletion, type TracedKeys, type TraceOptions, tracePeriod } from './traced-keys.ts';
import type { UndoChoices, UndoPlanOptions } from './undo-plan.ts';

/* Decides which value each key is to get, and names the keys for which the operator may have meant another (rule H10). */

/** Why an undo names a key, and the revision at which the key has the value that it does not get. */
export interface OtherValue {
  readonly why: /** The key was created after the chosen moment, and deleted again. */
    | 'created'
    /** It was changed between the chosen moment and its deletion. */
    | 'changed'
    /** Keys like it are created and deleted all the time, or it had a lease. */
    | 'routine'
    /** Its last write cannot be read, and is taken for a mark. */
    | 'guessedMark'
    /** Its last write cannot be read, and is taken for an edit. */
    | 'guessedEdit';
  readonly key: Buffer;
  readonly revision: bigint;
}

/** The first keys for each reason, and how many there are. */
export type OtherValues = Map<OtherValue['why'], { count: number; readonly first: OtherValue[] }>;
const NAMED_MAX = 100;
/** Nobody misses the short-lived keys that came and went within the period. */
const EXAMPLES_MAX = 5;

/** An undo to one moment reads the later log only to warn. This many revisions take about half a minute. */
const COMPARED_REVISIONS_MAX = 1_000_000n;

export interface WantedKeys
  extends Pick<UndoPlanOptions, 'past' | 'selection' | 'onMissing'>,
    Pick<UndoChoices, 'until' | 'deletions'> {
  /** Complete once the undo is planned. */
  readonly others: OtherValues;
  /** Why `others` may lack keys, or `null`. */
  readonly notCompared: string | null;
  close(): Promise<void>;
}

interface Request extends Pick<UndoChoices, 'prune' | 'expired'> {
  readonly beforeDeletion: boolean;
  readonly scope: { readonly kind: string };
}

/** @param past the selected keys at the point */
export async function findWantedKeys(
  options: TraceOptions,
  past: PastKeys,
  request: Request,
): Promise<WantedKeys> {
  if (request.beforeDeletion) return await keysBeforeDeletion(options, past, request);
  return await keysAtPoint(options, past, request);
}

async function keysAtPoint(options: TraceOptions, past: PastKeys, request: Request): Promise<WantedKeys> {
  const { history, selection, until: revision } = options;
  const { keys, ancestry, after } = await tracePeriod(options, past, COMPARED_REVISIONS_MAX);
  const others: OtherValues = new Map();
  if (!request.prune) nameNewKeys(keys, others);
  others.delete('routine');

  const onMissing = (key: Buffer): void => {
    const deletion = keys.find(key);
    if (deletion?.isChanged) nameKey(others, { why: 'changed', key, revision: deletion.before });
  };

  let until: WantedKeys['until'] = null;
  if (revision !== null)
    until = {
      revision,
      existed: await changedKeysIn({ after, last: revision }, ancestry, selection, history),
    };

  const close = async (): Promise<void> => undefined;
  return { past, selection, until, deletions: null, others, notCompared: keys.problem, onMissing, close };
}

/** Selects the keys whose deletion began in the period, each with the value that it had then. */
async function keysBeforeDeletion(
  options: TraceOptions,
  past: PastKeys,
  request: Request,
): Promise<WantedKeys> {
  const { history, selection, until: revision } = options;
  const period = await tracePeriod(options, past);
  const { keys } = period;
  if (keys.problem !== null) {
    throw new RestoreError('unreachable', `the deletions of this period are not known: ${keys.problem}`, {
      hint: 'Choose a period without a gap, or leave out --before-deletion to get the values at --to.',
    });
  }

  const findWanted = (key: Buffer): KeyDeletion | null => {
    const deletion = keys.find(key);
    return deletion === null || deletion.isNew || isLeftAsRoutine(deletion, request) ? null : deletion;
  };

  const others: OtherValues = new Map();
  for await (const { key } of past) {
    const deletion = keys.find(key);
    if (deletion === null) continue;

    const { before, doubtfulWrite } = deletion;
    if (findWanted(key) === null) nameKey(others, { why: 'routine', key, revision: before });
    else if (doubtfulWrite !== null) nameKey(others, guessAbout(key, before, doubtfulWrite));
  }
  nameNewKeys(keys, others);

  const changed = await spool(await history.work.newFile('result'), history.signal, async (note) => {
    for await (const changes of revisionsIn(period, period.ancestry, selection, history)) {
      for (const { key, keyValue } of changes.events) {
        const deletion = findWanted(key);
        if (deletion !== null && changes.revision <= deletion.before) await note(key, keyValue);
      }
    }
  });

  async function* values(): AsyncGenerator<Entry> {
    for await (const { key, before, after } of pairsOf(past, changed))
      if (before !== null && findWanted(key) !== null) yield after ?? before;
  }

  return {
    past: values(),
    selection: { ...selection, has: (key) => findWanted(key) !== null },
    until: revision === null ? null : { revision, existed: () => false },
    deletions: keys,
    others,
    notCompared: null,
    onMissing: () => undefined,
    close: changed.close,
  };
}

/** A lock that has been released must not come back. But whoever names a single key wants it. */
function isLeftAsRoutine({ isSteady, start }: KeyDeletion, { scope, expired }: Request): boolean {
  return scope.kind !== 'key' && (isSteady || (start.isLeased && !expired));
}

function nameNewKeys(keys: TracedKeys, others: OtherValues): void {
  for (const { key, revision } of keys.newKeys) {
    const deletion = keys.find(key);
    if (deletion === null) continue;

    const why = deletion.isSteady || deletion.start.isLeased ? 'routine' : 'created';
    // A key that was created after its Namespace was marked has no value from before that.
    const other = { why, key, revision: deletion.isChanged ? deletion.before : revision } as const;
    nameKey(others, other, why === 'routine' ? EXAMPLES_MAX : NAMED_MAX);
  }
}

/** @param before the revision whose value the key gets */
function guessAbout(key: Buffer, before: bigint, write: bigint): OtherValue {
  if (write > before) return { why: 'guessedMark', key, revision: write };
  return { why: 'guessedEdit', key, revision: write - 1n };
}

function nameKey(all: OtherValues, { why, key, revision }: OtherValue, namedMax = NAMED_MAX): void {
  const named = all.get(why) ?? { count: 0, first: [] };
  named.count += 1;
  if (named.first.length < namedMax) named.first.push({ why, key: Buffer.from(key), revision });
  all.set(why, named);
}
