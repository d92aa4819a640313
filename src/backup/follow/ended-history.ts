import { commandName, sentences } from '../../base/message.ts';
import { isDamage } from '../errors.ts';
import type { Archive } from '../log/archive.ts';
import { type Pin, readRetention } from '../log/stored-retention.ts';
import { UnusableSourceError } from '../recovery/unusable-source.ts';
import { RestoreError } from '../restore/restore-error.ts';
import { describeEndPin, isFollowed, selectEndPins } from './follower-names.ts';

/* Rule F3 for readers. While an end pin stands, the newest revision may be that of an emptied etcd. */

interface Doubt {
  readonly message: string;
  /** A sentence with the values for `--to`. */
  readonly choices: string;
}

/** Rejects with a {@link RestoreError} if `restore` must not choose the newest revision by itself. */
export async function assertDefaultTarget(archive: Archive, signal: AbortSignal): Promise<void> {
  const doubt = await findDoubt(archive, signal);
  if (doubt === null) return;

  throw new RestoreError('bad-target', `--to is required, because ${doubt.message}`, { hint: doubt.choices });
}

/** Rejects with an {@link UnusableSourceError} if a new cluster must not start from the newest revision. */
export async function assertInitialArchive(archive: Archive, signal: AbortSignal): Promise<void> {
  const doubt = await findDoubt(archive, signal);
  if (doubt === null) return;

  // A completed command would get the new cluster's archive.
  const restore = commandName('restore', '--snapshot-file');
  throw new UnusableSourceError('unsuitable', doubt.message, {
    hint: sentences`Run ${restore} on that archive, and name the file instead. ${doubt.choices}`,
  });
}

async function findDoubt(archive: Archive, signal: AbortSignal): Promise<Doubt | null> {
  if (!isFollowed(archive)) return null;

  let pins: readonly Pin[];
  try {
    pins = selectEndPins(archive, (await readRetention(archive, signal)).pins);
  } catch (error) {
    if (!isDamage(error)) throw error;
    return {
      message: 'the pins cannot be read, so it is not known whether etcd was emptied or restored',
      choices: 'Use --to head for the newest data, and add --epoch for that of an earlier epoch.',
    };
  }
  if (pins.length === 0) return null;

  const targets = pins.map(({ name }) => `--to pin:${name}`).join(' or ');
  return {
    message: pins.map(describeEndPin).join('; '),
    choices: `Use ${targets} for the data from before, or --to head for the newest data.`,
  };
}
