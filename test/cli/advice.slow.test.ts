import { execFile } from 'node:child_process';
import { mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { renderMessage } from '../../src/assessment/advice.ts';
import { command, messageFields, sentences } from '../../src/base/message.ts';
import type { Circumstances } from '../../src/cli/common/advised-options.ts';
import { currentReader } from '../../src/cli/common/reader.ts';
import { paragraph } from '../../src/cli/common/text-layout.ts';
import { needOf, tokenPlaceholder } from '../../src/protocol/api/command-needs.ts';
import { RESTRICTED_ROUTES } from '../../src/protocol/api/route-access.ts';
import { refused } from '../../src/reconcile/command-answers.ts';
import { PROGRAM } from '../built-program.ts';
import { OUTLOOK, viewWith } from '../framework/sample-recovery.ts';
import { sampleArchive, sampleView } from '../framework/sample-view.ts';
import { allCommands } from './all-commands.ts';
import { serveClosedApi, TOKENS } from './served-api.ts';

describe('a command in a message', () => {
  const completed = (words: string, more: Circumstances = {}): string => {
    const reader = currentReader({ scheduler: 'https://s:1', tokenFile: 't', role: 'destroy', ...more });
    return renderMessage(command(words), reader).replace('--scheduler https://s:1 --token-file t', '+');
  };

  test('gets no option that it has already', () => {
    expect(completed('recover --source disks')).toBe('etcd-mesos recover --source disks +');
    expect(completed('status --scheduler URL')).toBe('etcd-mesos status --scheduler URL --token-file t');
  });

  test.for([
    ['recover', { role: 'operate' }, 'FILE_WITH_DESTROY_TOKEN'],
    ['update start', { role: 'none' }, 'FILE_WITH_OPERATE_TOKEN'],
    ['space', { role: 'proxy' }, 'FILE_WITH_READ_TOKEN'],
    ['recover', { tokenFile: '/dev/fd/63' }, 'FILE_WITH_DESTROY_TOKEN'],
    ['recover', { tokenFile: 'my token' }, "'my token'"],
  ] as const)('%s with %o names the token file %s', ([words, more, file]) => {
    expect(completed(words, more).split(' --token-file ')[1]).toBe(file);
  });

  test('asks a reader without a token for the directory, if the cluster has one', () => {
    const sample = sampleView();
    const view = { ...sample, scheduler: { ...sample.scheduler, hasDirectory: true } };
    const reader = { scheduler: undefined, role: 'none', view };

    expect(completed('recover', reader)).toBe('etcd-mesos recover --config DIRECTORY');
    expect(completed('status', reader)).toBe('etcd-mesos status');
  });

  test('gets the archive that this command has opened, or else the scheduler’s', () => {
    const location = { archive: 's3://b/p', s3PathStyle: true, keyFile: 'key' } as const;
    expect(completed('backup list', { location })).toBe(
      'etcd-mesos backup list --archive s3://b/p --s3-path-style --key-file key',
    );
    const view = sampleView({ archive: { ...sampleArchive(), place: '/mnt/archive' } });
    expect(completed('backup verify', { view })).toMatch(/ --archive \/mnt\/archive$/);
  });

  test('is never broken across lines', () => {
    expect(
      paragraph(sentences`${'word '.repeat(12)}see ${command('plan show update')} to follow it`),
    ).toContain('etcd-mesos plan show update to follow it');
  });

  test('gets only options that it has', async () => {
    for (const [name, { options }] of await allCommands()) {
      const has = (long: string): boolean => options.some((option) => option.long === long);
      const added =
        completed(name)
          .replace('+', '--token-file')
          .match(/--[\w-]+/g) ?? [];
      expect(
        added.filter((long) => !has(long)),
        name,
      ).toEqual([]);
      if (has('--token-file')) expect(needOf(name), name).not.toBeNull();
    }
  });
});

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

  test('status completes the commands in parts, and prints an older scheduler’s text as it is', async () => {
    const message = sentences`etcd-1 is paused; to resume, run ${command('member resume', 'etcd-1')}`;
    const view = sampleView({
      blocked: [{ code: 'member-paused', slot: 'etcd-1', ...messageFields(message) }],
      warnings: [{ code: 'memory-low', message: 'see etcd-mesos space.' }],
    });
    await using api = await serveClosedApi(view);
    const options = `--scheduler ${api.url} --token-file 'read token'`;
    const output = await shell(`etcd-mesos status --warnings ${options}`);
    const resume = `etcd-mesos member resume etcd-1 --scheduler ${api.url} --token-file FILE_WITH_OPERATE_TOKEN`;
    expect(output.split('\n')).toEqual(
      expect.arrayContaining([
        `  etcd-1  member-paused: etcd-1 is paused; to resume, run ${resume}`,
        '  -  memory-low: see etcd-mesos space.',
        `  To start it again: ${resume}`,
        '  Raise `--mem`. If a member then neither serves nor gets it, run ' +
          `\`member restart\` with \`--force\`. To see which members have it: etcd-mesos update status ${options}`,
        '  To change an option, restart the scheduler with it.',
      ]),
    );
  });

  test('a bug report has no parts, which would keep what is removed from their message', async () => {
    const message = sentences`etcd exited with code 1: ${'private-key'}. See ${command('status')}`;
    await using api = await serveClosedApi(
      sampleView({ blocked: [{ code: 'no-quorum', slot: null, ...messageFields(message) }] }),
    );
    const report = await shell(
      `etcd-mesos diagnostics --out report --scheduler ${api.url} --token-file 'read token'; cat report`,
    );
    expect(report).toContain('etcd exited with code 1: ');
    expect(report).not.toContain('private-key');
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
    const answers = [refused('paused', sentences`Run ${command('scale 3')} first.`)];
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
