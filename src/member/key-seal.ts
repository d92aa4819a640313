import { createPrivateKey, type KeyObject, randomBytes } from 'node:crypto';
import { readFile, readlink, rm, symlink } from 'node:fs/promises';
import { dirname } from 'node:path';
import { hasCode } from '../base/errors.ts';
import { syncDirectory } from './durable-file.ts';

/*
 * An agent's file API serves every file on a volume, so a member's key is stored encrypted. The passphrase has two parts:
 *
 * - The host's machine ID, so that a copy of the volume opens nowhere else. That is not enough, because an image has
 *   none, every local user can read it, and a kubelet writes it into etcd's database.
 * - A random secret, kept as the target of a symbolic link that leads nowhere. Mesos follows links, but never tells where
 *   they lead (`FilesProcess::resolve` and `browse` in its src/files/files.cpp).
 */

/** Short enough for the link's inode, which is durable once its directory is synced. */
const SECRET_BYTES = 16;
const ENCODING = { type: 'pkcs8', format: 'der' } as const;
/** Errors that no retry would mend. Any other leaves open whether a part of the passphrase is there (rule E7). */
const ABSENT = ['ENOENT', 'EACCES', 'EISDIR', 'EINVAL'];

export interface SealPlaces {
  readonly link: string;
  readonly machineId: string;
}

export interface SealedKey {
  readonly secret: string;
  /** Encrypted PKCS #8, in base64. */
  readonly sealedKey: string;
}

/** The result opens only after {@link keepSecret}. */
export async function sealKey(key: KeyObject, places: SealPlaces): Promise<SealedKey> {
  const secret: string = randomBytes(SECRET_BYTES).toString('hex');
  const passphrase: string = await passphraseOf(secret, places);

  return {
    secret,
    sealedKey: key.export({ ...ENCODING, cipher: 'aes-256-cbc', passphrase }).toString('base64'),
  };
}

/** Returns `null` if the machine ID has changed, or the link is lost. */
export async function openKey(
  sealedKey: string,
  places: SealPlaces,
): Promise<{ readonly key: KeyObject; readonly seal: SealedKey } | null> {
  const secret: string = await textOrNothing(readlink(places.link));
  const passphrase: string = await passphraseOf(secret, places);

  try {
    const key = createPrivateKey({ ...ENCODING, key: Buffer.from(sealedKey, 'base64'), passphrase });
    return { key, seal: { secret, sealedKey } };
  } catch {
    return null;
  }
}

/** Makes the link hold the secret, and returns whether it had to be written. */
export async function keepSecret({ secret }: SealedKey, { link }: SealPlaces): Promise<boolean> {
  if ((await textOrNothing(readlink(link))) === secret) return false;

  await rm(link, { force: true });
  await symlink(secret, link);
  await syncDirectory(dirname(link));
  return true;
}

async function passphraseOf(secret: string, { machineId }: SealPlaces): Promise<string> {
  const text: string = await textOrNothing(readFile(machineId, 'utf8'));

  return `${secret} ${text.trim()}`;
}

async function textOrNothing(reading: Promise<string>): Promise<string> {
  try {
    return await reading;
  } catch (error) {
    if (hasCode(error, ...ABSENT)) return '';
    throw error;
  }
}
