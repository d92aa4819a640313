import { readFile } from 'node:fs/promises';
import path from 'node:path';
import { isKeyOption } from '../../protocol/options/option-groups.ts';
import { optionSpec } from '../../protocol/options/options.ts';
import { secretOf } from '../setup/dcos.ts';
import { ownFileKeysOf, type Setup, SetupError } from '../setup/setup.ts';
import type { Service, Step } from './platform.ts';
import { attempt } from './programs.ts';
import { commandStep } from './steps.ts';

const SECRETS = ['dcos', 'security', 'secrets'];

/** Compares the directory's files with DC/OS' secret store. A key is never replaced, because it may be the only one. */
export async function inspectSecrets(
  setup: Setup,
): Promise<Pick<Service, 'prepare' | 'outdated' | 'problems'>> {
  const prepare: Step[] = [];
  const outdated: string[] = [];
  const problems: string[] = [];
  const options = new Map(ownFileKeysOf(setup).map((key) => [setup.files[key] ?? '', optionSpec(key).name]));
  for (const [name, option] of options) {
    const file = path.join(setup.directory, name);
    const secret = secretOf(setup, name);
    const content = (await readFile(file, 'utf8')).trim();
    const { value } = await readSecret(secret);
    if (value === content) continue;
    if (value === null) {
      // If the secret only could not be read, this fails with the cause, and replaces nothing.
      prepare.push(storeStep('create', file, secret, content));
    } else if (wouldLoseKey(option, value, content)) {
      problems.push(
        `the secret ${secret} holds another key than ${name}. If the new key is meant, give its file a new name`,
      );
    } else {
      prepare.push(storeStep('update', file, secret, content));
      outdated.push(`${name} has changed`);
    }
  }
  return { prepare, outdated, problems };
}

function wouldLoseKey(option: string, stored: string, content: string): boolean {
  if (option !== 'tls-ca-certificate-file') return isKeyOption(option);
  const [key = ''] = /PRIVATE KEY-----[^-]+/.exec(stored) ?? [];
  return !content.includes(key);
}

/** For a command that it lacks, `dcos` prints its usage and exits with 0. */
async function readSecret(
  secret: string,
): Promise<{ readonly value: string | null; readonly failure: string | null }> {
  const { stdout, failure } = await attempt([...SECRETS, 'get', secret]);
  if (/^Usage:/m.test(stdout)) throw notReturned(secret, 'dcos has no command security');
  return { value: failure === null && stdout !== '' ? stdout.trim() : null, failure };
}

function storeStep(verb: 'create' | 'update', file: string, secret: string, content: string): Step {
  const step = commandStep(...SECRETS, verb, '--file', file, secret);
  const store = async (): Promise<void> => {
    await step.run();
    const { value, failure } = await readSecret(secret);
    if (value !== content) throw notReturned(secret, failure ?? 'the answer is not the file’s content');
  };
  return { text: step.text, run: store };
}

function notReturned(secret: string, cause: string): SetupError {
  return new SetupError('step-failed', `the secret store does not return ${secret}: ${cause}`, {
    hint: 'Run dcos package install dcos-enterprise-cli. Open source DC/OS has no store: use init --run-with dcos.',
  });
}
