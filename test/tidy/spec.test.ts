import path from 'node:path';
import { describe, expect, it } from 'vitest';
import { readProject } from './project-files.ts';

/** Checks that the test titles and constants quoted in the specification and the certification match the code. */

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

/** Returns A1, A2 and B1 for `{ A: 2, B: 1 }`. */
function numbered(lengths: Readonly<Record<string, number>>): string[] {
  return Object.entries(lengths).flatMap(([list, length]) =>
    Array.from({ length }, (_, at) => `${list}${at + 1}`),
  );
}

const CERTIFICATION = 'docs/contributing/certification.md';

describe.each([
  { name: 'docs/contributing/spec', links: pages.flatMap(linksOf), citedMin: 80 },
  { name: CERTIFICATION, links: linksOf(CERTIFICATION), citedMin: 40 },
])('the links of $name', ({ links, citedMin }) => {
  it('are not broken', () => {
    const missing = links.filter(({ file }) => !files.has(file));
    expect(missing.map(({ where, file }) => `${where} ${file}`)).toEqual([]);
  });

  it('quote only test titles that exist in the linked file', () => {
    const cited = links.filter(({ file }) => file.startsWith('test/'));
    const wrong = cited.filter(({ file, quoted }) => files.get(file)?.includes(`'${quoted}'`) === false);
    expect(wrong.map(({ where, file, quoted }) => `${where} ${file}: ${quoted}`)).toEqual([]);
    expect(cited.length).toBeGreaterThan(citedMin);
  });
});

describe(CERTIFICATION, () => {
  it('answers every point of the three lists once', () => {
    const rows = (files.get(CERTIFICATION) ?? '').matchAll(/^\| ([A-C\d, ]+) \|/gm);
    const answered = [...rows].flatMap(([, points = '']) => points.split(', '));
    expect(answered.toSorted()).toEqual(numbered({ A: 32, B: 22, C: 18 }).toSorted());
  });
});

describe('docs/contributing/spec', () => {
  it('has a row with a test for every rule', () => {
    const page = files.get('docs/contributing/spec/invariants.md') ?? '';
    const tested = page.match(/(?<=^\| )[SEHMFD]\d+(?= \|.*\.test\.ts\) \|$)/gm);
    expect(new Set(tested)).toEqual(new Set(numbered({ S: 9, E: 10, H: 14, M: 9, F: 12, D: 7 })));
  });

  it('quotes constants with their current values', () => {
    const quotes = pages.flatMap(constantsOf);
    const wrong = quotes.filter(({ file, quoted, value }) => {
      const found = new RegExp(`^(?:export )?const ${quoted} = ([\\d_]+)n?;`, 'm').exec(
        files.get(file) ?? '',
      );
      return found?.[1]?.replaceAll('_', '') !== value;
    });
    expect(wrong.map(({ where, file, quoted }) => `${where} ${quoted} in ${file}`)).toEqual([]);
    expect(quotes.length).toBeGreaterThan(40);
  });
});
