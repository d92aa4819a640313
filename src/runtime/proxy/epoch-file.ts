import { dirname } from 'node:path';
import { describeError, hasCode } from '../../base/errors.ts';
import { replaceFile } from '../../member/durable-file.ts';
import type { EpochFile } from '../../proxy/members/epoch-pin.ts';
import { makeDirectory } from '../machine/make-directory.ts';
import { readTextFile } from '../machine/text-file.ts';
import { StartError } from '../start-error.ts';

/** Rejects with a {@link StartError} if the file cannot be read. A damaged one matches no epoch. */
export async function openEpochFile(path: string): Promise<EpochFile> {
  const unusable = (cause: unknown): StartError =>
    new StartError('config-unreadable', `cannot use --one-epoch: ${describeError(cause)}`, {
      cause,
      hint: 'Name a file in a directory that the proxy may read and write.',
    });

  const text = await readTextFile(path).catch((error: unknown) => {
    if (hasCode(error, 'ENOENT')) return null;
    throw unusable(error);
  });

  const write = async (clusterId: string): Promise<void> => {
    try {
      await makeDirectory(dirname(path));
      await replaceFile(path, `${clusterId}\n`);
    } catch (error) {
      throw unusable(error);
    }
  };
  return { path, clusterId: text?.trim() ?? null, write };
}
