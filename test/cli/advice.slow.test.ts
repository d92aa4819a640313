import { execFile } from 'node:child_process';
import { mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import ts from 'typescript';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type Circumstances, completeCommands } from '../../src/cli/common/advised-options.ts';
import { paragraph } from '../../src/cli/common/text-layout.ts';
import { needOf, tokenPlaceholder } from '../../src/protocol/api/command-needs.ts';
import { RESTRICTED_ROUTES } from '../../src/protocol/api/route-access.ts';
import { PROGRAM } from '../built-program.ts';
import { OUTLOOK, viewWith } from '../framework/sample-recovery.ts';
import { sampleArchive, sampleView } from '../framework/sample-view.ts';
import { parse, readProject } from '../tidy/project-files.ts';
import { allCommands } from './all-commands.ts';
import { serveClosedApi, TOKENS } from './served-api.ts';

describe('a command in a message', () => {
  const completed = (message: string, more: Circumstances = {}): string => {
    const circumstances = { scheduler: 'https://s:1', tokenFile: 't', role: 'destroy', ...more };
    return completeCommands(message, circumstances).replaceAll('--scheduler https://s:1 --token-file t', '+');
  };

  test.for([
    'to resume, run etcd-mesos pod resume etcd-1 +',
    'Run `etcd-mesos recover --source disks +`.',
    'Wait until etcd-mesos plan show tls + asks for this command.',
    'run etcd-mesos tls issue + or etcd-mesos tls revoke +. Or run etcd-mesos tls rotate-ca --force +',
    'Add members with etcd-mesos scale 3 +, or see etcd-mesos status +; thanks',
    "etcd-mesos recover --host-off 'it'\\''s. Off' --host-off 10.0.0.1 +",
    'etcd-mesos plan force-complete update etcd etcd-0:[server] +',
    "etcd-mesos backup undo --prefix 'etcd-mesos status' --to 17 key-1:",
    'etcd-mesos recover --host-off a.example. --yes +',
    'etcd-mesos recover + --host-off plain --yes',
    'Use the etcd-mesos release in /opt/etcd-mesos status, or etcd-mesos drill list.',
  ])('gets its options once, and where they belong: %s', (wanted) => {
    const once = completed(wanted.replaceAll(' +', ''));
    expect(once).toBe(wanted);
    expect(completed(once.replaceAll('+', '--scheduler https://s:1 --token-file t'))).toBe(wanted);
  });

  test.for([
    ['recover', { role: 'operate' }, 'FILE_WITH_DESTROY_TOKEN'],
    ['update start', { role: 'none' }, 'FILE_WITH_OPERATE_TOKEN'],
    ['space', { role: 'proxy' }, 'FILE_WITH_READ_TOKEN'],
    ['recover', { tokenFile: '/dev/fd/63' }, 'FILE_WITH_DESTROY_TOKEN'],
    ['recover', { tokenFile: 'my token' }, "'my token'"],
  ] as const)('%s with %o names the token file %s', ([command, more, file]) => {
    expect(completed(`etcd-mesos ${command}`, more).split(' --token-file ')[1]).toBe(file);
  });

  test('gets the archive that this command has opened, or else the scheduler’s', () => {
    const location = { archive: 's3://b/p', s3PathStyle: true, keyFile: 'key' } as const;
    expect(completed('etcd-mesos backup list', { location })).toBe(
      'etcd-mesos backup list --archive s3://b/p --s3-path-style --key-file key',
    );
    const view = sampleView({ archive: { ...sampleArchive(), place: '/mnt/archive' } });
    expect(completed('etcd-mesos backup verify', { view })).toMatch(/ --archive \/mnt\/archive$/);
  });

  test('is never broken across lines', () => {
    expect(paragraph(`${'word '.repeat(12)}see etcd-mesos plan show update to follow it`)).toContain(
      'etcd-mesos plan show update to follow it',
    );
  });

  test('gets only options that it has', async () => {
    for (const [name, { options }] of await allCommands()) {
      const has = (long: string): boolean => options.some((option) => option.long === long);
      const added =
        completed(`etcd-mesos ${name}`)
          .replace('+', '--token-file')
          .match(/--[\w-]+/g) ?? [];
      expect(
        added.filter((long) => !has(long)),
        name,
      ).toEqual([]);
      if (has('--token-file')) expect(needOf(name), name).not.toBeNull();
    }
  });

  test('exists, in every message of the program', async () => {
    const names = [...(await allCommands())].flatMap(([name, command]) => [
      name,
      ...command.aliases().map((alias) => name.replace(/\S+$/, alias)),
    ]);
    const mentioned = readProject()
      .filter((file) => /^src\/.*\.ts$/.test(file.path) && file.text.includes('etcd-mesos '))
      .flatMap((file) => textsOf(parse(file)))
      .flatMap((text) => [...text.matchAll(/etcd-mesos ([a-z][a-z-]*(?: [a-z][a-z-]*)?)/g)])
      .map(([, words = '']) => words)
      .filter((words) => needOf(words) !== null);
    expect(mentioned.length).toBeGreaterThan(100);
    expect(mentioned.filter((words) => !names.some((name) => `${words} `.startsWith(`${name} `)))).toEqual(
      [],
    );
  });
});

function textsOf(node: ts.Node): readonly string[] {
  const isText =
    ts.isStringLiteralLike(node) || ts.isTemplateHead(node) || ts.isTemplateMiddleOrTemplateTail(node);
  const texts = isText ? [node.text] : [];
  ts.forEachChild(node, (child) => void texts.push(...textsOf(child)));
  return texts;
}

