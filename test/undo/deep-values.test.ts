import { expect, test } from 'vitest';
import { fieldLines } from '../../src/cli/history/field-text.ts';
import { OBJECT_FORMAT } from '../../src/cli/history/object-formats.ts';
import { decodeObject } from '../../src/undo/kubernetes/decode.ts';
import { DEPTH_MAX } from '../../src/undo/kubernetes/exact-json.ts';
import { put, summarise } from './history/steps.ts';
import { at, nested } from './kube-values.ts';
import { ALL, below, shopWith } from './shop.ts';

const PATH = 'example.com/things/shop/a';
/** kube-apiserver accepts no more. */
const DEEPEST = 9_990;

const thing = (generation: number, rest: string): string =>
  `{"kind":"Thing","metadata":{"uid":"a","generation":${generation}},${rest}}`;

test('the deepest value that is shown can be printed, and a deeper one is refused', () => {
  const decode = (depth: number): ReturnType<typeof decodeObject> =>
    decodeObject(
      { key: Buffer.from(at(PATH)), value: Buffer.from(thing(1, `"spec":${nested(depth - 1)}`)) },
      null,
    );

  const deepest = decode(DEPTH_MAX);
  for (const format of Object.values(OBJECT_FORMAT))
    expect('object' in deepest && format.single(deepest.object)).toMatch(/a"?: 1\n/);
  expect(decode(DEPTH_MAX + 1)).toMatchObject({ problem: 'is nested more than 200 levels deep' });
});

test.for([
  ['spec', `"spec":${nested(DEEPEST)}`],
  ['status', `"status":${nested(DEEPEST)}`],
  ['conditions', `"status":{"conditions":${nested(DEEPEST, '[', ']')}}`],
  ['observed generation', `"status":{"observedGeneration":${nested(DEEPEST, '[', ']')}}`],
] as const)('an object with a deep %s is summarised, named and written back', async ([, deep]) => {
  const steps = [thing(1, '"spec":1'), thing(2, deep), thing(3, '"spec":3')];
  const { edits } = await summarise(steps.map((value, second) => put(second, PATH, value)));
  expect(edits[0]).toMatchObject({ revision: 4n });

  const cluster = await shopWith({ [PATH]: thing(1, deep) });
  const to = cluster.change(below({ [PATH]: thing(2, `"size":2,${deep}`) }));
  const { plan } = await cluster.undo(ALL, { to, until: String(cluster.revision), overwrite: true });

  expect(cluster.valueAt(at(PATH))).toBe(thing(3, deep));
  const lines = [...plan.fields.byKey.values()].flatMap((changes) => fieldLines(changes, true));
  expect(lines).toEqual([expect.stringContaining('200 levels')]);
});
