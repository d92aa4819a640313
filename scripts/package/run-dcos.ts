import { spawnSync } from 'node:child_process';
import { MINUTE_MS } from '../../src/base/duration.ts';
import { quote } from '../../src/base/shell-quote.ts';

/*
 * Runs the DC/OS CLI. For a command that it lacks, it prints the same as without any command, and exits with 0. So no
 * answer counts before it is compared with that text.
 */

export interface Dcos {
  /** Returns what the command prints, or `null` if it fails. Throws if the CLI lacks the command. */
  ask(...words: readonly string[]): string | null;
  /** Throws with the command's message unless it succeeds. */
  run(...words: readonly string[]): string;
}

export const lineOf = (words: readonly string[]): string => ['dcos', ...words].map(quote).join(' ');

/** Marathon's list has the whole package of each service, in a label. */
const OUTPUT_BYTES_MAX = 256 * 1024 ** 2;

export function openDcos(env: NodeJS.ProcessEnv): Dcos {
  const spawn = (words: readonly string[]) => {
    const limits = { timeout: 5 * MINUTE_MS, maxBuffer: OUTPUT_BYTES_MAX };
    const result = spawnSync('dcos', words, { env, encoding: 'utf8', ...limits });
    if (result.error !== undefined)
      throw new Error(`${lineOf(words)} cannot be run: ${result.error.message}`);
    return result;
  };
  const usage = spawn([]).stdout;
  const answerTo = (words: readonly string[]) => {
    const result = spawn(words);
    if (usage === '' || result.stdout !== usage) return result;
    const remedy =
      words[0] === 'security'
        ? 'On DC/OS Enterprise, run: dcos package install dcos-enterprise-cli'
        : 'Run: dcos cluster setup URL';
    throw new Error(`dcos has no command "${words[0]}". ${remedy}`);
  };
  return {
    ask: (...words) => {
      const { status, stdout } = answerTo(words);
      return status === 0 ? stdout : null;
    },
    run: (...words) => {
      const { status, stdout, stderr } = answerTo(words);
      if (status === 0) return stdout;
      throw new Error(
        `${stdout}${stderr}${lineOf(words)} has failed. Correct it and repeat, or leave out --publish to see all steps.`,
      );
    },
  };
}

/** Throws if the cluster does not answer, because that would look like a secret store without secrets. */
export function hasSecretStore(dcos: Dcos): boolean {
  dcos.run('package', 'repo', 'list');
  return !/^dcos\.variant=open$/m.test(dcos.run('--version'));
}
