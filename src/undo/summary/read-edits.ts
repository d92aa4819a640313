import { earlierOf, laterOf } from '../../backup/backend/revision-key.ts';
import { revisionOf } from '../../backup/log/full.ts';
import { isDataError } from '../../backup/recovery/unusable-source.ts';
import { withHoles } from '../../backup/restore/ancestry.ts';
import { CodedError, hasCode } from '../../base/errors.ts';
import { historyOf, type Period, RECENT_REVISIONS } from '../history/changes.ts';
import type { Entry } from '../history/entry.ts';
import type { FoundScope, History } from '../history/history.ts';
import { RecordSpool } from '../history/record-spool.ts';
import { narrowed } from '../history/selection.ts';
import type { Decryption } from '../kubernetes/decryption.ts';
import { EditLog, editableIn, type LoggedEdit } from './edit-log.ts';
import { sieveOfEdits } from './edit-marks.ts';
import type { Edit } from './edits.ts';

/** What it takes to name the fields of an edit. */
export interface EditMeans {
  /** Lends the archive with a work directory, which no other reading of the log needs. */
  readonly withFiles: <T>(use: (history: History) => Promise<T>) => Promise<T>;
  readonly decryption: Decryption | null;
}

interface EditReading extends Pick<FoundScope, 'selection' | 'etcdPrefixes'> {
  readonly history: History;
  readonly decryption: Decryption | null;
  /** Whether the values from before the period are read, from a full backup and the log that follows it. */
  readonly readsBackup: boolean;
  readonly onEncrypted?: () => void;
}

/** A summary reads no more than this to name fields, which takes about a second. */
const QUICK = { backupBytes: 128 * 1024 ** 2, revisions: 200_000n } as const;

export async function* readEdits(period: Period, reading: EditReading): ReturnType<EditLog['read']> {
  const { history, etcdPrefixes, decryption, onEncrypted } = reading;
  const selection = editableIn(reading.selection, etcdPrefixes);

  const keysAt = async function* (revision: bigint): AsyncGenerator<Entry> {
    if (!reading.readsBackup) return;
    try {
      const plan = await history.plan(String(revision), period.ancestry.epoch.document.epoch);
      const keys = await history.keysAt(plan, selection);
      yield* keys;
      await keys.close();
    } catch (error) {
      // The edits then say that a value is not in the archive.
      if (!isDataError(error)) throw error;
    }
  };

  const values = new RecordSpool(await history.work.newFile('result'));
  yield* new EditLog({ etcdPrefixes, decryption, values, keysAt, onEncrypted }).read(
    historyOf(period, { ...selection, sieve: sieveOfEdits(etcdPrefixes) }, history),
  );
}

/** Adds the program and the fields to a summary's edits, as far as that is quick. */
export async function withDetails(
  edits: readonly Edit[],
  summary: Pick<FoundScope, 'selection' | 'etcdPrefixes'> & { readonly period: Period },
  means: EditMeans,
): Promise<readonly Edit[]> {
  const changed = edits.filter(({ change }) => change === 'changed');
  if (changed.length === 0) return edits;

  const keys = new Set(changed.map(({ object }) => object.key));
  const selection = narrowed(summary.selection, (key) => keys.has(key.toString()));
  const first = changed.map(({ revision }) => revision).reduce(earlierOf);
  const last = changed.map(({ revision }) => revision).reduce(laterOf);

  const readsBackup = isQuick(summary.period, first - 1n);
  const after = readsBackup ? first - 1n : laterOf(summary.period.after - RECENT_REVISIONS, 1n);
  const found = new Map<string, LoggedEdit>();
  const idOf = ({ revision, object }: Edit | LoggedEdit): string => `${revision} ${object.key}`;
  const wanted = new Set(changed.map(idOf));

  await withOptionalFiles(means, async (history) => {
    const ancestry = await withHoles(
      history.archive,
      summary.period.ancestry,
      { after, last },
      history.signal,
    );
    const { decryption } = means;
    const reading = { selection, etcdPrefixes: summary.etcdPrefixes, history, decryption, readsBackup };
    for await (const item of readEdits({ ancestry, after, last }, reading))
      if (item.kind === 'edit' && wanted.has(idOf(item))) found.set(idOf(item), item);
  });

  return edits.map((edit) => {
    const { manager = null, changes = null } = found.get(idOf(edit)) ?? {};
    return { ...edit, manager, changes };
  });
}

/** Returns `null` if that fails. The output is whole without it, and is needed most when disks are full. */
export async function withOptionalFiles<T>(
  { withFiles }: Pick<EditMeans, 'withFiles'>,
  use: (history: History) => Promise<T>,
): Promise<T | null> {
  try {
    return await withFiles(use);
  } catch (error) {
    if (!(error instanceof CodedError) && !hasCode(error, 'ENOSPC', 'EROFS', 'EACCES', 'ENOENT')) throw error;
    return null;
  }
}

/** Whether the keys at a revision can be read in about a second. */
export function isQuick({ ancestry }: Period, revision: bigint): boolean {
  const full = ancestry.fulls.findLast((each) => revisionOf(each) <= revision);
  if (full === undefined) return false;
  return full.document.sizeBytes <= QUICK.backupBytes && revision - revisionOf(full) <= QUICK.revisions;
}
