import { expect, test } from 'vitest';
import { readProject } from './project-files.ts';
import { circlesThrough, importsAgainst, writesByOthers } from './structure.ts';

const project = readProject();
const files = project.filter(({ path }) => path.startsWith('src/'));
const schemas = files.filter(({ path }) => path.startsWith('src/protocol/record/'));

test('each folder of reconcile/ imports only from those that the specification lists above it', () => {
  const page = project.find(({ path }) => path === 'docs/contributing/spec/README.md')?.text ?? '';
  const order = [...page.matchAll(/^\| `(\w+)\/` \|/gm)].map(([, folder = '']) => folder);
  expect(importsAgainst(order, files)).toEqual([]);
  const upwards = { path: 'src/reconcile/tls/a.ts', text: `import type { A } from '../recovery/a.ts';` };
  const unlisted = { path: 'src/reconcile/other/a.ts', text: '' };
  expect(importsAgainst(order, [upwards, unlisted])).toHaveLength(2);
});

test.for(['src/archiving/', 'src/framework/archiving/', 'src/cli/history/'])(
  'no circle of imports goes through %s',
  (folder) => {
    expect(circlesThrough(folder, files)).toEqual([]);
    const circle = [
      { path: `${folder}a.ts`, text: `import { b } from '../b.ts';` },
      {
        path: folder.replace(/\w+\/$/, 'b.ts'),
        text: `import type { A } from './${folder.split('/').at(-2)}/a.ts';`,
      },
    ];
    expect(circlesThrough(folder, circle)).toHaveLength(1);
  },
);

test('only its owner changes a field of the record', () => {
  expect(writesByOthers(files)).toEqual([]);
});

test.for([
  'seat.absentMs = 0;',
  'pass.record.disruption = null;',
  'disruption.begun = true;',
  'delete record.tls;',
  'record.seats.push(seat);',
  'Object.assign(record, { intent: null });',
  'record.fieldWithoutOwner ??= 1;',
])('%s is found in a file that does not own the field', (text) => {
  expect(writesByOthers([...schemas, { path: 'src/reconcile/space/a.ts', text }])).toHaveLength(1);
});

test('only the loop’s jobs start a writer of the backups, and no decision reads the published view', () => {
  const hosts = files.filter(({ path }) => /^src\/(archiving|framework|follower)\//.test(path));
  const using = (pattern: RegExp, among = hosts): readonly string[] =>
    among.filter(({ text }) => pattern.test(text)).map(({ path }) => path);

  const starters = using(/\b(startArchiver|new Copier|Spooler\.open)\(/);
  expect(starters.filter((path) => path.startsWith('src/archiving/jobs/'))).toEqual(starters);
  expect(starters).toHaveLength(3);
  expect(using(/jobs\/\w+-job\.ts/)).toEqual(['src/archiving/upkeep.ts']);

  const deciding = hosts.filter(({ path }) => /^src\/archiving\/(decide|loop|jobs\/|spool-state)/.test(path));
  expect(using(/PublishedArchive|\bviewOf\b|\.view\(\)/, deciding)).toEqual([]);
});
