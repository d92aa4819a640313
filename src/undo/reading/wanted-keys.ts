import { RestoreError } from '../../backup/restore/restore-error.ts';
import { changedKeysIn } from '../history/changed-keys.ts';
import { type RevisionChanges, revisionsIn } from '../history/changes.ts';
import { type Entry, pairsOf } from '../history/entry.ts';
import { type PastKeys, spool } from '../history/keys-at.ts';
import { COMPARED_REVISIONS_MAX } from '../history/later-values.ts';
import type { Selection } from '../history/selection.ts';
import { desiredStateOf } from '../kubernetes/generations.ts';
import { objectKeyOf } from '../kubernetes/keys.ts';
import type { UndoRequest } from '../request.ts';
import type { Choices, Until } from '../treatment.ts';
import { nameKey, type OtherValue, type OtherValues } from './other-values.ts';
import { digestOf, findSecondLives } from './second-lives.ts';
import { type KeyDeletion, type TracedKeys, type TraceOptions, tracePeriod } from './traced-keys.ts';

/* Decides which value each key is to get, and names the keys for which the operator may have meant another (rule H10). */

/** Nobody misses the short-lived keys that came and went within the period. */
const EXAMPLES_MAX = 5;

export interface WantedKeys extends Pick<Choices, 'until' | 'deletions'> {
  readonly past: AsyncIterable<Entry>;
  readonly selection: Selection;
  /** Is called for each key that is to be written. */
  readonly onWrite: (key: Buffer, isMissing: boolean) => void;
  /** Complete once the undo is planned. */
  readonly others: OtherValues;
  /** Why `others` may lack keys, or `null`. */
  readonly notCompared: string | null;
  readonly close: () => Promise<void>;
}

/**
 * @param past the selected keys at the point
 * @param isNamed whether the operator has asked for this very key
 */
export async function findWantedKeys(
  options: TraceOptions,
  past: PastKeys,
  request: UndoRequest,
  isNamed: (key: Buffer) => boolean,
): Promise<WantedKeys> {
  if (request.beforeDeletion) return await keysBeforeDeletion(options, past, request, isNamed);
  return await keysAtPoint(options, past, request);
}

/** Without a log, nothing is known of other values. */
export function keysWithoutLog(past: PastKeys, selection: Selection): WantedKeys {
  return {
    past,
    selection,
    until: null,
    deletions: null,
    others: new Map(),
    notCompared: null,
    onWrite: () => undefined,
    close: async () => undefined,
  };
}

async function keysAtPoint(options: TraceOptions, past: PastKeys, request: UndoRequest): Promise<WantedKeys> {
  const { history, selection, until: revision } = options;
  const { keys, ancestry, after } = await tracePeriod(options, past, COMPARED_REVISIONS_MAX);
  const others: OtherValues = new Map();
  if (!request.prune) nameNewKeys(keys, others);
  others.delete('routine');

  const onWrite = (key: Buffer, isMissing: boolean): void => {
    const deletion = isMissing ? keys.find(key) : null;
    if (deletion?.isChanged) nameKey(others, { why: 'changed', key, revision: deletion.before });
  };

  const until =
    revision === null
      ? null
      : await readUntil(
          revisionsIn({ after, last: revision }, ancestry, selection, history),
          revision,
          options,
        );

  const close = async (): Promise<void> => undefined;
  return { past, selection, until, deletions: null, others, notCompared: keys.problem, onWrite, close };
}

async function readUntil(
  period: AsyncIterable<RevisionChanges>,
  revision: bigint,
  { etcdPrefixes }: TraceOptions,
): Promise<Until> {
  const desiredIn = ({ key, value }: Pick<Entry, 'key' | 'value'>): string | null => {
    const object = objectKeyOf(key, etcdPrefixes);
    return object && desiredStateOf(object, value);
  };

  const atEnd = new Map<string, string>();
  const existed = await changedKeysIn(period, (change) => {
    const desired = desiredIn(change);
    if (desired === null) atEnd.delete(change.key.toString());
    else atEnd.set(change.key.toString(), desired);
  });

  const isStillDesired = (past: Entry | null, present: Entry): boolean => {
    const desired = atEnd.get(present.key.toString());
    return desired === desiredIn(present) && (past === null || desired !== desiredIn(past));
  };
  return { revision, existed, isStillDesired };
}

