import { existsSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { projectRoot, readProject } from './project-files.ts';

const files = readProject();
const pages = files.filter((file) => file.path.endsWith('.md'));
const anchors = new Map(pages.map((page) => [page.path, anchorsOf(page.text)]));

/** Returns the explicit anchors, and those that GitHub derives from headings. */
function anchorsOf(page: string): readonly string[] {
  const prose = page.replaceAll(/^ *```.*?^ *```/gms, '');
  const derived = (prose.match(/(?<=^#+ ).*/gm) ?? []).map((heading) =>
    heading
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{N}\s_-]/gu, '')
      .replaceAll(' ', '-'),
  );
  return [...derived, ...(prose.match(/(?<=<a id=")[^"]+/g) ?? [])];
}

/** @param link a path from the project's root, with or without an anchor */
function isBroken(link: string): boolean {
  const [target = '', anchor] = link.split('#');
  if (anchor === undefined) return !existsSync(path.join(projectRoot, target));
  return anchors.get(target)?.includes(anchor) !== true;
}

test('headings and <a id> are anchors, but a comment in a code block is not', () => {
  const page = '<a id="old-name"></a>\n## The CA’s `key`\n```shell\n# a comment\n```\n';
  expect(anchorsOf(page)).toEqual(['the-cas-key', 'old-name']);
});

test('the documents have no broken links or anchors', () => {
  const broken = pages.flatMap(({ path: page, text }) =>
    (text.match(/(?<=\]\()(?!https?:)[^)]+/g) ?? [])
      .map((link) => (link.startsWith('#') ? page + link : path.posix.join(path.posix.dirname(page), link)))
      .filter(isBroken)
      .map((link) => `${page}: ${link}`),
  );
  expect(broken).toEqual([]);
});

test('every page that the program, the packages or the scripts name exists', () => {
  const links = files
    .filter((file) => /^(src|package|scripts|docker)\//.test(file.path))
    .flatMap(({ text }) => text.match(/(?<![\w/])docs\/[\w/-]+\.md(#[\w-]+)?/g) ?? []);
  expect(links).toContain('docs/install.md');
  expect(links.filter(isBroken)).toEqual([]);
});
