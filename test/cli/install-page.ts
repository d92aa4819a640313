import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/** The code blocks below a heading of a page in docs/. @param kind `sh`, `json` or `ini` */
export function codeBlocks(heading: string, kind: string, page = 'install.md'): readonly string[] {
  const markdown = readFileSync(join(import.meta.dirname, '../../docs', page), 'utf8');
  const section = markdown.split(/^## /m).find((part) => part.startsWith(`${heading}\n`)) ?? '';
  const blocks = [...section.matchAll(/^```(\w+)\n([\s\S]*?)^```$/gm)];
  return blocks.filter(([, found]) => found === kind).map(([, , text = '']) => text);
}

/** The fields of the Marathon app that tests use. */
export interface MarathonApp {
  readonly cmd: string;
  readonly env: Readonly<Record<string, string>>;
  readonly fetch: readonly { readonly uri: string }[];
}

/** The app, together with the fields for agents that cannot run images. */
export function marathonApp(): MarathonApp {
  const [app, withoutImage] = codeBlocks('With Marathon', 'json').map((text) => JSON.parse(text) as object);
  return { ...app, ...withoutImage } as MarathonApp;
}
