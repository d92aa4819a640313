import { Command, Help, type Option } from 'commander';
import { COMMANDS, groupOf } from '../../src/cli/commands.ts';
import { acceptDirectory } from '../../src/cli/common/directory-defaults.ts';
import { pathOf } from '../../src/cli/common/directory-uses.ts';

const help = new Help();
/** An option that so many commands have is explained once. */
const SHARED_BY_MIN = 10;

const HEAD = `# Commands

This page lists every command of \`etcd-mesos\` with its arguments and options. \`npm run docs\` generates it from the
definitions that \`--help\` prints. The [scheduler's options](options.md) and the [exit codes](exit-codes.md) have their own
pages, and so have the differences of [\`dcos etcd\`](../dcos.md#the-dcos-etcd-command).

Give a command your configuration directory with \`--config ~/etcd\`, or once with \`export ETCD_MESOS_CONFIG=~/etcd\`. It then
finds the scheduler, the API token, the archive and the archive's key there.`;

/** Renders `docs/reference/commands.md`. */
export async function renderCommandReference(): Promise<string> {
  const program = new Command('etcd-mesos');
  for (const { name, summary, load } of COMMANDS) {
    const command = program.command(name).description(summary);
    (await load()).register(command);
    acceptDirectory(command);
  }
  const commands = descendantsOf(program);
  const shared = sharedRows(commands);
  const groups = [...new Set(COMMANDS.map(({ name }) => groupOf(name)))];
  const overview = groups.flatMap((group) => {
    const inGroup = program.commands.filter((command) => groupOf(command.name()) === group);
    return table(group.replace(':', '').toLowerCase(), inGroup.map(commandRow));
  });
  const sections = commands.flatMap((command) => sectionOf(command, shared));
  return `${[HEAD, ...overview, '## Shared options', ...table('option', shared), ...sections].join('\n\n')}\n`;
}

function descendantsOf(command: Command): readonly Command[] {
  return subcommandsOf(command).flatMap((inner) => [inner, ...descendantsOf(inner)]);
}

const subcommandsOf = (command: Command): readonly Command[] =>
  help.visibleCommands(command).filter((inner) => inner.name() !== 'help');

const optionsOf = (command: Command): readonly Option[] => command.options.filter(({ hidden }) => !hidden);

function sharedRows(commands: readonly Command[]): readonly string[] {
  // What these two do depends on the command.
  const rows = commands
    .flatMap(optionsOf)
    .filter(({ long }) => long !== '--json' && long !== '--yes')
    .map(optionRow);
  return [...new Set(rows)].filter((one) => rows.filter((other) => other === one).length >= SHARED_BY_MIN);
}

function sectionOf(command: Command, shared: readonly string[]): readonly string[] {
  const path = pathOf(command);
  const ownRows = optionsOf(command)
    .map(optionRow)
    .filter((one) => !shared.includes(one));
  const sharedNames = optionsOf(command)
    .filter((option) => shared.includes(optionRow(option)))
    .map(({ long }) => `\`${long}\``);
  const argumentRows = help
    .visibleArguments(command)
    .map((argument) => row(`\`${argument.name()}\``, help.argumentDescription(argument)));
  return [
    `${path.includes(' ') ? '###' : '##'} ${path}`,
    `${command.description()}.`,
    codeBlock(help.commandUsage(command)),
    ...table('command', subcommandsOf(command).map(commandRow)),
    ...table('argument', argumentRows),
    ...table('option', ownRows),
    ...(sharedNames.length === 0 ? [] : [`[Shared options](#shared-options): ${sharedNames.join(', ')}.`]),
    ...(path === 'scheduler' ? ['See the [options of the scheduler](options.md).'] : notesOf(command)),
  ];
}

/** Returns the paragraphs that `--help` prints after the options. An indented line is an example. */
function notesOf(command: Command): readonly string[] {
  let text = '';
  command.configureHelp({ formatHelp: () => '' }).configureOutput({
    writeOut: (part) => {
      text += part;
    },
  });
  command.outputHelp();
  return (text.match(/(?:^ .*\n)+|(?:^\S.*\n)+/gm) ?? []).map((part) =>
    part.startsWith(' ') ? codeBlock(part.replaceAll(/^ {2}/gm, '').trimEnd()) : markdownOf(part.trimEnd()),
  );
}

function commandRow(command: Command): string {
  const path = pathOf(command);
  return row(`[\`${path}\`](#${path.replaceAll(' ', '-')})`, command.description());
}

const optionRow = (option: Option): string => row(`\`${option.flags}\``, help.optionDescription(option));
const row = (name: string, meaning: string): string => `| ${name} | ${markdownOf(meaning)} |`;
const codeBlock = (text: string): string => `\`\`\`text\n${text}\n\`\`\``;

function table(subject: string, rows: readonly string[]): readonly string[] {
  return rows.length === 0 ? [] : [[`| ${subject} | description |`, '| --- | --- |', ...rows].join('\n')];
}

/** Outside code spans, marks options as code, links pages, and escapes what Markdown would interpret. */
function markdownOf(text: string): string {
  return text.replaceAll(/`[^`]*`|--[a-z][\w=-]*|docs\/[\w/-]+\.md|[<*|]/g, (found) => {
    if (found.startsWith('`')) return found;
    if (found.startsWith('--')) return `\`${found}\``;
    return found.startsWith('docs/') ? `[${found}](${found.replace('docs', '..')})` : `\\${found}`;
  });
}
