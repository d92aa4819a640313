import { execFile } from 'node:child_process';
import { promisify } from 'node:util';

/**
 * Returns the files that show a private key or one of the texts, apart from mounted secrets. Members' volumes are links,
 * which grep does not follow. A file may vanish meanwhile.
 */
export async function filesShowing(
  texts: readonly string[],
  directories: readonly string[],
): Promise<readonly string[]> {
  const patterns = ['^-----BEGIN (EC |RSA )?PRIVATE KEY-----$', ...texts].flatMap((one) => ['-e', one]);
  const args = ['-rlsaE', '--exclude-dir=secrets', ...patterns, ...directories];
  const { stdout } = await promisify(execFile)('grep', args).catch(
    (error: unknown) => error as { stdout: string },
  );
  return stdout.split('\n').slice(0, -1);
}
