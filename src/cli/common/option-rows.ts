import { type Command, Option } from 'commander';
import { joinLists } from '../../protocol/options/option-kinds.ts';
import type { OptionSpec } from '../../protocol/options/option-spec.ts';
import { optionOf } from './directory-uses.ts';

/** A row of the option table as a flag. Commander only collects its texts, which `readRows` then reads. */
export class RowOption extends Option {
  readonly spec: OptionSpec<unknown>;
  /** The row's key in the scheduler's table. */
  readonly key: string;
  /** Commander's own `mandatory` would ask for the flag before the other sources are read. */
  isNeeded = false;

  /** @param short a second spelling of the flag, by which the command's code knows the value */
  constructor(spec: OptionSpec<unknown>, description: string, short?: string) {
    const { name, kind } = spec;
    const names = short === undefined ? `--${name}` : `--${name}, --${short}`;
    super(kind.whenAlone === undefined ? `${names} <${kind.name.toLowerCase()}>` : names, description);
    this.spec = spec;
    this.key = name.replaceAll(/-(.)/g, (_, letter: string) => letter.toUpperCase());

    // Any other repetition replaces the earlier value, as a flag after a shell's alias is meant to.
    if (this.required)
      this.argParser((text: string, earlier: unknown) => {
        const texts = Array.isArray(earlier) ? [...earlier, text] : [text];
        return joinLists(kind, texts) === null ? [text] : texts;
      });
  }
}

/** Returns the options that this source has set, by their names in code. */
export function valuesFrom(command: Command, source: 'cli' | 'env'): Readonly<Record<string, unknown>> {
  const values = Object.entries(command.opts());
  return Object.fromEntries(values.filter(([name]) => command.getOptionValueSource(name) === source));
}

/** Sets the options that are open. */
export function offer(command: Command, values: object, source: 'env' | 'config' = 'config'): void {
  for (const [name, value] of Object.entries(values)) {
    const isWanted = optionOf(command, name) !== undefined && isOpen(command, name);
    if (value != null && isWanted) command.setOptionValueWithSource(name, value, source);
  }
}

/** Opens again those of these options that a variable has set, and returns their values. */
export function withdrawVariables(
  command: Command,
  names: readonly string[],
): Readonly<Record<string, unknown>> {
  const values = Object.entries(valuesFrom(command, 'env')).filter(([name]) => names.includes(name));
  for (const [name] of values) command.setOptionValueWithSource(name, undefined, 'default');
  return Object.fromEntries(values);
}

export const isOpen = (command: Command, name: string): boolean =>
  (command.getOptionValueSource(name) ?? 'default') === 'default';

export const rowsOf = (command: Command): readonly RowOption[] =>
  command.options.filter((option) => option instanceof RowOption);
