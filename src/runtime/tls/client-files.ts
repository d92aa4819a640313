import { access, chmod, constants, lstat, readFile, rm } from 'node:fs/promises';
import path from 'node:path';
import { CodedError, describeError } from '../../base/errors.ts';
import { DRAFT_SUFFIX, replaceFile, writeSynced } from '../../member/durable-file.ts';
import { makeDirectory } from '../machine/make-directory.ts';

/** The three files that an etcd client takes. The values are paths or contents. */
export interface ClientFiles {
  readonly ca: string;
  readonly certificate: string;
  readonly key: string;
}

/** `etcd-mesos tls issue` cannot write its files. */
export class ClientFilesError extends CodedError<'file-exists' | 'not-writable'> {}

export function clientPathsOf(directory: string, name: string): ClientFiles {
  const inside = (file: string): string => path.resolve(directory, file);
  return { ca: inside('ca.pem'), certificate: inside(`${name}.crt`), key: inside(`${name}.key`) };
}

/**
 * Finds what would stop {@link writeClientFiles}, before a certificate is issued in vain.
 * @param ca may already be there, because all clients of a cluster share it
 */
export async function prepareClientFiles(paths: ClientFiles, ca: string, overwrites: boolean): Promise<void> {
  const directory = path.dirname(paths.key);
  await inDirectory(directory, async () => {
    await makeDirectory(directory, { mode: 0o700 });
    await access(directory, constants.W_OK);
  });
  if (overwrites) return;
  for (const file of [paths.key, paths.certificate, ...((await holds(paths.ca, ca)) ? [] : [paths.ca])]) {
    if ((await lstat(file).catch(() => null)) === null) continue;
    throw new ClientFilesError('file-exists', `${file} already exists`, {
      hint: 'Nothing was issued. Choose another directory with --out, or add --overwrite.',
    });
  }
}

/** Only the owner can read the key, at any moment. */
export async function writeClientFiles(
  paths: ClientFiles,
  contents: ClientFiles,
  overwrites: boolean,
): Promise<void> {
  await inDirectory(path.dirname(paths.key), async () => {
    for (const part of ['ca', 'key', 'certificate'] as const) {
      const file = paths[part];
      if (await holds(file, contents[part])) continue;
      if (overwrites) {
        // A leftover draft would pass on its mode.
        await rm(file + DRAFT_SUFFIX, { force: true });
        await replaceFile(file, contents[part]);
      } else await writeSynced(file, 'wx', contents[part]);
      if (part !== 'key') await chmod(file, 0o644);
    }
  });
}

async function holds(file: string, content: string): Promise<boolean> {
  return (await readFile(file, 'utf8').catch(() => null)) === content;
}

async function inDirectory(directory: string, work: () => Promise<void>): Promise<void> {
  await work().catch((cause: unknown) => {
    throw new ClientFilesError('not-writable', `cannot write to ${directory}: ${describeError(cause)}`, {
      cause,
      hint: 'Choose another directory with --out.',
    });
  });
}
