import type { Command } from 'commander';
import type { ReadOptions } from '../../protocol/options/option-reader.ts';
import { type OptionKey, optionSpec } from '../../protocol/options/options.ts';

/**
 * Ends `init` with a usage error if a key or credentials come from a variable. It would copy them, so a shell that is set
 * up for one cluster would hand its secrets to the next (rule D4).
 */
export function refuseStraySecrets(command: Command, { entries }: ReadOptions<OptionKey>): void {
  const stray = [...entries.values()].flatMap(({ option, source, where, weak }) => {
    const { name, holds } = optionSpec(option);
    const isSecret = holds === 'key' || holds === 'credential';
    return isSecret && source === 'environment' && !weak ? [`  --${name} from ${where}`] : [];
  });
  if (stray.length === 0) return;

  command.error(
    [
      'error: these may be another cluster’s keys or credentials, so nothing was written:',
      ...stray,
      'Unset each such variable. If the new cluster is to use the same one, name it in an option.',
      'A secret must be in a file for that, as in --api-token-file FILE.',
    ].join('\n'),
  );
}
