import type { Command, Option } from 'commander';
import { describeError } from '../../base/errors.ts';

interface ProxyValues {
  readonly options: readonly Option[];
  readonly values: Readonly<Record<string, string>>;
  /** The file or the directory that an error names. */
  readonly source: string;
  /** An invalid value that is not used is left out. */
  readonly isUsed: (name: string) => boolean;
}

/** Parses the values of proxy.json, and returns them by their names in code. A mistake ends the command. */
export function parseProxyValues(
  command: Command,
  { options, values, source, isUsed }: ProxyValues,
): Record<string, unknown> {
  const parsed: Record<string, unknown> = {};
  for (const [name, text] of Object.entries(values)) {
    const option = options.find(({ long }) => long === `--${name}`);
    if (option === undefined) command.error(`error: the proxy has no option ${name}, which ${source} sets`);
    try {
      parsed[option.attributeName()] = option.parseArg?.(text, undefined);
    } catch (error) {
      if (isUsed(option.attributeName()))
        command.error(`error: ${name} in ${source} is invalid. ${describeError(error)}`);
    }
  }
  return parsed;
}
