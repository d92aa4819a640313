import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readdir, readFile, rename, stat } from 'node:fs/promises';
import path from 'node:path';
import { jsonOf } from '../../base/body.ts';
import { hasCode } from '../../base/errors.ts';
import { replaceFile } from '../../member/durable-file.ts';
import { NONE } from '../../protocol/options/declined.ts';
import { givenOptions, OptionsError } from '../../protocol/options/option-sources.ts';
import type { GivenOptions } from '../../protocol/options/options.ts';
import { ownUserName } from '../scheduler/scheduler-config.ts';
import { uninstallNoteIn } from '../state/file-state-store.ts';
import type { TrialDirectory } from './trial-directory.ts';

/** Options for the scheduler's config file. The user's command-line options override them. */
export type TrialSettings = Readonly<Record<string, string | number>>;

export const createSecret = (): string => randomBytes(32).toString('hex');

/** Returns the scheduler options that the user has typed. The scheduler itself reports a mistake in them. */
export function typedOptions(argv: readonly string[]): Partial<GivenOptions> {
  try {
    return givenOptions({ argv, environment: {}, file: null });
  } catch (error) {
    if (error instanceof OptionsError) return {};
    throw error;
  }
}

/** A new cluster gets TLS and an encrypted archive. An existing one keeps what it has (rules D1 and D2). */
export async function protectionOf(
  directory: TrialDirectory,
  typed: Partial<GivenOptions>,
): Promise<TrialSettings> {
  const earlier = await readEarlierSettings(directory);
  const isUninstalled = existsSync(uninstallNoteIn(directory.stateDir));
  const isNew = earlier === null || isUninstalled;
  const tls = typed.tls ?? (isNew ? 'required' : earlier['tls']);

  const ownArchive = path.join(directory.path, 'archive');
  const hasOwnArchive = typed.archive == null && (isNew || earlier['archive'] !== undefined);
  if (hasOwnArchive && isUninstalled && typed.bootstrap !== 'restore') await setAside(ownArchive);

  const archive = hasOwnArchive ? ownArchive : typed.archive;
  const keyFile = archive == null || archive === NONE ? null : await archiveKeyFor(archive, directory, typed);

  return {
    ...(tls !== undefined && { tls }),
    ...(hasOwnArchive && { archive: ownArchive }),
    ...(keyFile !== null && { 'archive-key-file': keyFile }),
  };
}

/** An uninstalled cluster leaves its backups, and the next cluster needs an archive of its own. */
async function setAside(archive: string): Promise<void> {
  if (!existsSync(archive)) return;

  const { mtime } = await stat(archive);
  await rename(archive, `${archive}-${mtime.toISOString().replaceAll(':', '')}`);
}

/** Returns the file with the trial's own key for this archive, or `null` if it has none and can get none. */
async function archiveKeyFor(
  archive: string,
  directory: TrialDirectory,
  typed: Partial<GivenOptions>,
): Promise<string | null> {
  const file = path.join(directory.keys, 'archive.key');
  if (typed.archiveKeyFile != null) return null;
  if (existsSync(file)) return file;

  // An archive that outlives the directory would be left without its key.
  const outlivesKey = (typed.archive ?? typed.archiveCopy) != null && directory.isTemporary;
  if (outlivesKey || !(await isUnusedDirectory(archive))) return null;

  await replaceFile(file, `${createSecret()}\n`);
  return file;
}

async function isUnusedDirectory(archive: string): Promise<boolean> {
  if (archive.startsWith('s3://')) return false;

  return await readdir(archive).then(
    (names) => names.length === 0,
    (error: unknown) => hasCode(error, 'ENOENT'),
  );
}

async function readEarlierSettings({ configFile }: TrialDirectory): Promise<TrialSettings | null> {
  if (!existsSync(configFile)) return null;

  return (jsonOf(await readFile(configFile, 'utf8')) ?? {}) as TrialSettings;
}

export async function writeSettings(directory: TrialDirectory, given: TrialSettings): Promise<void> {
  const settings = {
    ...given,
    listen: '127.0.0.1',
    hostname: '127.0.0.1',
    artifact: 'checkout',
    // The local Mesos runs every task as its own user. A trial takes the etcd that is there, and `status` names its defects.
    user: ownUserName(),
    'allow-defective-etcd': 'true',
    'state-dir': directory.stateDir,
  };

  await replaceFile(directory.configFile, `${JSON.stringify(settings, null, 2)}\n`);
}
