import { lstat, mkdir, readFile, rename, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/*
 * A closed scheduler without a configured token makes one, and leaves it where only its own user can read it. The token
 * ends with the process, so it is worthless to a program that takes over the port.
 */

const folder = (): string => join(tmpdir(), `etcd-mesos-tokens-${process.getuid?.() ?? 0}`);

export const generatedTokenFile = (port: number): string => join(folder(), `api-${port}`);

/** Returns the token of this user's scheduler on this machine, or `null` if there is none. */
export async function readGeneratedToken(port: number): Promise<string | null> {
  try {
    await assertPrivate();
    return (await readFile(generatedTokenFile(port), 'utf8')).trim();
  } catch {
    return null;
  }
}

export async function writeGeneratedToken(port: number, token: string): Promise<void> {
  await mkdir(folder(), { recursive: true, mode: 0o700 });
  await assertPrivate();
  const file = generatedTokenFile(port);
  await writeFile(`${file}.new`, `${token}\n`, { mode: 0o600 });
  await rename(`${file}.new`, file);
}

/** Any user can create the folder first, because its name is predictable. */
async function assertPrivate(): Promise<void> {
  const stat = await lstat(folder());
  if (!stat.isDirectory() || stat.uid !== process.getuid?.() || (stat.mode & 0o077) !== 0)
    throw new Error(`${folder()} is not a private directory of this user`);
}
