import { execFileSync } from 'node:child_process';
import { describe, expect, test } from 'vitest';
import { CURRENT_PROPERTIES } from '../../scripts/package/properties.ts';
import { howToApply, renderMessage, renderPart } from '../../src/assessment/advice.ts';
import { assess } from '../../src/assessment/assess.ts';
import { FOLLOWER_PROBLEMS } from '../../src/assessment/problems/follower.ts';
import { PROBLEMS } from '../../src/assessment/problems.ts';
import { command, listParts, type OptionPart, option, sentences } from '../../src/base/message.ts';
import { DCOS_COMMANDS } from '../../src/cli/commands.ts';
import type { Circumstances } from '../../src/cli/common/advised-options.ts';
import { acceptDirectory } from '../../src/cli/common/directory-defaults.ts';
import { currentReader } from '../../src/cli/common/reader.ts';
import { needOf } from '../../src/protocol/api/command-needs.ts';
import { findOption } from '../../src/protocol/options/option-names.ts';
import { FINGERPRINT_VARIABLE, readInstallation } from '../../src/protocol/options/package-app.ts';
import { sampleView } from '../framework/sample-view.ts';
import { allCommands } from './all-commands.ts';
import { ANY_VALUE, readWrittenAdvice } from './written-advice.ts';

const COMMANDS = await allCommands();
for (const one of COMMANDS.values()) acceptDirectory(one.exitOverride());

const WRITTEN = readWrittenAdvice();
const STEPS = Object.values(PROBLEMS)
  .flatMap((rows) => Object.keys(rows))
  .map((code) => {
    const [problem] = assess(sampleView({ blocked: [{ code, slot: 'etcd-1', message: '' }] })).problems;
    const { next } = problem ?? expect.unreachable(code);
    return { where: code, advice: sentences`${next.advice} ${command(next.command)}` };
  });
const PARTS = [...WRITTEN.values, ...STEPS].flatMap(({ where, advice }) =>
  listParts(advice).flatMap((part) => (typeof part === 'string' ? [] : { where, part })),
);

const OPTIONS = PARTS.flatMap(({ where, part }) => ('option' in part ? { where, part } : []));

/** @param where a source file, or a problem's code */
function isForFollower(where: string): boolean {
  return /\/(check-)?follower\b/.test(where) || where in FOLLOWER_PROBLEMS;
}

const AWKWARD = `it's "my" --config $HOME; etcd-mesos status`;
const REMOTE = { scheduler: 'https://scheduler:1', tokenFile: AWKWARD, role: 'destroy' };
const viewUnder = (environment: Record<string, string>) =>
  sampleView({ scheduler: { ...sampleView().scheduler, ...readInstallation(environment) } });
const PLATFORMS: Readonly<Record<string, Circumstances>> = {
  'a directory under systemd': { directory: AWKWARD, view: viewUnder({ [FINGERPRINT_VARIABLE]: 'key' }) },
  'Marathon, from a host without the directory': {
    ...REMOTE,
    view: viewUnder({ [FINGERPRINT_VARIABLE]: 'key', MARATHON_APP_ID: '/etcd' }),
  },
  'DC/OS': { view: viewUnder({ MARATHON_APP_LABEL_DCOS_PACKAGE_NAME: 'etcd' }) },
  'a scheduler that was started by hand': { ...REMOTE, view: viewUnder({}) },
};

function splitInShell(line: string): string[] {
  return execFileSync('sh', ['-c', `printf '%s\\0' ${line}`], { encoding: 'utf8' })
    .split('\0')
    .slice(0, -1);
}

function findCommand(words: readonly string[]) {
  const names = ([name, one]: [string, { aliases(): string[] }]): readonly string[] => [
    name,
    ...one.aliases().map((alias) => name.replace(/\S+$/, alias)),
  ];
  const entry = [...COMMANDS].find((one) =>
    names(one).some((name) => `${words.join(' ')} `.startsWith(`${name} `)),
  );
  const [name, found] = entry ?? expect.unreachable(`no such command: ${words.join(' ')}`);
  return { found, rest: words.slice(name.split(' ').length) };
}

/** What a reader puts in place of a word in capitals. */
const FILLED: Readonly<Record<string, string>> = { RULE: 'daily=7', SLOT: 'etcd-1' };

function expectToParse(line: string): void {
  const { found, rest } = findCommand(
    splitInShell(line)
      .slice(1)
      .map((word) => FILLED[word] ?? word),
  );
  const { operands, unknown } = found.parseOptions(rest);

  const takesSchedulerOptions = rest.includes('--direct') || found.name() === 'start';
  const isKnown = (flag: string): boolean =>
    ['--help', '--options=FILE'].includes(flag) ||
    (takesSchedulerOptions && (flag === '--config' || findOption('flag', flag.slice(2)) !== null));
  expect
    .soft(
      unknown.filter((word) => word.startsWith('--') && !isKnown(word)),
      line,
    )
    .toEqual([]);

  const { registeredArguments } = found;
  expect
    .soft(operands.length, line)
    .toBeGreaterThanOrEqual(registeredArguments.filter(({ required }) => required).length);
  expect.soft(operands.length, line).toBeLessThanOrEqual(registeredArguments.length);
}

