import { dirname } from 'node:path';
import { jsonOf } from '../../base/body.ts';
import { describeError, hasCode } from '../../base/errors.ts';
import { createLatestWriter } from '../../base/latest-writer.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { replaceFile } from '../../member/durable-file.ts';
import { type SavedMembers, savedMembersSchema } from '../../proxy/members/member-table.ts';
import { makeDirectory } from '../machine/make-directory.ts';
import { readSmallFile } from '../machine/text-file.ts';
import { decodeStateFile, encodeStateFile } from '../state/state-header.ts';

/** The file in which a proxy keeps its last view. The file is optional, so no method rejects. */
export interface SavedView {
  /** `null` if the file is missing or damaged. */
  readonly initial: SavedMembers | null;
  /** Writes the file in the background, if the content has changed. */
  save(known: SavedMembers): void;
  /** Returns why the last save failed, or `null` if there was no failure. */
  problem(): string | null;
  /** Resolves when no write is in progress. */
  close(): Promise<void>;
}

export async function openSavedView(path: string, clock: Clock, log: Logger): Promise<SavedView> {
  const initial = await load(path, log);
  const writer = createLatestWriter({
    stored: JSON.stringify(initial),
    write: async (text) => {
      await makeDirectory(dirname(path));
      await replaceFile(path, encodeStateFile({ version: 1, bytes: Buffer.from(text) }));
    },
    onError: (error, isFirst) => {
      if (isFirst) log.warn('failed to save the view', { path, error: describeError(error) });
    },
    clock,
  });
  return {
    initial,
    save: (known) => {
      if (known.view !== null || known.dns.length + known.master.length > 0)
        writer.set(JSON.stringify(known));
    },
    problem: () => {
      const failure = writer.failure();
      if (failure === null) return null;
      return `cannot save the view, so the proxy must find the members again after a restart; check --data-dir: ${describeError(failure.error)}`;
    },
    close: writer.stop,
  };
}

async function load(path: string, log: Logger): Promise<SavedMembers | null> {
  try {
    const { bytes } = decodeStateFile(await readSmallFile(path), path);
    return savedMembersSchema.parse(jsonOf(Buffer.from(bytes).toString('utf8')));
  } catch (error) {
    if (!hasCode(error, 'ENOENT')) log.warn('ignoring the saved view', { path, error: describeError(error) });
    return null;
  }
}
