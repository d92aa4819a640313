import { isUtf8 } from 'node:buffer';
import type { Backups, Wish } from '../../backup/reading/open-backups.ts';
import type { Moment } from '../../backup/reading/ranking.ts';
import { timeOfRevision } from '../../backup/restore/ancestry.ts';
import type { RestorePlan } from '../../backup/restore/restore-plan.ts';
import { parseTarget } from '../../backup/restore/restore-target.ts';
import { describeAmbiguities } from '../../backup/restore/revision-candidates.ts';
import { NO_HASH_NOTE } from '../../backup/restore/snapshot-check.ts';
import { printableJson } from '../../base/printable-text.ts';
import { type HistoryControl, withHistory } from '../../runtime/history/history.ts';
import { type SnapshotRequest, withSnapshot } from '../../runtime/history/snapshot.ts';
import { interruptible } from '../../runtime/restore/interruptible.ts';
import type { History } from '../../undo/history/history.ts';
import type { PastKeys } from '../../undo/history/keys-at.ts';
import type { Snapshot } from '../../undo/history/snapshot.ts';
import { type Progress, progressOn } from '../backup/progress.ts';
import { readBackups } from '../backup/read-backups.ts';
import { printNote } from '../common/output.ts';
import { paragraph, textOf } from '../common/text-layout.ts';
import type { HistoryFlags } from './history-flags.ts';
import { pointText } from './history-text.ts';
import { logProgressOn } from './log-progress.ts';

const CHUNK_BYTES = 64 * 1024;

/** Prints output of any length in bounded memory. Stops early if nobody reads it any more. */
export async function printAll(
  parts: AsyncIterable<string | Uint8Array>,
  beforeWrite?: () => void,
): Promise<void> {
  let [chunk, sizeBytes]: [Uint8Array[], number] = [[], 0];
  const flush = async (): Promise<boolean> => {
    const bytes = Buffer.concat(chunk);
    [chunk, sizeBytes] = [[], 0];
    beforeWrite?.();
    return await new Promise((resolve) => process.stdout.write(bytes, (error) => resolve(error == null)));
  };
  try {
    for await (const part of parts) {
      chunk.push(typeof part === 'string' ? Buffer.from(part) : part);
      sizeBytes += part.length;
      if (sizeBytes >= CHUNK_BYTES && !(await flush())) return;
    }
  } finally {
    if (chunk.length > 0) await flush();
  }
}

/** Yields a JSON array with one element on each line. */
export async function* jsonArray(elements: AsyncIterable<object>): AsyncGenerator<string, void, undefined> {
  let lead = '[';
  for await (const element of elements) {
    yield `${lead}\n${printableJson(JSON.stringify(element))}`;
    lead = ',';
  }
  yield lead === '[' ? '[]\n' : '\n]\n';
}

/** A JSON field for bytes: `name` if they are UTF-8, and otherwise `nameBase64`. */
export function bytesField(name: string, bytes: Buffer): Record<string, string> {
  return isUtf8(bytes) ? { [name]: bytes.toString() } : { [`${name}Base64`]: bytes.toString('base64') };
}

/** Tells the person something without changing the output that a program reads. */
export function remark(text: string): void {
  process.stderr.write(textOf(paragraph(text)));
}

/** Says where the archive ends, if a moment reaches that far. The cluster may have gone on. */
export async function remarkOnEnd(
  { archive, signal }: Pick<History, 'archive' | 'signal'>,
  { ancestry, revision }: Pick<RestorePlan, 'ancestry' | 'revision'>,
): Promise<void> {
  if (revision < ancestry.head) return;
  const time = await timeOfRevision(archive, ancestry, ancestry.head, signal);
  remark(`The archive ends at ${pointText({ ancestry, revision: ancestry.head, atMs: null, ...time })}.`);
}

/** Names the other epochs that have a typed revision number. The first moment decides the epoch of the others. */
export async function remarkOnEpochs(
  { archive, signal }: Pick<History, 'archive' | 'signal'>,
  moments: readonly (string | undefined)[],
  { epoch }: Pick<HistoryFlags, 'epoch'>,
): Promise<void> {
  const targets = moments.filter((moment) => moment !== undefined).map(parseTarget);
  for (const sentence of await describeAmbiguities(archive, targets, epoch, signal)) printNote(sentence);
}

export function momentsOf(
  texts: readonly (string | undefined)[],
  { epoch }: Pick<HistoryFlags, 'epoch'>,
): Moment[] {
  return texts.filter((text) => text !== undefined).map((text) => ({ target: parseTarget(text), epoch }));
}

export function controlOf(
  { workDir }: HistoryFlags,
  progress: Progress,
  signal: AbortSignal,
): HistoryControl {
  return {
    workDir,
    onProgress: progress.step,
    onLogProgress: logProgressOn(progress),
    onNote: printNote,
    signal,
  };
}

/** Opens the backups. On a terminal, shows progress while a full backup or a long log is read. */
export async function reading<T>(
  flags: HistoryFlags,
  wish: Wish,
  use: (history: History, backups: Backups) => Promise<T>,
): Promise<T> {
  const progress = progressOn(process.stderr, { isWanted: process.stderr.isTTY === true });
  const read = async (history: History, backups: Backups): Promise<T> => {
    const keysAt = async (...args: Parameters<History['keysAt']>): Promise<PastKeys> => {
      const keys = await history.keysAt(...args).finally(progress.end);
      for (const { full, why } of keys.skipped) remark(`The full backup ${full} was not used: ${why}`);
      return keys;
    };
    return await use({ ...history, keysAt }, backups);
  };

  return await interruptible((signal) => {
    const control = controlOf(flags, progress, signal);
    return readBackups(flags, wish, signal, (backups) =>
      withHistory(backups, control, (history) => read(history, backups)),
    );
  });
}

/** Like {@link reading}, for a snapshot file. */
export async function readingSnapshot<T>(
  request: SnapshotRequest,
  use: (snapshot: Snapshot) => Promise<T>,
): Promise<T> {
  const progress = progressOn(process.stderr, { isWanted: process.stderr.isTTY === true });
  return await withSnapshot(request, progress.step, async (snapshot) => {
    progress.end();
    if (!snapshot.hasChecksum) remark(NO_HASH_NOTE);
    return await use(snapshot);
  }).finally(progress.end);
}
