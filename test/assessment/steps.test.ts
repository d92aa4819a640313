import { expect, test } from 'vitest';
import { assess } from '../../src/assessment/assess.ts';
import { PROBLEMS } from '../../src/assessment/problems.ts';
import { listParts } from '../../src/base/message.ts';
import { planOf } from '../../src/framework/view/plan-parts.ts';
import { findOption } from '../../src/protocol/options/option-names.ts';
import { allCommands } from '../cli/all-commands.ts';
import { sampleView } from '../framework/sample-view.ts';

const ROWS = Object.values(PROBLEMS).flatMap((rows) => Object.entries(rows));
const PARTS = ROWS.flatMap(([, { remedy = '' }]) => listParts(remedy));
const COMMANDS = await allCommands();
const commandIn = (words: string) => [...COMMANDS].find(([name]) => `${words} `.startsWith(`${name} `))?.[1];

function stepOf(code: string, view = sampleView()): string {
  const [problem] = assess({ ...view, blocked: [{ code, slot: 'etcd-1', message: '' }] }).problems;
  return `${problem?.next.advice} ${problem?.next.command}`;
}

test('each code has the step in steps.txt', async () => {
  const codes = ROWS.map(([code]) => code).toSorted();
  const lines = codes.map((code) => `${code}: ${stepOf(code)}\n`);
  await expect(lines.join('')).toMatchFileSnapshot('steps.txt');
});

test.for(['older-supervisor', 'flag-not-used'])(
  'the remedy of %s has the --force that the update needs',
  (code) => {
    const plans = [{ ...planOf('update', 'serial', []), command: 'update start --force' }];
    expect(stepOf(code, sampleView({ plans }))).toContain('`update start --force`');
  },
);

test('a remedy names no command and no option of the scheduler as mere text', () => {
  const words = PARTS.flatMap((part) =>
    typeof part === 'string' ? [...part.matchAll(/`(.+?)`|--\S+/g)] : [],
  );
  const isOurs = (text: string): boolean =>
    commandIn(text.replace('etcd-mesos ', '')) !== undefined ||
    findOption('flag', /^--([\w-]+)/.exec(text)?.[1] ?? '') !== null;
  expect(words.map(([all, quoted = all]) => quoted).filter(isOurs)).toEqual([]);
});
