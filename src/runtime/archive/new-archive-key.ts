import { randomBytes } from 'node:crypto';
import { lstat } from 'node:fs/promises';
import path from 'node:path';
import { describeError, hasCode, hintOf } from '../../base/errors.ts';
import type { Message } from '../../base/message.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { isPath } from '../../protocol/stores/store-kinds.ts';
import { createFile } from '../machine/create-file.ts';
import { makeDirectory } from '../machine/make-directory.ts';
import { StartError } from '../start-error.ts';
import type { ArchiveLocation } from './archive-place.ts';
import { lookForArchive } from './archive-presence.ts';
import { type LocationOptions, placeOf } from './scheduler-places.ts';

/* The key of a new archive is made in the file that the operator has named, and nowhere else (rule D1). */

const KEY_BYTES = 32;

/** Returns the named key files that do not exist. A link without a target exists, because its key may only be away. */
export async function findAbsentKeyFiles(options: LocationOptions): Promise<readonly string[]> {
  const named = new Set(listPlaces(options).flatMap(({ keyFile }) => keyFile ?? []));

  const absent: string[] = [];
  for (const file of named) {
    const failure = await lstat(file).then(
      () => null,
      (error: unknown) => error,
    );
    if (hasCode(failure, 'ENOENT')) absent.push(file);
  }
  return absent;
}

/** Rejects with a {@link StartError} unless every location can be read and holds no archive. */
export async function assertMayCreateKeyFiles(
  files: readonly string[],
  options: LocationOptions,
  clock: Clock,
): Promise<void> {
  for (const file of files) {
    for (const place of listPlaces(options)) await assertMayGetKey(place, file, clock);
  }
}

/** Creates nothing if {@link assertMayCreateKeyFiles} rejects. */
export async function createKeyFiles(
  files: readonly string[],
  options: LocationOptions,
  { clock, log }: { readonly clock: Clock; readonly log: Pick<Logger, 'warn'> },
): Promise<void> {
  await assertMayCreateKeyFiles(files, options, clock);

  for (const file of files) {
    await createKeyFile(file);
    log.warn('created the key of the new archive', {
      warning: `Keep a copy of ${path.resolve(file)} on another host. No backup can be read without it, and every writer of the archive needs the same key.`,
    });
  }
}

function listPlaces(options: LocationOptions): readonly ArchiveLocation[] {
  return (['archive', 'archiveCopy'] as const).flatMap((name) => {
    const location = options[name];
    return location === null ? [] : [placeOf(location, options, name)];
  });
}

async function assertMayGetKey(place: ArchiveLocation, file: string, clock: Clock): Promise<void> {
  const refusal = (why: string, hint: Message): StartError =>
    new StartError('secret-unreadable', `the key file ${file} does not exist, and none is created: ${why}`, {
      hint,
    });

  if (isPath(place.archive) && path.resolve(file).startsWith(`${place.archive}/`))
    throw refusal(`it would lie with the backups in ${place.archive}`, 'Name a file outside that directory.');

  const found = await lookForArchive({ ...place, keyFile: undefined }, clock);
  if (found === 'present')
    throw refusal(
      `${place.archive} holds an archive`,
      'Put that archive’s key there. A new key needs locations that are all empty.',
    );
  if (found !== 'absent')
    throw refusal(
      `${place.archive} cannot be read, and may hold an archive (${describeError(found.failure)})`,
      hintOf(found.failure, 'Check the location and its credentials, and start again.'),
    );
}

async function createKeyFile(file: string): Promise<void> {
  try {
    await makeDirectory(path.dirname(file), { mode: 0o700 });
    await createFile(file, `${randomBytes(KEY_BYTES).toString('hex')}\n`);
  } catch (cause) {
    // Another process has just made the key, and this one will read it.
    if (hasCode(cause, 'EEXIST')) return;

    throw new StartError(
      'secret-unreadable',
      `the key file ${file} cannot be created: ${describeError(cause)}`,
      {
        cause,
        hint: 'Name a file in a directory that this user can write to, or create the key with `openssl rand -hex 32`.',
      },
    );
  }
}
