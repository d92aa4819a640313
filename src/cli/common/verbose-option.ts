import type { Command } from 'commander';
import { wantDetails } from '../../runtime/log/details.ts';

export function addVerboseOption(command: Command): Command {
  return command.option('--verbose', 'Also print the details').on('option:verbose', () => wantDetails(true));
}
