import { readFile } from 'node:fs/promises';
import path from 'node:path';
import { jsonOf } from '../../base/body.ts';
import { isValues } from '../../protocol/options/directory-options.ts';
import { isKeyOption, isProgramOption } from '../../protocol/options/option-groups.ts';
import { optionSpec } from '../../protocol/options/options.ts';
import { attempt } from '../../runtime/machine/run-program.ts';
import { secretOf } from '../setup/dcos.ts';
import { ownFileKeysOf, SetupError } from '../setup/setup.ts';
import type { Difference, Service, Step, Wanted } from './platform.ts';
import { say } from './programs.ts';
import { commandStep } from './steps.ts';

const SECRETS = ['dcos', 'security', 'secrets'];

/** Compares the directory's files with DC/OS' secret store. A key is never replaced, because it may be the only one. */
export async function inspectSecrets(
  wanted: Wanted,
): Promise<Pick<Service, 'prepare' | 'outdated' | 'problems'>> {
  const prepare: Step[] = [];
  const outdated: Difference[] = [];
  const problems: string[] = [];
  const options = new Map(
    ownFileKeysOf(wanted).map((key) => [wanted.files[key] ?? '', optionSpec(key).name]),
  );
  for (const [name, option] of options) {
    const file = path.join(wanted.directory, name);
    const secret = secretOf(wanted, name);
    const local: SecretFile = {
      option,
      file,
      content: wanted.newFiles[name] ?? (await readFile(file, 'utf8')),
    };
    const { readings } = await readSecret(secret, local);
    if (readings.some((stored) => isSame(stored, local))) continue;

    if (readings.length === 0) {
      // If the secret only could not be read, this fails with the cause, and replaces nothing.
      prepare.push(storeStep('create', secret, local));
    } else if (wouldLoseKey(readings, local)) {
      problems.push(
        `the secret ${secret} holds another key than ${name}. If the new key is meant, give its file a new name`,
      );
    } else {
      prepare.push(storeStep('update', secret, local));
      outdated.push({ kind: 'file', name });
    }
  }
  return { prepare, outdated, problems };
}

/** Stores a file unless its secret exists. Only `start` replaces one, because a restart must follow. */
export async function createSecret(secret: string, file: string): Promise<void> {
  const local: SecretFile = { option: '', file, content: await readFile(file, 'utf8') };
  const { readings } = await readSecret(secret, local);

  if (readings.length === 0) {
    const step = storeStep('create', secret, local);
    say(`+ ${step.text}`);
    await step.run();
  } else if (!readings.some((stored) => isSame(stored, local))) {
    say(`warning: the secret ${secret} differs from ${file}, and was left as it is.`);
  }
}

interface SecretFile {
  readonly option: string;
  readonly file: string;
  readonly content: string;
}

/** Line ends matter only in a program. */
function isSame(stored: string, { option, content }: SecretFile): boolean {
  if (isProgramOption(option)) return stored.trim() === content.trim();
  return stored.replaceAll('\r\n', '\n').trim() === content.replaceAll('\r\n', '\n').trim();
}

const withoutSpace = (text: string): string => text.replaceAll(/\s/g, '');

function wouldLoseKey(readings: readonly string[], { option, content }: SecretFile): boolean {
  if (option !== 'tls-ca-certificate-file')
    return isKeyOption(option) && !readings.map(withoutSpace).includes(withoutSpace(content));

  const keys = readings.flatMap((stored) => /PRIVATE KEY-----[^-]+/.exec(stored) ?? []);
  return keys.length > 0 && !keys.some((key) => withoutSpace(content).includes(withoutSpace(key)));
}

/** What `get` prints before a text secret. It may print a file secret in the same way, or bare. */
const TEXT_PREFIX = 'value: ';

/** Returns each content that the output of `get` may stand for, and none if the secret cannot be read. */
async function readSecret(
  secret: string,
  local: SecretFile,
): Promise<{ readonly readings: readonly string[]; readonly failure: string | null }> {
  const { stdout, failure } = await attempt([...SECRETS, 'get', secret]);
  // For a command that it lacks, `dcos` prints its usage and exits with 0.
  if (/^Usage:/m.test(stdout) && !/^Usage:/m.test(local.content))
    throw notReturned(secret, 'dcos has no command security');
  if (failure !== null || stdout === '') return { readings: [], failure };
  if (!stdout.startsWith(TEXT_PREFIX)) return { readings: [stdout], failure };

  const readings = [stdout, stdout.slice(TEXT_PREFIX.length)];
  if (readings.some((stored) => isSame(stored, local))) return { readings, failure };

  // The text may be quoted or folded, as in YAML.
  const json = jsonOf((await attempt([...SECRETS, 'get', '--json', secret])).stdout);
  if (isValues(json) && typeof json['value'] === 'string') readings.push(json['value']);
  return { readings, failure };
}

function storeStep(verb: 'create' | 'update', secret: string, local: SecretFile): Step {
  const step = commandStep(...SECRETS, verb, '--file', local.file, secret);
  const store = async (): Promise<void> => {
    await step.run();
    const { readings, failure } = await readSecret(secret, local);
    if (!readings.some((stored) => isSame(stored, local)))
      throw notReturned(secret, failure ?? 'the answer is not the file’s content');
  };
  return { text: step.text, run: store };
}

function notReturned(secret: string, cause: string): SetupError {
  return new SetupError('step-failed', `the secret store does not return ${secret}: ${cause}`, {
    hint: 'Run dcos package install dcos-enterprise-cli. Open source DC/OS has no store: use init --run-with dcos.',
  });
}
