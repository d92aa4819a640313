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
      'Unset each such variable. To give the new cluster that value, then type its option.',
      'A secret itself goes into a file, as for --api-token-file.',
    ].join('\n'),
  );
}