/** Selects the keys whose deletion began in the period, each with the value that it had then. */
async function keysBeforeDeletion(
  options: TraceOptions,
  past: PastKeys,
  request: UndoRequest,
  isNamed: (key: Buffer) => boolean,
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
    if (deletion === null || deletion.isNew) return null;
    return isRoutine(deletion, request) && !isNamed(key) ? null : deletion;
  };

  const wanted = { ...selection, has: (key: Buffer) => findWanted(key) !== null };

  const others: OtherValues = new Map();
  for await (const { key } of past) {
    const deletion = keys.find(key);
    const beforeMark = deletion === null ? keys.beforePossibleMark(key) : null;
    if (beforeMark !== null) nameKey(others, { why: 'mayBeMarked', key, revision: beforeMark });
    const isEvent = objectKeyOf(key, options.etcdPrefixes)?.resource === 'events';
    if (deletion !== null && !wanted.has(key) && !isEvent)
      nameKey(others, { why: 'routine', key, revision: deletion.before });
  }
  nameNewKeys(keys, others);

  const secondLives = await findSecondLives(options, period, wanted, COMPARED_REVISIONS_MAX);
  const changed = await spool(await history.work.newFile('result'), history.signal, async (note) => {
    for await (const changes of revisionsIn(period, period.ancestry, selection, history)) {
      for (const { key, keyValue } of changes.events) {
        const deletion = findWanted(key);
        if (deletion !== null && changes.revision <= deletion.before) await note(key, keyValue);
      }
    }
  });

  /** The revision at which a key got another value in a second life. Each is known before its key is planned. */
  const newer = new Map<string, bigint>();
  async function* values(): AsyncGenerator<Entry> {
    for await (const { key, before, after } of pairsOf(past, changed)) {
      if (before === null || !wanted.has(key)) continue;

      const entry = after ?? before;
      const name = key.toString('latin1');
      const life = secondLives.lives.get(name);
      if (life !== undefined && life.digest !== digestOf(objectKeyOf(key, options.etcdPrefixes), entry.value))
        newer.set(name, life.revision);
      yield entry;
    }
  }

  const onWrite = (key: Buffer, isMissing: boolean): void => {
    const deletion = keys.find(key);
    if (deletion?.doubtfulWrite != null)
      nameKey(others, guessAbout(key, deletion.before, deletion.doubtfulWrite));

    const written = newer.get(key.toString('latin1'));
    if (isMissing && written !== undefined) nameKey(others, { why: 'deletedTwice', key, revision: written });
  };
  const existed = (key: Buffer): boolean => (newer.get(key.toString('latin1')) ?? 0n) > period.last;

  return {
    past: values(),
    selection: wanted,
    until: revision === null ? null : { revision, existed, isStillDesired: () => false },
    deletions: keys,
    others,
    notCompared: secondLives.problem,
    onWrite,
    close: changed.close,
  };
}

/** A lock that has been released must not come back. But whoever names a single key wants it. */
function isRoutine({ isSteady, start }: KeyDeletion, { expired }: UndoRequest): boolean {
  return isSteady || (start.isLeased && !expired);
}

function nameNewKeys(keys: TracedKeys, others: OtherValues): void {
  for (const { key, revision } of keys.newKeys) {
    const deletion = keys.find(key);
    if (deletion === null) continue;

    const why = deletion.isSteady || deletion.start.isLeased ? 'routine' : 'created';
    // A key that was created after its Namespace was marked has no value from before that.
    const other = { why, key, revision: deletion.isChanged ? deletion.before : revision } as const;
    nameKey(others, other, why === 'routine' ? EXAMPLES_MAX : undefined);
  }
}

/** @param before the revision whose value the key gets */
function guessAbout(key: Buffer, before: bigint, write: bigint): OtherValue {
  if (write > before) return { why: 'guessedMark', key, revision: write };
  return { why: 'guessedEdit', key, revision: write - 1n };
}
