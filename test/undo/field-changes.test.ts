import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { diffLines } from '../../src/cli/history/diff-text.ts';
import { fieldLines, fieldsJson } from '../../src/cli/history/field-text.ts';
import { compareObjects, type ObjectChanges } from '../../src/undo/kubernetes/field-changes.ts';

function compare(before: object, after: object): ObjectChanges {
  const stored = (fields: object) => ({
    key: Buffer.from('/registry/example.com/gadgets/shop/a'),
    value: Buffer.from(JSON.stringify({ kind: 'Gadget', metadata: {}, ...fields })),
  });
  return compareObjects(stored(before), stored(after), null) ?? expect.unreachable();
}

const named = (...names: readonly string[]): object[] => names.map((name) => ({ name }));

test.for<{ what: string; before: object; after: object; lines: string[] }>([
  { what: 'a number', before: { a: 2 }, after: { a: 3 }, lines: ['a: 2 -> 3'] },
  { what: 'a number that became text', before: { a: 2 }, after: { a: '2' }, lines: ['a: 2 -> "2"'] },
  { what: 'an empty object', before: {}, after: { emptyDir: {} }, lines: ['emptyDir: (none) -> {}'] },
  { what: 'a null', before: { a: null }, after: { a: 1 }, lines: ['a: null -> 1'] },
  {
    what: 'a name with a dot',
    before: {},
    after: { data: { 'a.b': 'c' } },
    lines: ['data["a.b"]: (none) -> c'],
  },
  {
    what: 'an item before others',
    before: { env: named('b', 'c') },
    after: { env: named('a', 'b', 'c') },
    lines: ['env[0]: (none) -> {"name":"a"}'],
  },
  {
    what: 'an item without a name',
    before: { args: ['x', 'y', 'x'] },
    after: { args: ['x', 'z'] },
    lines: ['args[1]: y -> z', 'args[2]: x -> (none)'],
  },
  { what: 'the order', before: { a: [1, 2] }, after: { a: [2, 1] }, lines: ['a: [1,2] -> [2,1]'] },
  {
    what: 'one line of a file',
    before: { file: 'a\nb\nc\n' },
    after: { file: 'a\n\u001b[2J\nc\n' },
    lines: ['file:', '  - b', '  + "\\x1b[2J"'],
  },
  {
    what: 'only what Kubernetes keeps',
    before: { status: { ready: 1 } },
    after: {
      metadata: {
        generation: 2,
        managedFields: [{}],
        annotations: { 'deployment.kubernetes.io/revision': '2' },
      },
    },
    lines: [],
  },
])('$what', ({ before, after, lines }) => {
  expect(fieldLines(compare(before, after), true)).toEqual(lines);
});

test('no value is shown unasked, not even the name of an item', () => {
  const changes = compare({ data: { a: 'old' }, b: named('old') }, { data: { a: 'new' }, b: named('new') });

  expect(fieldLines(changes, false)).toEqual(['b[0] (added)', 'b[0] (removed)', 'data.a']);
  expect(JSON.stringify(fieldsJson(changes, false))).not.toMatch(/old|new/);
});

test('diff says why it names no field of an encrypted object', async () => {
  const key = Buffer.from('/registry/secrets/shop/db');
  const value = Buffer.from('k8s:enc:secretbox:v1:key1:\n');
  const entry = { key, value, createRevision: 1n, modRevision: 1n, version: 1n, lease: 0n };
  const found = Readable.from([{ change: 'changed', key, before: entry, after: entry }]);
  const view = { showsValues: false, showsRoutine: false, etcdPrefixes: ['/registry'], decryption: null };

  expect((await Array.fromAsync(diffLines('', found, view))).join('')).toContain(
    '--encryption-provider-config',
  );
});
