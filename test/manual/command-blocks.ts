import { readFileSync } from 'node:fs';
import { join } from 'node:path';

export const PAGES = ['README.md', 'docs/install.md'] as const;

export interface CommandBlock {
  /**
   * From the comment above the block:
   * - `<!-- test: run -->`: the commands end with exit code 0.
   * - `<!-- test: start -->`: the command keeps running, as in a terminal of its own.
   * - `<!-- not tested: REASON -->`
   */
  readonly mark: 'run' | 'start' | 'not tested' | 'unmarked';
  readonly commands: string;
}

const BLOCK =
  /^(?:<!-- (?:test: (run|start)|(not tested): .+) -->\n)?```(?:sh|shell|bash)\n([\s\S]*?)^```$/gm;

/** Returns the shell blocks of a page, in order. */
export function commandBlocks(
  page: string,
  root = join(import.meta.dirname, '../..'),
): readonly CommandBlock[] {
  return [...readFileSync(join(root, page), 'utf8').matchAll(BLOCK)].map(
    ([, tested, untested, commands = '']) => ({
      mark: (tested ?? untested ?? 'unmarked') as CommandBlock['mark'],
      commands,
    }),
  );
}