describe('on a closed cluster', () => {
  let directory = '';
  beforeAll(async () => {
    directory = await mkdtemp(path.join(tmpdir(), 'advice-'));
    for (const [role, token] of Object.entries(TOKENS))
      await writeFile(path.join(directory, `${role} token`), token);
    await symlink(PROGRAM.replace(/\.js$/, ''), path.join(directory, 'etcd-mesos'));
  });
  afterAll(async () => await rm(directory, { recursive: true }));

  /** Runs a line in a shell, answers yes, and returns all output. */
  const shell = async (line: string): Promise<string> =>
    await new Promise((resolve) => {
      const env = { PATH: `${directory}:${path.dirname(process.execPath)}:${process.env['PATH']}` };
      const child = execFile('sh', ['-c', line], { cwd: directory, env, timeout: 60_000 }, (_, out, error) =>
        resolve(out + error),
      );
      child.stdin?.on('error', () => undefined).end('y\n');
    });
  const outage = viewWith({ outlook: OUTLOOK });
  const lastCommandIn = (output: string): string => output.slice(output.lastIndexOf('\netcd-mesos ')).trim();

  test('the last command of status runs as printed', async () => {
    await using api = await serveClosedApi(outage);
    const advice = await shell(`etcd-mesos status --scheduler ${api.url} --token-file 'destroy token'`);
    expect(advice).not.toContain(TOKENS.destroy);
    await shell(`${lastCommandIn(advice)} --no-wait`);
    expect(api.commands).toMatchObject([{ kind: 'recover', hostsOff: ['agent-1'] }]);
  });

  test('the messages and steps in a status of release 0.5 are completed as that release did', async () => {
    const message = 'etcd-1 is paused; to resume, run etcd-mesos pod resume etcd-1, or raise --mem';
    const view = sampleView({
      build: '0.5.0',
      blocked: [{ code: 'member-paused', slot: 'etcd-1', message }],
      warnings: [{ code: 'memory-low', message: 'see etcd-mesos space.' }],
    });
    await using api = await serveClosedApi(view);
    const options = `--scheduler ${api.url} --token-file 'read token'`;
    const output = await shell(`etcd-mesos status --warnings ${options}`);
    const resume = `etcd-mesos pod resume etcd-1 --scheduler ${api.url} --token-file FILE_WITH_OPERATE_TOKEN`;
    expect(output.split('\n')).toEqual(
      expect.arrayContaining([
        `  etcd-1  member-paused: etcd-1 is paused; to resume, run ${resume}, or raise --mem`,
        `  -  memory-low: see etcd-mesos space ${options}.`,
        `  To start it again: ${resume}`,
        '  Restart the scheduler with a larger `--mem`. If a member then neither serves nor gets it, run ' +
          `\`pod restart\` with \`--force\`. To see which members have it: etcd-mesos update status ${options}`,
      ]),
    );
  });

  test('status says which token is missing', async () => {
    await using api = await serveClosedApi(outage);
    for (const token of ['', "--token-file 'operate token'"])
      expect(lastCommandIn(await shell(`etcd-mesos status --scheduler ${api.url} ${token}`))).toMatch(
        /--token-file FILE_WITH_DESTROY_TOKEN$/,
      );
  });

  test('advice names the role that the API demands for the command’s route', async () => {
    await using api = await serveClosedApi(outage);
    const commands = [...(await allCommands()).keys(), 'restore --into-cluster', 'uninstall --cancel'];
    for (const [request, { command: pattern }] of Object.entries(RESTRICTED_ROUTES)) {
      if (pattern === null) continue;
      const [command = '', ...others] = commands.filter((words) => pattern.test(words));
      expect(others, request).toEqual([]);
      const [method = '', route = ''] = request.split(' ');
      for (const [role, token] of Object.entries(TOKENS)) {
        const answer = await fetch(api.url + route, {
          method,
          headers: { authorization: `Bearer ${token}` },
        });
        const demanded = /needs the role (\w+)/.exec(await answer.text())?.[1]?.toUpperCase();
        expect(tokenPlaceholder(command, role), command).toBe(
          demanded ? `FILE_WITH_${demanded}_TOKEN` : null,
        );
      }
      expect(tokenPlaceholder(command, 'none'), request).not.toBeNull();
    }
  });

  test('the command in a refusal runs as printed', async () => {
    const answers = [
      { outcome: 'refused', message: 'paused', hint: 'Run etcd-mesos scale 3 first.' } as const,
    ];
    await using api = await serveClosedApi(sampleView(), {
      submit: () => Promise.resolve(answers.pop() ?? { outcome: 'done', message: 'scaled' }),
    });
    const refusal = await shell(
      `ETCD_MESOS_TOKEN_FILE='operate token' etcd-mesos scale 5 --scheduler ${api.url}`,
    );
    expect(await shell(/Run (.*) first/.exec(refusal)?.[1] ?? 'false')).toBe('scaled\n');
  });

  test.for([
    ['recover --host-off agent-1', '', 'the API token is needed'],
    ['recover --host-off agent-1', 'operate', 'needs the role destroy'],
    ['restore --into-cluster --to 17 --host-off agent-1', 'operate', 'needs the role destroy'],
    ['recovery discard seat-1', 'read', 'needs the role destroy'],
    ['drill run kill-leader --live', 'read', 'needs the role operate'],
  ] as const)('%s asks nothing with the token "%s"', async ([command, role, message]) => {
    const keptOldData = [{ seat: 'seat-1', slot: 'etcd-1', hostname: 'agent-1' }];
    await using api = await serveClosedApi(viewWith({ outlook: OUTLOOK, keptOldData }));
    const token = role === '' ? '' : `--token-file '${role} token'`;
    const output = await shell(`etcd-mesos ${command} --scheduler ${api.url} ${token}`);
    expect(output).toContain(message);
    expect(output).not.toContain('[y/N]');
    expect(api.commands).toEqual([]);
  });
});
