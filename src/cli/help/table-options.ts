import { type Command, Option } from 'commander';
import { OPTION_HEADINGS } from '../../protocol/options/option-headings.ts';
import { defaultOf, isRequired, type OptionSpec } from '../../protocol/options/option-spec.ts';
import { WrappedHelp } from './wrapped-help.ts';

/** Turns rows of an option table into Commander's options, group by group. They parse nothing yet. */
export function createOptions(specs: readonly OptionSpec<unknown>[]): Option[] {
  return Object.entries(OPTION_HEADINGS).flatMap(([group, heading]) =>
    specs
      .filter((spec) => spec.group === group && !spec.isHidden)
      .map((spec) => createOption(spec).helpGroup(heading)),
  );
}

function createOption(spec: OptionSpec<unknown>): Option {
  const { name, kind, about, aliases } = spec;
  const facts = [about, isRequired(spec) ? 'Required.' : `Default: ${defaultOf(spec)}.`];
  // The other aliases are only for old packages.
  for (const alias of aliases) if (alias.isLastResort) facts.push(`Environment: ${alias.name}.`);

  const value = kind.whenAlone === undefined ? `<${kind.name.toLowerCase()}>` : '[boolean]';
  return new Option(`--${name} ${value}`, facts.join(' '));
}

/** Puts options at the top of the help of a command that parses them itself. */
export function showOptions(command: Command, options: readonly Option[]): void {
  command.configureHelp({ visibleOptions: () => [...options, ...new WrappedHelp().visibleOptions(command)] });
}

/** @param file what the variables override */
export function describeVariables(file: string): string {
  return `Every option can also be set in the environment, such as ETCD_MESOS_ARCHIVE for
--archive. Flags override these variables, which override ${file}.`;
}
