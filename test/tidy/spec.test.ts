import path from 'node:path';
import { describe, expect, it } from 'vitest';
import { readProject } from './project-files.ts';

/** Checks that the test titles and constants quoted in docs/contributing/spec match the code. */

const files = new Map(readProject().map((file) => [file.path, file.text]));
const pages = [...files.keys()].filter((name) => name.startsWith('docs/contributing/spec/'));

interface Quote {
  readonly where: string;
  readonly file: string;
  readonly quoted: string;
}

/** Links whose target is a file of the project. */
function linksOf(page: string): Quote[] {
  return (files.get(page) ?? '').split('\n').flatMap((line, at) =>
    [...line.matchAll(/\[([^\]]+)\]\(([^)#]+)\)/g)].map(([, quoted = '', target = '']) => ({
      where: `${page}:${at + 1}`,
      file: path.posix.join(path.posix.dirname(page), target),
      quoted,
    })),
  );
}

/** Finds quoted constants such as `NAME` = 1,000. The next link on the page gives the source file. */
function constantsOf(page: string): (Quote & { readonly value: string })[] {
  const text = files.get(page) ?? '';
  return [...text.matchAll(/`([A-Z][A-Z_]+)` = ([\d,]*\d)/g)].map(
    ({ index, 1: quoted = '', 2: value = '' }) => {
      const [, source = ''] = /\]\((\.\.\/\.\.\/\.\.\/src\/[^)]+)\)/.exec(text.slice(index)) ?? [];
      const file = path.posix.join(path.posix.dirname(page), source);
      return { where: page, file, quoted, value: value.replaceAll(',', '') };
    },
  );
}

describe('docs/contributing/spec', () => {
  it('has no broken links', () => {
    const missing = pages.flatMap(linksOf).filter(({ file }) => !files.has(file));
    expect(missing.map(({ where, file }) => `${where} ${file}`)).toEqual([]);
  });

  it('quotes only test titles that exist in the linked file', () => {
    const cited = pages.flatMap(linksOf).filter(({ file }) => file.startsWith('test/'));
    const wrong = cited.filter(({ file, quoted }) => files.get(file)?.includes(`'${quoted}'`) === false);
    expect(wrong.map(({ where, file, quoted }) => `${where} ${file}: ${quoted}`)).toEqual([]);
    expect(cited.length).toBeGreaterThan(80);
  });

  it('quotes constants with their current values', () => {
    const quotes = pages.flatMap(constantsOf);
    const wrong = quotes.filter(({ file, quoted, value }) => {
      const found = new RegExp(`^(?:export )?const ${quoted} = ([\\d_]+);`, 'm').exec(files.get(file) ?? '');
      return found?.[1]?.replaceAll('_', '') !== value;
    });
    expect(wrong.map(({ where, file, quoted }) => `${where} ${quoted} in ${file}`)).toEqual([]);
    expect(quotes.length).toBeGreaterThan(40);
  });
});
