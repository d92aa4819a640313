import { type AddHelpTextContext, type AddHelpTextPosition, Command, Help, type Option } from 'commander';
import { wrap } from '../../base/wrap.ts';
import { rankHeading } from './headings.ts';

const COLUMNS_WITHOUT_TERMINAL = 80;
/** Longer lines are hard to read, however wide the terminal is. */
const COLUMNS_MAX = 100;
const MARGIN = '  ';
/** The most of a line that the column of the options' names takes. */
const TERM_SHARE_MAX = 0.35;
const DESCRIPTION_COLUMNS_MIN = 40;
const NARROW_INDENT = 6;

/** Every command may have these, so they follow the command's own options. */
const GENERAL_OPTIONS = ['json', 'config', 'help'];

function widthOf(stream: NodeJS.WriteStream): number {
  return Math.min((stream.isTTY && stream.columns) || COLUMNS_WITHOUT_TERMINAL, COLUMNS_MAX);
}

/** Commander's own help stops wrapping if one option has a long name, or if the terminal is narrow. */
export class WrappedHelp extends Help {
  override minWidthToWrap = 1;

  override formatItem(term: string, termWidth: number, description: string): string {
    const width = this.helpWidth ?? COLUMNS_WITHOUT_TERMINAL;
    const besideTerms = Math.min(termWidth, Math.floor(width * TERM_SHARE_MAX)) + 2 * MARGIN.length;
    const indent = width - besideTerms >= DESCRIPTION_COLUMNS_MIN ? besideTerms : NARROW_INDENT;

    const head = MARGIN + term;
    const lines = wrap(description, width - indent).map((line) => ' '.repeat(indent) + line);
    const text = lines.join('\n');

    const fitsBeside = head.length + MARGIN.length <= indent;
    return (fitsBeside ? head + text.slice(head.length) : `${head}\n${text}`).trimEnd();
  }

  override groupItems<T extends Command | Option>(all: T[], visible: T[], headingOf: (item: T) => string) {
    const groups = [...super.groupItems(all, visible, headingOf)];
    return new Map(groups.toSorted(([one], [other]) => rankHeading(one) - rankHeading(other)));
  }

  override visibleOptions(command: Command): Option[] {
    const rank = (option: Option): number => GENERAL_OPTIONS.indexOf(option.name());
    return super.visibleOptions(command).toSorted((one, other) => rank(one) - rank(other));
  }

  /** `help` belongs to no group, and only repeats `--help`. */
  override visibleCommands(command: Command): Command[] {
    return super.visibleCommands(command).filter((inner) => inner.name() !== 'help');
  }

  override subcommandTerm(command: Command): string {
    return super.subcommandTerm(command).replace(' [options]', '');
  }
}

/** A command whose whole help fits the terminal. So do its subcommands. */
export class WrappedCommand extends Command {
  constructor(name?: string) {
    super(name);
    this.configureOutput({
      getOutHelpWidth: () => widthOf(process.stdout),
      getErrHelpWidth: () => widthOf(process.stderr),
    });
  }

  override createCommand(name?: string): Command {
    return new WrappedCommand(name);
  }

  override createHelp(): Help {
    return Object.assign(new WrappedHelp(), this.configureHelp());
  }

  override addHelpText(position: AddHelpTextPosition, text: string | TextOfHelp): this {
    return super.addHelpText(position, (context) => {
      const { getOutHelpWidth, getErrHelpWidth } = this.configureOutput();
      const width = (context.error ? getErrHelpWidth : getOutHelpWidth)?.() ?? COLUMNS_WITHOUT_TERMINAL;
      return reflow(typeof text === 'string' ? text : text(context), width);
    });
  }
}

type TextOfHelp = (context: AddHelpTextContext) => string;

/** Wraps each paragraph anew. An indented line is there to be copied, so it stays whole. */
function reflow(text: string, width: number): string {
  return text.replaceAll(/^\S.*(?:\n\S.*)*/gm, (paragraph) =>
    wrap(paragraph.replaceAll('\n', ' '), width).join('\n'),
  );
}
