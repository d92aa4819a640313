import { existsSync } from 'node:fs';
import path from 'node:path';
import {
  type Configuration,
  findConfiguration,
  howToApply,
  type Reader,
  renderMessage,
} from '../../assessment/advice.ts';
import { type CommandPart, commandWords, type Message } from '../../base/message.ts';
import { MARATHON_FILE } from '../../protocol/marathon-file.ts';
import { type Circumstances, knownCircumstances, missingOptions } from './advised-options.ts';
import { dcosMode } from './dcos-mode.ts';

/** The user of this run of the program. */
export function currentReader(circumstances: Circumstances = knownCircumstances()): Reader {
  const commandLine = (part: CommandPart): string => {
    // `dcos etcd` has no command `scheduler`, but `permissions` takes the same options.
    if (part.command === 'scheduler --help' && dcosMode() !== null) return 'dcos etcd permissions --help';

    const program = dcosMode()?.programFor(part.command) ?? 'etcd-mesos';
    return `${program} ${commandWords(part)}${missingOptions(part.command, circumstances)}`;
  };
  return { configuration: chooseConfiguration(circumstances), commandLine };
}

function chooseConfiguration({ directory, view, configuration, isFollower }: Circumstances): Configuration {
  if (isFollower) return { kind: 'follower' };
  if (directory !== undefined) return readConfiguration(directory);
  if (view === undefined) return configuration ?? { kind: 'own-flags' };

  return findConfiguration(view.scheduler, view.framework.name);
}

export function readConfiguration(directory: string): Configuration {
  return { kind: 'directory', directory, isMarathonApp: existsSync(path.join(directory, MARATHON_FILE)) };
}

/** Renders a message so that its commands run as printed. Do not use this on JSON or other data. */
export function forReader(message: Message): string {
  return renderMessage(message, currentReader());
}

/** The lines that follow `messages` if they name an option or a file. */
export function applyLines(messages: readonly Message[]): readonly string[] {
  return howToApply(messages, currentReader().configuration);
}
