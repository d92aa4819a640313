import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import type { Command } from 'commander';
import { beforeAll, describe, expect, test } from 'vitest';
import { DCOS_COMMANDS } from '../../src/cli/commands.ts';
import { pathOf } from '../../src/cli/common/directory-uses.ts';
import { listPages } from '../../src/cli/help/manual-pages.ts';
import { WrappedCommand } from '../../src/cli/help/wrapped-help.ts';
import { resolveFollowOptions } from '../../src/protocol/options/follower-rules.ts';
import { givenOptions } from '../../src/protocol/options/option-sources.ts';
import { OPTION_KEYS, optionSpec } from '../../src/protocol/options/options.ts';
import { projectRoot } from '../tidy/project-files.ts';
import { descendantsOf, helpOf, loadProgram } from './all-commands.ts';

/** Loading every command is slow on a busy machine. */
const LOAD_MS_MAX = 120_000;
const GROUP_SIZE_MAX = 14;

const commands = new Map<string, Command>();
beforeAll(async () => {
  for (const command of descendantsOf(await loadProgram())) commands.set(pathOf(command), command);
}, LOAD_MS_MAX);

function helpFor(words: string, columns?: number): string {
  const command = commands.get(words);
  if (command === undefined) throw new Error(`there is no command ${words}`);
  return helpOf(command, columns);
}

/** Returns the names in each list of a help text, by its heading. */
function groupsIn(help: string): Map<string, readonly string[]> {
  const blocks = help.split('\n\n').filter((block) => /^\S.*:\n {2}\S/.test(block));
  return new Map(blocks.map((block) => [block.split('\n')[0] ?? '', block.match(/(?<=^ {2})\S+/gm) ?? []]));
}

test('every command names pages of the manual that exist', () => {
  const program = new WrappedCommand('dcos etcd');
  const ofDcos = DCOS_COMMANDS.map(({ name }) => program.command(name));

  for (const command of [program, ...ofDcos, ...commands.values()]) {
    const pages = listPages(command);
    expect(pages, pathOf(command)).not.toEqual([]);
    expect(pages.filter((page) => !existsSync(path.join(projectRoot, page)))).toEqual([]);
  }
});

describe('the layout', () => {
  test.for([50, 80, 100])('fits %i columns, except for what is to be copied', (columns) => {
    for (const words of commands.keys()) {
      const help = helpFor(words, columns).replace(/^Usage: .*/, '');
      // An example is indented by up to four spaces, and has no column of descriptions.
      const wrapped = help.split('\n').filter((line) => !/^ {2,4}\S+( \S+)*$/.test(line));
      expect(
        wrapped.filter((line) => line.length > columns),
        words,
      ).toEqual([]);
    }
  });

  test('loses no word in a narrow terminal', () => {
    for (const words of commands.keys())
      expect(helpFor(words, 30).split(/\s+/)).toEqual(helpFor(words, 100).split(/\s+/));
  });

  test('has no long list without headings', () => {
    for (const words of commands.keys()) {
      for (const [heading, names] of groupsIn(helpFor(words))) {
        if (!names.includes('{'))
          expect(names.length, `${words}: ${heading}`).toBeLessThanOrEqual(GROUP_SIZE_MAX);
      }
    }
  });

  test.for([
    ['scheduler', ['--master', '--cluster-size', '--archive']],
    ['init', ['--master', '--archive', '--config']],
    ['proxy', ['--master', '--listen-client-urls']],
    ['backup follow', ['--endpoints', '--cacert', '--archive', '--archive-key-file', '--config']],
    ['backup log', ['--from', '--summary', '--config']],
    ['backup undo', ['--to', '--dry-run', '--config']],
    ['restore', ['--to', '--data-dir', '--snapshot-file', '--raise-by']],
  ] as const)('of %s begins with the usual options', ([words, usual]) => {
    const lists = [...groupsIn(helpFor(words)).values()];
    expect(lists.find(([first]) => first?.startsWith('-'))).toEqual(expect.arrayContaining([...usual]));
  });

  test('of scheduler lists each of its options once, but the hidden ones', () => {
    const listed = [...groupsIn(helpFor('scheduler')).values()].flat();
    const names = OPTION_KEYS.map(optionSpec).flatMap(({ name, isHidden }) => (isHidden ? [] : `--${name}`));
    expect(listed.toSorted()).toEqual([...names, '--config', '-h,'].toSorted());
  });
});

describe('the examples', () => {
  function examplesIn(help: string): readonly string[] {
    return help.replaceAll('\\\n', '').match(/(?<=^ {2}etcd-mesos ).*/gm) ?? [];
  }

  /** Parses as the program does, without running the command. */
  async function parse(example: string): Promise<void> {
    const words = example.match(/'[^']*'|\S+/g)?.map((word) => word.replaceAll("'", '')) ?? [];
    const program = await loadProgram();
    for (const command of descendantsOf(program)) {
      command.configureOutput({ writeErr: () => undefined });
      // What Commander does not know is left to the scheduler's option reader.
      const takesSchedulerOptions = command.usage().includes('[scheduler options]');
      command.action(() => {
        if (takesSchedulerOptions) givenOptions({ argv: command.args, environment: {}, file: null });
      });
    }
    await program.parseAsync(words, { from: 'user' });
  }

  test('are accepted by the parser', { timeout: LOAD_MS_MAX }, async () => {
    const examples = [...commands.keys()].flatMap((words) => examplesIn(helpFor(words)));
    for (const example of examples) await expect(parse(example), example).resolves.toBeUndefined();

    await expect(parse('backup log --archive a --objekt a/b/c')).rejects.toThrow('--objekt');
    await expect(parse('init --config etcd --archiv /mnt/archive')).rejects.toThrow('--archiv');
  });

  test.for(['init', 'proxy', 'backup follow', 'backup log', 'backup undo', 'restore'])('show %s', (words) => {
    expect(examplesIn(helpFor(words)).filter((example) => example.startsWith(`${words} `))).not.toEqual([]);
  });

  test('have a follower.json that fits the unit', () => {
    const help = helpFor('backup follow');
    const content: unknown = JSON.parse(/^ {2}\{.*\}$/ms.exec(help)?.[0] ?? '');
    const file = { name: '/etc/etcd-backup/follower.json', content };
    const resolved = resolveFollowOptions({ argv: [], environment: {}, file }, '/unused');
    expect(resolved).toMatchObject({
      options: { archiveKeyFile: '/etc/etcd-backup/archive.key' },
      warnings: [],
      doubts: [],
    });

    const unit = /(?<=^ {2}cp )\S+/m.exec(help)?.[0] ?? '';
    expect(readFileSync(path.resolve(projectRoot, unit), 'utf8')).toContain(
      `--config /etc/etcd-backup --state-dir ${resolved.options.stateDir}`,
    );
  });
});

test('leaves out the commands that only our own programs run', async () => {
  const listed = [helpOf(await loadProgram()), helpFor('local')].flatMap((help) =>
    [...groupsIn(help).values()].flat(),
  );

  expect(listed).toEqual(expect.arrayContaining(['scheduler', 'up']));
  for (const name of ['run-member', 'control-plane', 'master', 'agent', 'executor', 'reaper', 'sweeper'])
    expect(listed).not.toContain(name);
});
