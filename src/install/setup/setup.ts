import { existsSync, statSync } from 'node:fs';
import path from 'node:path';
import { CodedError } from '../../base/errors.ts';
import { quote } from '../../base/shell-quote.ts';
import {
  ADMIN_TOKEN_FILE,
  isBucket,
  isLocalPath,
  isValues,
  OPTIONS_FILE,
  PROXY_FILE,
  type Values,
} from '../../protocol/options/directory-options.ts';
import { FILE_KEYS } from '../../protocol/options/option-groups.ts';
import type { Doubt } from '../../protocol/options/option-reading.ts';
import { givenOptions, resolveOptions } from '../../protocol/options/option-sources.ts';
import {
  type GivenOptions,
  type OptionKey,
  optionSpec,
  type SchedulerOptions,
} from '../../protocol/options/options.ts';
import { placeOf } from '../../runtime/archive/scheduler-places.ts';
import { isFollowerDirectory } from '../../runtime/follower/follower-config.ts';
import { followerError } from '../../runtime/http/scheduler-client.ts';
import { readConfigFile, readJson } from '../../runtime/scheduler/config-file.ts';

/** `init` or `start` cannot go on. */
export class SetupError extends CodedError<
  | 'directory-exists'
  | 'directory-incomplete'
  | 'other-cluster'
  | 'check-failed'
  /** The scheduler does not have the directory's files. */
  | 'files-differ'
  | 'step-failed'
  | 'not-serving'
> {}

/** A cluster's directory, read. All paths are absolute. */
export interface Setup {
  readonly directory: string;
  readonly given: Partial<GivenOptions>;
  readonly options: SchedulerOptions;
  /** The options that name a file in the directory, each with the file's relative path. */
  readonly files: Readonly<Record<string, string>>;
  readonly doubts?: readonly Doubt[];
}

/** @param argv options that replace those of the directory. The environment does not count. */
export async function readSetup(
  name: string,
  argv: readonly string[] = [],
  { isForClient = false } = {},
): Promise<Setup> {
  const directory = path.resolve(name);
  if (isFollowerDirectory(directory)) throw followerError(directory);
  if (existsSync(path.join(directory, PROXY_FILE)) && !existsSync(path.join(directory, OPTIONS_FILE))) {
    throw new SetupError('directory-incomplete', `${directory} is only the folder of a proxy`, {
      hint: `This command needs the cluster’s directory. To see the proxy, run: etcd-mesos proxy status --config ${quote(directory)}`,
    });
  }
  const flags = { argv: [`--config=${directory}`, ...argv], environment: {} };
  const inputs = { ...flags, file: await readConfigFile(flags) };
  const given = givenOptions(inputs);
  const files = Object.entries(given).flatMap(([key, value]) =>
    typeof value === 'string' && value.startsWith(`${directory}/`) && isFile(key, value)
      ? [[key, path.relative(directory, value)]]
      : [],
  );
  const { options, doubts } = resolveOptions(inputs, { isForClient });
  return { directory, given, options, doubts, files: Object.fromEntries(files) };
}

function isFile(key: string, name: string): boolean {
  if (key === 'initialSnapshot') return statSync(name, { throwIfNoEntry: false })?.isDirectory() !== true;
  return FILE_KEYS.some((one) => one === key);
}

export const ownFileKeysOf = ({ files }: Setup): readonly OptionKey[] =>
  FILE_KEYS.filter((key) => key in files);

/** Only its owner can enter the directory, and it must stay small enough to be kept elsewhere. */
export function assertHoldsNoData(directory: string, given: Partial<GivenOptions>): void {
  for (const key of ['archive', 'archiveCopy', 'stateDir'] as const) {
    const folder = given[key];
    if (!isLocalPath(key, folder) || !`${path.resolve(folder)}/`.startsWith(`${directory}/`)) continue;
    throw new SetupError(
      'check-failed',
      `--${optionSpec(key).name} ${folder} lies in the cluster’s directory`,
      {
        hint: 'Name a folder outside it. The directory is only for options and keys.',
      },
    );
  }
}

/** The options for a scheduler that finds the directory's files in another folder. */
export function movedTo(folder: string, { given, files }: Setup): Partial<GivenOptions> {
  // Without a slash, a program would be looked up in PATH.
  const moved = Object.entries(files).map(([key, file]) => [
    key,
    /(Command|Binary)$/.test(key) ? `${folder}/${file}` : path.join(folder, file),
  ]);
  return { ...given, ...Object.fromEntries(moved) };
}

/** @param mayLack the files that the command will write */
export function assertComplete({ directory, files }: Setup, mayLack: readonly string[] = []): void {
  const missing = [...Object.values(files), ADMIN_TOKEN_FILE].filter(
    (file) => !mayLack.includes(file) && !existsSync(path.join(directory, file)),
  );
  if (missing.length === 0) return;
  throw new SetupError('directory-incomplete', `${directory} lacks ${missing.join(', ')}`, {
    hint: 'Take the files from another copy of the directory. If there is none, see docs/lost-site.md.',
  });
}

/** Names what a new site would need besides the directory. */
export function gapsOf({ given, options, files }: Setup): readonly string[] {
  const outside = FILE_KEYS.filter((key) => isLocalPath(key, given[key]) && !(key in files));
  const withoutCredentials = (['archive', 'archiveCopy'] as const).filter(
    (key) =>
      isBucket(options[key]) && placeOf(options[key] ?? '', options, key).s3CredentialsFile === undefined,
  );
  return [
    ...outside.map(
      (key) => `The directory lacks ${String(given[key])} (--${optionSpec(key).name}). Keep that too.`,
    ),
    ...withoutCredentials.map(
      (key) =>
        `The directory has no credentials for ${options[key]}, and the scheduler gets none from your shell. ` +
        `Unless its host has an AWS role, set --${optionSpec(key).name}-s3-credentials-file.`,
    ),
  ];
}

export const jsonText = (content: object): string => `${JSON.stringify(content, null, 2)}\n`;

export async function readValues(file: string): Promise<Values> {
  const content = await readJson(file);
  if (isValues(content)) return content;
  throw new SetupError('directory-incomplete', `${file} does not contain a JSON object`);
}
