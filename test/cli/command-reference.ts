import { type Command, Help, type Option } from 'commander';
import { COMMANDS, groupOf } from '../../src/cli/commands.ts';
import { pathOf } from '../../src/cli/common/directory-uses.ts';
import { listPages } from '../../src/cli/help/manual-pages.ts';
import { helpOf, loadProgram } from './all-commands.ts';

const help = new Help();
/** An option that so many commands have is explained once. */
const SHARED_BY_MIN = 10;
const PAGE_COLUMNS = 110;
/** Such a usage line says no more than the heading and the tables. */
const PLAIN_USAGE = /^\[options\]( \[command\])?$/;

const HEAD = `# Commands

This page lists every command of \`etcd-mesos\` with its arguments and options. \`npm run docs\` generates it from the
definitions that \`--help\` prints. The [scheduler's options](options.md) and the [exit codes](exit-codes.md) have their own
pages, and so have the differences of [\`dcos etcd\`](../dcos.md#the-dcos-etcd-command).

Give a command your configuration directory with \`--config ~/etcd\`, or once with \`export ETCD_MESOS_CONFIG=~/etcd\`. It then
finds the scheduler, the API token, the archive and the archive's key there.`;

/** Renders `docs/reference/commands.md`. */
export async function renderCommandReference(): Promise<string> {
  const program = await loadProgram();
  const commands = descendantsOf(program);
  const shared = sharedRows(commands);
  const groups = [...new Set(COMMANDS.map(({ name }) => groupOf(name)))];
  const overview = groups.flatMap((group) => {
    const inGroup = subcommandsOf(program).filter((command) => groupOf(command.name()) === group);
    return table(
      group.replace(':', '').replace(/^./, (first) => first.toLowerCase()),
      inGroup.map(commandRow),
    );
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
  const subcommands = subcommandsOf(command).map(commandLink);
  const argumentRows = help
    .visibleArguments(command)
    .map((argument) => row(`\`${argument.name()}\``, help.argumentDescription(argument)));
  return [
    `${path.includes(' ') ? '###' : '##'} ${path}`,
    `${command.description()}.${linkPages(command)}`,
    ...(PLAIN_USAGE.test(command.usage()) ? [] : [codeBlock(help.commandUsage(command))]),
    ...(subcommands.length === 0 ? [] : [`Subcommands: ${subcommands.join(', ')}.`]),
    ...table('argument', argumentRows),
    ...table('option', ownRows),
    ...(sharedNames.length === 0 ? [] : [`[Shared options](#shared-options): ${sharedNames.join(', ')}.`]),
    ...notesOf(command),
  ];
}

/** Leaves out the pages that the section above has named. */
function linkPages(command: Command): string {
  const pages = listPages(command);
  const isInherited = command.parent !== null && pages === listPages(command.parent);
  return isInherited ? '' : ` See ${pages.map(markdownOf).join(' and ')}.`;
}

/** Returns the paragraphs that `--help` prints after the options. An indented line is an example. */
function notesOf(command: Command): readonly string[] {
  const text = helpOf(command.configureHelp({ formatHelp: () => '' }), PAGE_COLUMNS);
  return (text.match(/(?:^ .*\n)+|(?:^\S.*\n)+/gm) ?? []).map((part) =>
    part.startsWith(' ') ? codeBlock(part.replaceAll(/^ {2}/gm, '').trimEnd()) : markdownOf(part.trimEnd()),
  );
}

function commandLink(command: Command): string {
  const path = pathOf(command);
  return `[\`${command.name()}\`](#${path.replaceAll(' ', '-')})`;
}

const commandRow = (command: Command): string => row(commandLink(command), command.description());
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
