import { expect, test } from 'vitest';
import { Figures, type Side } from './figures.ts';

function collect(values: Partial<Record<Side, readonly number[]>>) {
  const lines: string[] = [];
  const figures = new Figures((line) => lines.push(line));
  for (const [side, all] of Object.entries(values))
    for (const value of all) figures.add({ name: 'pause', unit: 's', aim: 1 }, side as Side, value);
  return { lines, figures };
}

test('a measurement is printed before there are results', () => {
  expect(collect({ baseline: [2] }).lines).toEqual(['= pause, baseline: 2 s']);
});

test('both builds are compared with the same baseline, by their medians', () => {
  const { figures } = collect({ 'this build': [9, 3, 2], 'other build': [4, 5, 6], baseline: [2, 1, 4] });
  expect(figures.results()).toMatchObject([
    { name: 'pause (this build)', ratio: 1.5, spread: { value: [2, 9], floor: [1, 4] } },
    { name: 'pause (other build)', ratio: 2.5, spread: { value: [4, 6], floor: [1, 4] } },
  ]);
});

test('the other build stands in for a missing baseline', () => {
  const { figures } = collect({ 'this build': [3], 'other build': [4] });
  expect(figures.results()).toMatchObject([{ name: 'pause (against the other build)', ratio: 0.75 }]);
});