describe.for(Object.entries(PLATFORMS))('for %s', ([, circumstances]) => {
  const reader = currentReader(circumstances);
  const { kind } = reader.configuration;

  test('each command of a problem or an error parses', () => {
    const lines = new Set(PARTS.flatMap(({ part }) => ('command' in part ? renderPart(part, reader) : [])));
    expect(lines.size).toBeGreaterThan(50);
    for (const line of lines) expectToParse(line);
  });

  function exists(part: OptionPart): boolean {
    const name = renderPart({ option: part.option }, reader);
    const applying = howToApply([option(part.option)], reader.configuration);
    if (name.startsWith('--')) {
      if (findOption('flag', name.slice(2)) === null) return false;
      if (kind === 'package') return applying.includes(`The package has no key for ${name}.`);
      return (
        kind !== 'directory' || applying.some((line) => line.startsWith(`${name} goes on that command line`))
      );
    }
    if (kind === 'directory') return findOption('file', JSON.parse(name)) !== null;

    const property = CURRENT_PROPERTIES[/\w+\.\w+/.exec(name)?.[0] ?? ''];
    const { value = ANY_VALUE } = part;
    return (
      property !== undefined && (value === ANY_VALUE || property.enum?.map(String).includes(value) === true)
    );
  }

  test('each option of a problem or an error exists', () => {
    const options = OPTIONS.filter(({ where }) => !isForFollower(where));
    expect(options.length).toBeGreaterThan(80);
    expect(options.filter(({ part }) => !exists(part))).toEqual([]);
  });

  test('a user’s text is neither completed nor interpreted, and reaches a command as one word', () => {
    const text = `${AWKWARD}. Restart the scheduler with --mem`;
    const bare = splitInShell(renderMessage(command('tls issue'), reader));
    const line = renderMessage(command('tls issue', text), reader);
    const message = sentences`${text}: ${command('tls issue', text)}`;

    expect(splitInShell(line)).toEqual(bare.toSpliced(3, 0, text));
    expect(renderMessage(message, reader)).toBe(`${text}: ${line}`);
    expect(howToApply([message], reader.configuration)).toEqual([]);
  });
});

test('each option in a follower’s advice is one of backup follow', () => {
  const flags = findCommand(['backup', 'follow']).found.options.map(({ long }) => long);
  const advised = OPTIONS.filter(({ where }) => isForFollower(where)).map(({ part }) => part.option);

  expect(advised).toContain('--endpoints');
  expect(flags).toEqual(expect.arrayContaining(advised));
});

test('the start that applies a directory works as printed', () => {
  const [, line = ''] = howToApply([option('--mem')], { kind: 'directory', directory: AWKWARD });
  expect(splitInShell(line)).toEqual(['etcd-mesos', 'start', '--config', AWKWARD]);
  expectToParse(line);
});

test('dcos etcd offers each advised command that needs the cluster', () => {
  const names = PARTS.flatMap(({ part }) =>
    'command' in part && needOf(part.command) !== null ? part.command.split(' ', 1) : [],
  );
  expect(DCOS_COMMANDS.map(({ name }) => name)).toEqual(expect.arrayContaining(names));
});

test('a command that is only mentioned exists, and has the flags that are named', () => {
  const lines = PARTS.flatMap(({ part }) =>
    'commandName' in part ? `${part.commandName} ${part.flag ?? ''}` : [],
  );
  expect(lines.length).toBeGreaterThan(20);
  for (const line of lines) {
    const flags = findCommand(line.split(' ')).found.options.map(({ long }) => long);
    expect([...flags, '--help'], line).toEqual(expect.arrayContaining(line.match(/--[\w-]+/g) ?? []));
  }
});

/** These files name a command in text that no command of ours renders for a cluster. */
const PLAIN_TEXT_FILES: readonly string[] = [
  // The name of a stored format.
  'src/backup/log/uninstall-end.ts',
  // Descriptions of routes.
  'src/framework/api/api-undo.ts',
  'src/framework/api/api.ts',
  // Supervisors and proxies send plain text, and a proxy's host has no token for these commands.
  'src/member/file-credentials.ts',
  'src/protocol/api/proxy-status.ts',
  'src/proxy/certificate/certificate-keeper.ts',
  'src/proxy/members/old-members.ts',
];

test('no message has a command that needs options, or a restart with an option, as mere text', () => {
  const hasCommand = (text: string): boolean =>
    text
      .split('etcd-mesos ')
      .slice(1)
      .some((words) => needOf(words) !== null);
  const hasRestart = (text: string): boolean =>
    /start (the|this|every) scheduler with(out)? [^.]*--/i.test(text);
  const files = WRITTEN.texts
    .filter(({ text }) => hasCommand(text) || hasRestart(text))
    .map(({ where }) => where);
  expect([...new Set(files)].toSorted()).toEqual(PLAIN_TEXT_FILES.toSorted());
});
