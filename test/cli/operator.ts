import { execFileSync, spawnSync } from 'node:child_process';
import { chmodSync, cpSync, mkdirSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { TestContext } from 'vitest';
import { PROGRAM } from '../built-program.ts';
import { skipUnless } from '../needs.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';

/** No account has this ID. */
const USER = '61234';

export interface Operator {
  readonly home: string;
  /** The words that run a program as the operator, who has `etcd-mesos` in PATH. */
  readonly prefix: readonly string[];
}

export function skipWithoutOperator(context: TestContext): void {
  const canSwitch = spawnSync('unshare', ['--mount', 'setpriv', `--reuid=${USER}`, 'true']).status === 0;
  skipUnless(context, canSwitch, 'root');
}

/**
 * Sets up a person who is not root, and for whom `archive` is an empty mount point.
 * @param belongings files and folders of which the person's home has a copy
 */
export function createOperator(
  context: TestContext,
  archive: string,
  belongings: readonly string[],
): Operator {
  const home = temporaryDirectory(context);
  mkdirSync(join(home, 'bin'));
  for (const one of belongings) cpSync(one, join(home, basename(one)), { recursive: true });

  execFileSync('chown', ['-R', `${USER}:${USER}`, home]);
  chmodSync(home, 0o700);

  // The checkout may be in a folder that only root can enter.
  const script = `mount -t tmpfs -o mode=755 none "$1"
    mount --bind "$2" "$3/bin"
    export HOME="$3" PATH="$3/bin:$PATH"
    cd "$3"
    shift 3
    exec setpriv --reuid=${USER} --regid=${USER} --clear-groups "$@"`;
  return { home, prefix: ['unshare', '--mount', 'sh', '-ec', script, 'sh', archive, dirname(PROGRAM), home] };
}
