import { readFile } from 'node:fs/promises';
import path from 'node:path';
import { NONE } from '../../protocol/options/declined.ts';
import { isBucket, isValues, type Values } from '../../protocol/options/directory-options.ts';
import { contradiction } from '../../protocol/options/option-reading.ts';
import { OptionsError } from '../../protocol/options/option-sources.ts';
import { OPTION_KEYS, type OptionKey, optionSpec } from '../../protocol/options/options.ts';
import { merge } from '../../runtime/dcos/package-template.ts';
import { createPackageWording } from '../../runtime/dcos/package-wording.ts';
import { packagedFile } from '../../runtime/machine/installation.ts';
import { readValues, type Setup } from './setup.ts';

export const DCOS_FILE = 'dcos.json';

/** Reads a file of this release's DC/OS package. `npm run package` runs this module from the source tree. */
export const readPackageFile = (name: string): Promise<string> =>
  readFile(
    packagedFile(`package/${name}`) ?? path.join(import.meta.dirname, '../../../package', name),
    'utf8',
  );

/** The package mounts whatever the key for a directory names, so `none` cannot stand there. */
const takesUrlKey = (location: Setup['given']['archive']): boolean => location === NONE || isBucket(location);

/** The package's key for each of `OPTION_KEYS`, or the flag if there is none. The template says which sets an option. */
export async function packageKeysFor({ archive, archiveCopy }: Setup['given']): Promise<readonly string[]> {
  const template = await readPackageFile('marathon.json.mustache');
  const ambiguous: Partial<Record<OptionKey, string>> = {
    archive: takesUrlKey(archive) ? 'archive.s3_url' : 'archive.directory',
    archiveCopy: takesUrlKey(archiveCopy) ? 'archive.copy_s3_url' : 'archive.copy_directory',
    archiveS3CredentialsFile: 'archive.s3_credentials_secret',
    masterCaFile: 'mesos.ca_secret',
  };
  const { nameOption } = createPackageWording(template);
  return OPTION_KEYS.map((key) => ambiguous[key] ?? nameOption(key) ?? `--${optionSpec(key).name}`);
}

function packageValueOf(key: OptionKey, value: unknown): unknown {
  const { kind } = optionSpec(key);
  if (typeof value === 'number') return value / (kind.schema.unit?.factor ?? 1);
  if (kind.schema.type === 'boolean') return value === 'true';
  return /^(diskType|walDiskType|logLevel)$/.test(key)
    ? kind.format(value).toUpperCase()
    : kind.format(value);
}

const usesStore = ({ scheduler }: Values): boolean =>
  !(isValues(scheduler) && scheduler['secrets_directory']);

/** An app may read only the secrets below its own name. */
export const secretOf = ({ options }: Setup, file: string): string =>
  `${options.frameworkName.replace(/^\//, '')}/${file.replaceAll(/[^\w-]/g, '-')}`;

/** @param stored the package's options so far. Those that are no options of the scheduler are kept. */
export async function packageOptionsOf(setup: Setup, stored: Values): Promise<Values> {
  const packageKeys = await packageKeysFor(setup.given);
  let result = stored;
  for (const [at, key] of OPTION_KEYS.entries()) {
    const [value, file, flag] = [setup.given[key], setup.files[key], `--${optionSpec(key).name}`];
    // The package would take the word for the name of a file.
    if (key === 'archiveKeyFile' && value === NONE)
      throw new OptionsError([
        contradiction(flag, `the DC/OS package has no ${flag}=${NONE}`, 'Remove this option.'),
      ]);

    const secret = file !== undefined && usesStore(stored) ? secretOf(setup, file) : file;
    const [section = '', name] = (packageKeys[at] ?? '').split('.');
    const setting = value == null ? undefined : (secret ?? packageValueOf(key, value));
    if (name !== undefined) result = merge(result, { [section]: { [name]: setting } });
    else if (value != null)
      throw new OptionsError([
        contradiction(flag, `the DC/OS package has no ${flag}`, 'Remove this option.'),
      ]);
  }
  const credentials = setup.given.archiveS3CredentialsFile;
  if (credentials != null && !/^\s*\[default\]/m.test(await readFile(credentials, 'utf8'))) {
    const [flag, hint] = ['--archive-s3-credentials-file', 'Begin the file with the line [default].'];
    throw new OptionsError([contradiction(flag, `on DC/OS, ${flag} needs a default profile`, hint)]);
  }
  return result;
}

/** Rejects if this release's package would refuse the options of a new directory. */
export async function assertFitsPackage({ directory }: Setup): Promise<void> {
  // The validator takes long to load, and most commands do not need it.
  const { describeViolations } = await import('../../runtime/dcos/package-schema.ts');
  const options = await readValues(path.join(directory, DCOS_FILE));
  const schema: Values = JSON.parse(await readPackageFile('config.json'));
  const violations = describeViolations(schema, options, await readPackageFile('marathon.json.mustache'));

  const [first, ...others] = violations.map((message) =>
    contradiction(DCOS_FILE, message, 'docs/reference/dcos-options.md lists what the package accepts.'),
  );
  if (first !== undefined) throw new OptionsError([first, ...others]);
}

export const dcosEtcd = ({ options }: Setup): readonly string[] => [
  'dcos',
  'etcd',
  `--name=${options.frameworkName}`,
];
