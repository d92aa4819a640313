import type { ReadOptions } from '../../protocol/options/option-reader.ts';
import { type OptionKey, optionSpec } from '../../protocol/options/options.ts';

/**
 * Names the keys and credentials that come from a variable, without their values. `init` would copy them, so a shell that
 * is set up for one cluster would hand its secrets to the next (rule D4).
 */
export function secretsFromVariables({ entries }: ReadOptions<OptionKey>): readonly string[] {
  return [...entries.values()].flatMap(({ option, source, where, weak }) => {
    const { name, holds } = optionSpec(option);
    const isSecret = holds === 'key' || holds === 'credential';
    return isSecret && source === 'environment' && !weak ? [`--${name} from ${where}`] : [];
  });
}
