import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/** The code blocks below a heading of a page in docs/. @param kind `sh`, `json` or `ini` */
export function codeBlocks(heading: string, kind: string, page = 'install.md'): readonly string[] {
  const markdown = readFileSync(join(import.meta.dirname, '../../docs', page), 'utf8');
  const section = markdown.split(/^#{2,3} /m).find((part) => part.startsWith(`${heading}\n`)) ?? '';
  const blocks = [...section.matchAll(/^```(\w+)\n([\s\S]*?)^```$/gm)];
  return blocks.filter(([, found]) => found === kind).map(([, , text = '']) => text);
}

/** What the guide adds to the Marathon app for agents that cannot run images. */
export const withoutImage = (): {
  readonly cmd: string;
  readonly fetch: readonly { readonly uri: string }[];
} => JSON.parse(codeBlocks('With Marathon', 'json')[0] ?? '');
