import {
  type CommandPart,
  listParts,
  type Message,
  type OptionPart,
  type Part,
  plainPart,
} from '../base/message.ts';
import { quote } from '../base/shell-quote.ts';
import type { Installation } from '../protocol/options/package-app.ts';
import { PACKAGE_KEYS } from './package-keys.ts';

/* Turns the commands, options and files in a message into the words of its reader. */

/** Where the reader changes options. */
export type Configuration =
  /** The process that prints the message has the options, as flags. */
  | { readonly kind: 'own-flags' }
  /** A scheduler has them. It was started by hand, or does not say how. */
  | { readonly kind: 'scheduler-flags' }
  /** `backup follow` has them, as flags or in its file. */
  | { readonly kind: 'follower' }
  /** `start` applies this directory, under systemd, on Marathon or on DC/OS. */
  | DirectoryConfiguration
  | { readonly kind: 'package'; readonly service: string };

interface DirectoryConfiguration extends Pick<Installation, 'isMarathonApp'> {
  readonly kind: 'directory';
  readonly directory: string;
}

export interface Reader {
  readonly configuration: Configuration;
  /** Returns the whole line that the reader can paste. */
  readonly commandLine: (command: CommandPart) => string;
}

/** `start` takes these as flags, because they must not stay in options.json. */
const FLAGS_OF_START: readonly string[] = [
  '--bootstrap',
  '--take-over-epoch',
  '--restore-with-new-ca',
  '--rehearse-into',
];

export function findConfiguration(
  { packaged, hasDirectory, isMarathonApp }: Installation,
  service: string,
): Configuration {
  // The next `start` would undo a change of the package's keys.
  if (hasDirectory) return { kind: 'directory', directory: 'DIRECTORY', isMarathonApp };
  return packaged ? { kind: 'package', service } : { kind: 'scheduler-flags' };
}

export function renderMessage(message: Message, reader: Reader): string {
  return listParts(message)
    .map((part) => renderPart(part, reader))
    .join('');
}

export function renderPart(part: Part, { configuration, commandLine }: Reader): string {
  if (typeof part === 'string') return part;
  if ('command' in part) return commandLine(part);
  return 'option' in part ? renderOption(part, configuration) : plainPart(part);
}

function renderOption(part: OptionPart, { kind }: Configuration): string {
  const { option, value, isCode } = part;
  if (kind === 'directory' && !FLAGS_OF_START.includes(option)) {
    const key = JSON.stringify(option.slice('--'.length));
    return value === undefined ? key : `${key}: ${JSON.stringify(value)}`;
  }

  const key = kind === 'package' ? PACKAGE_KEYS[option] : undefined;
  if (key === undefined) return plainPart(part);

  const setting = value === undefined ? key : `${key}=${value}`;
  const name = isCode ? `\`${setting}\`` : setting;
  // Whoever can read the app can read a key's value, so nobody may be told to put a password there.
  return key.endsWith('_secret') ? `the secret that ${name} names` : name;
}

/**
 * Says how a change of the options and files in `messages` takes effect. A command has an indented line of its own.
 * Returns no lines if the messages name neither.
 */
export function howToApply(messages: readonly Message[], configuration: Configuration): readonly string[] {
  const parts = messages.flatMap(listParts).filter((part) => typeof part !== 'string');
  const flags = [
    ...new Set(parts.flatMap((part) => ('option' in part && !part.isMention ? part.option : []))),
  ];
  const hasFile = parts.some((part) => 'file' in part);
  if (flags.length === 0 && !hasFile) return [];

  switch (configuration.kind) {
    case 'own-flags':
      return [];
    case 'scheduler-flags':
      return [
        flags.length > 0
          ? 'To change an option, restart the scheduler with it.'
          : 'The scheduler reads an edited file by itself.',
        'If it has a configuration directory, edit that and run `start` instead.',
      ];
    case 'follower':
      return flags.length > 0 ? ['To change an option, restart the follower with it.'] : [];
    case 'directory':
      return applyDirectory(flags, configuration);
    case 'package':
      return applyPackage(flags, hasFile, configuration.service);
  }
}

function applyDirectory(
  flags: readonly string[],
  { directory, isMarathonApp }: DirectoryConfiguration,
): readonly string[] {
  const lines = [
    'Change options in options.json. To apply any edit of the directory, run:',
    `  etcd-mesos start --config ${quote(directory)}${isMarathonApp ? ' --marathon MARATHON_URL' : ''}`,
  ];
  for (const flag of flags) {
    if (FLAGS_OF_START.includes(flag))
      lines.push(`${flag} goes on that command line, not into options.json.`);
  }
  return lines;
}

function applyPackage(flags: readonly string[], hasFile: boolean, service: string): readonly string[] {
  const lines: string[] = [];
  const keyless: string[] = [];
  for (const flag of flags) {
    const key = PACKAGE_KEYS[flag];
    if (key === undefined) keyless.push(flag);
    else lines.push(`To set ${key}, write {"${key.replace('.', '": {"')}": VALUE}} to FILE.`);
  }

  if (lines.length > 0)
    lines.push('To apply FILE, run:', `  dcos etcd --name=${quote(service)} update start --options=FILE`);
  if (keyless.length > 0) lines.push(`The package has no key for ${keyless.join(' or ')}.`);
  if (hasFile)
    lines.push(
      'To change a file, update its secret and run:',
      `  dcos marathon app restart ${quote(service)}`,
    );
  return lines;
}
