import { expect, test } from 'vitest';
import { readProject } from './project-files.ts';

/** Matches status codes in `block(pass, 'code', …)` calls and in the `code: 'code'` field of warnings. */
const CODE = /(?:\bblock\(\s*pass,\s*|\bcode: )'([a-z]+(?:-[a-z]+)*)'/g;

test('docs/troubleshoot.md explains every code that status shows, and no other', () => {
  const files = readProject();
  const sources = files.filter(({ path }) =>
    /^src\/(reconcile\/|framework\/|assessment\/cluster-status)/.test(path),
  );
  const shown = sources.flatMap(({ text }) => [...text.matchAll(CODE)].map(([, code = '']) => code));
  const page = files.find(({ path }) => path === 'docs/troubleshoot.md')?.text ?? '';
  const section = page.slice(page.indexOf('## Codes in `status`'));
  const rows = section.split('\n').filter((line) => line.startsWith('| `'));
  const explained = rows.flatMap((row) =>
    [...(row.split('|')[1] ?? '').matchAll(/`([a-z-]+)`/g)].map(([, code = '']) => code),
  );
  const isCovered = (code: string): boolean => explained.includes(code) || code.startsWith('archive-');
  expect(shown.filter((code) => !isCovered(code))).toEqual([]);
  const written = sources.map(({ text }) => text).join('');
  const isThere = (code: string): boolean =>
    written.includes(`'${code}'`) || code.endsWith('-holds-majority');
  expect(explained.filter((code) => !isThere(code))).toEqual([]);
  expect(shown.length).toBeGreaterThan(50);
});
