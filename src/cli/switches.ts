import { type Command, Option } from 'commander';

/**
 * Rewrites `argv` so that boolean flags accept `=true` and `=false`, as in etcdctl and kubectl. A flag is rewritten
 * only if it is boolean in every command that defines it.
 */
export function normalizeBooleanFlags(argv: readonly string[], program: Command): readonly string[] {
  const options = commandsIn(program).flatMap((command) => command.options);
  const isSwitch = (name: string): boolean => {
    const sameName = options.filter(({ long, short }) => long === name || short === name);
    return sameName.length > 0 && sameName.every(({ required, optional }) => !required && !optional);
  };
  return argv.flatMap((word) => {
    const [, name = '', value] = /^(--[a-z0-9-]+)=(true|false)$/i.exec(word) ?? [];
    if (value === undefined || !isSwitch(name)) return [word];
    if (value.toLowerCase() === 'true') return [name];
    const negated = `--no-${name.slice(2)}`;
    return isSwitch(negated) ? [negated] : [];
  });
}

/** Lets kubectl's `-o json` stand for `--json`, in the command and its subcommands. */
export function acceptOutputFormat(outermost: Command): void {
  const hasOwnOutput = ({ options }: Command): boolean =>
    options.some(({ short, long }) => short === '-o' || long === '--output');

  for (const command of commandsIn(outermost)) {
    const hasJson = command.options.some(({ long }) => long === '--json');
    // A command would take the option away from its subcommands.
    if (!hasJson || commandsIn(command).some(hasOwnOutput)) continue;

    command.addOption(
      new Option('-o, --output <format>').choices(['json']).implies({ json: true }).hideHelp(),
    );
  }
}

const commandsIn = (command: Command): readonly Command[] => [
  command,
  ...command.commands.flatMap((inner) => commandsIn(inner)),
];
