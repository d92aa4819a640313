import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/** Every shell block of these pages has a mark. */
export const PAGES: readonly string[] = [
  'README.md',
  'docs/install.md',
  'docs/backup.md',
  'docs/undo.md',
  'docs/update.md',
  'docs/upgrade.md',
  'docs/uninstall.md',
  'docs/lost-quorum.md',
  'docs/lost-scheduler.md',
  'docs/lost-site.md',
  'docs/bare-hosts.md',
  'docs/any-etcd.md',
];

export interface CommandBlock {
  /**
   * From the comment above the block:
   * - `<!-- test: run -->`: the commands end with exit code 0.
   * - `<!-- test: refused -->`: the commands end with exit code 2.
   * - `<!-- test: wait -->`: the commands change nothing, and are repeated until they print the output.
   * - `<!-- test: start -->`: the command keeps running, as in a terminal of its own.
   * - `<!-- test: dcos -->`: test/kubernetes/readme.test.ts runs the commands against stand-ins for DC/OS.
   * - `<!-- test: edit FILE -->`: the block is a diff, which is applied to that file.
   * - `<!-- not tested: REASON -->`
   */
  readonly mark: 'run' | 'refused' | 'wait' | 'start' | 'dcos' | 'edit' | 'not tested' | 'unmarked';
  readonly commands: string;
  /** The file of an edit. */
  readonly file?: string | undefined;
  /** The `text` block right below the commands. `…` stands for anything, and is the default. */
  readonly output: string;
}

const BLOCK =
  /^(?:<!-- (?:test: (run|refused|wait|start|dcos|edit)(?: (\S+))?|(not tested): .+) -->\n)?```(?:sh|shell|bash|diff)\n([\s\S]*?)^```$(?:\n```text\n([\s\S]*?)^```$)?/gm;

const ROOT = join(import.meta.dirname, '../..');

function blocksIn(text: string): readonly CommandBlock[] {
  return [...text.matchAll(BLOCK)].map(([, tested, file, untested, commands = '', output = '…']) => ({
    mark: (tested ?? untested ?? 'unmarked') as CommandBlock['mark'],
    commands,
    file,
    output,
  }));
}

/** Returns the blocks of a page, in order. */
export const commandBlocks = (page: string, root: string = ROOT): readonly CommandBlock[] =>
  blocksIn(readFileSync(join(root, page), 'utf8'));

/** Returns the blocks under a heading of the second level. Throws if there are none. */
export function blocksUnder(page: string, heading: string): readonly CommandBlock[] {
  const sections = readFileSync(join(ROOT, page), 'utf8').split(/^## /m);
  const blocks = blocksIn(sections.find((section) => section.startsWith(`${heading}\n`)) ?? '');
  if (blocks.length === 0) throw new Error(`${page} has no commands under "${heading}"`);
  return blocks;
}

/** The steps for a cluster without a configuration directory. */
export const stepsByHand = (heading: string): readonly CommandBlock[] =>
  blocksUnder('docs/reference/without-directory.md', heading);

/** What differs from one run to the next. Counts, states and all words must be as shown. */
const VARYING: readonly (readonly [RegExp, string])[] = [
  [/\d{4}-\d\d-\d\dT[\d:.]+Z/g, 'TIME'],
  [/\b[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}\b|\b\d{15}-\d{8}\b|\b[\da-f]{13,16}\b/g, 'ID'],
  [/\b([\d.]+(µs|ms|s|m|h))+\b/g, 'DURATION'],
  [/\b[\d.]+ [KMG]iB\b/g, 'SIZE'],
  [/\b(revision|to|until) \d+\b/g, '$1 REVISION'],
  [/\b(etcd-|agent-?|127\.0\.0\.)\d\b/g, '$1N'],
  // A terminal echoes the answer, and a pipe does not.
  [/\[y\/N\] y/g, '[y/N]'],
];

function withoutVarying(text: string): string {
  const flat = text.replaceAll(/\s+/g, ' ');
  return VARYING.reduce((result, [pattern, name]) => result.replaceAll(pattern, name), flat).trim();
}

/** Whether a command has printed what a page shows, apart from line breaks, varying values and its waits. */
export function isAsShown(printed: string, shown: string): boolean {
  const parts = shown
    .split('…')
    .map((part) => withoutVarying(part).replaceAll(/[^\w ]/g, (sign) => `\\${sign}`));
  const pattern = new RegExp(`^${parts.join('.*')}$`);
  return [printed, printed.replaceAll(/^waiting: .*$/gm, '')].some((text) =>
    pattern.test(withoutVarying(text)),
  );
}
