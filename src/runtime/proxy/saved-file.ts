import { dirname } from 'node:path';
import { jsonOf } from '../../base/body.ts';
import { describeError, hasCode } from '../../base/errors.ts';
import { createLatestWriter } from '../../base/latest-writer.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { replaceFile } from '../../member/durable-file.ts';
import { makeDirectory } from '../machine/make-directory.ts';
import { readSmallFile } from '../machine/text-file.ts';
import { decodeStateFile, encodeStateFile } from '../state/state-header.ts';

/** A private file that a proxy can restart from while its sources are down. It is optional, so no method rejects. */
export interface SavedFile<T> {
  /** `null` if the file is missing or damaged. */
  readonly initial: T | null;
  /** Writes the file in the background, if the content has changed. */
  save(content: T): void;
  /** Returns why the last save failed, or `null` if there was no failure. */
  problem(): string | null;
  /** Resolves when no write is in progress. */
  close(): Promise<void>;
}

export interface SavedKind<T> {
  readonly name: 'view' | 'certificate';
  /** Throws if the content is unusable. */
  readonly parse: (json: unknown) => T;
  /** What a restarted proxy has to do without the file. */
  readonly otherwise: string;
}

export async function openSavedFile<T>(
  path: string,
  kind: SavedKind<T>,
  { clock, log }: { readonly clock: Clock; readonly log: Logger },
): Promise<SavedFile<T>> {
  const initial = await load(path, kind, log);
  const writer = createLatestWriter({
    stored: JSON.stringify(initial),
    write: async (text) => {
      await makeDirectory(dirname(path));
      await replaceFile(path, encodeStateFile({ version: 1, bytes: Buffer.from(text) }));
    },
    onError: (error, isFirst) => {
      if (isFirst) log.warn(`failed to save the ${kind.name}`, { path, error: describeError(error) });
    },
    clock,
  });
  return {
    initial,
    save: (content) => writer.set(JSON.stringify(content)),
    problem: () => {
      const failure = writer.failure();
      if (failure === null) return null;
      return `cannot save the ${kind.name}, so the proxy must ${kind.otherwise} after a restart; check --data-dir: ${describeError(failure.error)}`;
    },
    close: writer.stop,
  };
}

async function load<T>(path: string, { name, parse }: SavedKind<T>, log: Logger): Promise<T | null> {
  try {
    const { bytes } = decodeStateFile(await readSmallFile(path), path);
    return parse(jsonOf(Buffer.from(bytes).toString('utf8')));
  } catch (error) {
    if (!hasCode(error, 'ENOENT'))
      log.warn(`ignoring the saved ${name}`, { path, error: describeError(error) });
    return null;
  }
}
