import type { Command } from 'commander';

export function addVerboseOption(command: Command): Command {
  return command.option('--verbose', 'Also print the details');
}
