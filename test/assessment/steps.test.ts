import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { splitKey } from '../../scripts/package/json-schema.ts';
import { CURRENT_PROPERTIES } from '../../scripts/package/properties.ts';
import { assess } from '../../src/assessment/assess.ts';
import { PACKAGE_KEYS } from '../../src/assessment/package-keys.ts';
import { PROBLEMS } from '../../src/assessment/problems.ts';
import { planOf } from '../../src/framework/view/plan-parts.ts';
import { findOption } from '../../src/protocol/options/option-names.ts';
import { optionSpec } from '../../src/protocol/options/options.ts';
import { allCommands } from '../cli/all-commands.ts';
import { sampleView } from '../framework/sample-view.ts';

const ROWS = Object.values(PROBLEMS).flatMap((rows) => Object.entries(rows));
const PARTS = ROWS.flatMap(([, { remedy = [] }]) => [remedy].flat());
const COMMANDS = await allCommands();
const commandIn = (words: string) => [...COMMANDS].find(([name]) => `${words} `.startsWith(`${name} `))?.[1];

function stepOf(code: string, view = sampleView()): string {
  const [problem] = assess({ ...view, blocked: [{ code, slot: 'etcd-1', message: '' }] }).problems;
  return `${problem?.next.advice} ${problem?.next.command}`;
}

test('a step that was released keeps its text', () => {
  const lines = readFileSync(new URL('released-steps.txt', import.meta.url), 'utf8')
    .trimEnd()
    .split('\n');
  const codes = lines.map((line) => line.slice(0, line.indexOf(':')));
  expect(codes.map((code) => `${code}: ${stepOf(code)}`)).toEqual(lines);
});

test.for(['older-supervisor', 'flag-not-used'])(
  'the remedy of %s has the --force that the update needs',
  (code) => {
    const plans = [{ ...planOf('update', 'serial', []), command: 'update start --force' }];
    expect(stepOf(code, sampleView({ plans }))).toContain('`update start --force`');
  },
);

test('every command that a remedy names exists, and has the options that it names', () => {
  const lines = PARTS.flatMap((part) =>
    typeof part === 'object' && 'command' in part ? `${part.command} ${part.flag ?? ''}` : [],
  );
  expect(lines.length).toBeGreaterThan(20);
  for (const line of lines) {
    const options = commandIn(line)?.options.map(({ long }) => long);
    expect(options, line).toEqual(expect.arrayContaining(line.match(/--[\w-]+/g) ?? []));
  }
});

test('a remedy names no command and no option of the scheduler as mere text', () => {
  const words = PARTS.flatMap((part) =>
    typeof part === 'string' ? [...part.matchAll(/`(.+?)`|--\S+/g)] : [],
  );
  const isOurs = (text: string): boolean =>
    commandIn(text.replace('etcd-mesos ', '')) !== undefined ||
    findOption('flag', /^--([\w-]+)/.exec(text)?.[1] ?? '') !== null;
  expect(words.map(([all, quoted = all]) => quoted).filter(isOurs)).toEqual([]);
});

describe('for a scheduler of the DC/OS package', () => {
  const { scheduler, framework } = sampleView();
  const view = sampleView({
    scheduler: { ...scheduler, packaged: true },
    framework: { ...framework, name: '/team/etcd' },
  });

  test('a step names the key, and the way to change it', () => {
    expect(stepOf('no-free-host', view)).toBe(
      'Add an agent, or relax `node.placement_constraint`. To set node.placement_constraint, write ' +
        '{"node": {"placement_constraint": VALUE}} to FILE and run ' +
        '`dcos etcd --name=/team/etcd update start --options=FILE`. To see why no offer fits: debug offers',
    );
  });

  test('a password goes into a secret, and not into the key', () => {
    expect(stepOf('needs-user', view)).toMatch(
      /^Put the password in the secret that `etcd.root_password_secret` names\. /,
    );
  });

  test('each option that a step names has a key in the package, or is said to have none', () => {
    for (const [code, { remedy = [] }] of ROWS) {
      const options = [remedy]
        .flat()
        .flatMap((part) => (typeof part === 'object' && 'option' in part ? part.option : []));
      const step = stepOf(code, view);
      if (options.length === 0) expect(step).toBe(stepOf(code));
      for (const option of options) {
        const [key, flag] = [
          PACKAGE_KEYS[`--${optionSpec(option).name}`] ?? null,
          `--${optionSpec(option).name}`,
        ];
        if (key === null) expect(step).toMatch(new RegExp(`The package has no key for [^.]*${flag}`));
        else {
          expect(Object.keys(CURRENT_PROPERTIES), code).toContain(key);
          const [, file = ''] = /write (.*) to FILE/.exec(step) ?? [];
          const [section = '', name = ''] = splitKey(key ?? '');
          expect(JSON.parse(file.replace('VALUE', '1'))).toEqual({ [section]: { [name]: 1 } });
          expect(step).not.toContain(flag);
        }
      }
    }
  });
});
