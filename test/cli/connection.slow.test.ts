import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { rowsOf } from '../../src/cli/common/option-rows.ts';
import { readToken } from '../../src/runtime/http/api-token.ts';
import { operatorCredentials } from '../../src/runtime/http/operator-credentials.ts';
import { createSchedulerClient } from '../../src/runtime/http/scheduler-client.ts';
import { readPassword, readSecret } from '../../src/runtime/machine/secret-file.ts';
import { sampleView } from '../framework/sample-view.ts';
import { allCommands } from './all-commands.ts';
import { runCli } from './run-cli.ts';
import { serveClosedApi, TOKENS } from './served-api.ts';

let directory = '';
beforeAll(async () => {
  directory = await mkdtemp(path.join(tmpdir(), 'connection-'));
});
afterAll(async () => await rm(directory, { recursive: true }));

const WITHOUT_SCHEDULER =
  /^(init|start|deliver|remove-keys|scheduler|proxy|check|permissions|run-member|control-plane|local|version|completion|drill list|recovery get|backup (follow|list|show|verify|prune|pin|unpin|copy|log|get|diff))\b/;

test('every command that talks to the scheduler has the same connection options and variables', async () => {
  const talkers = [...(await allCommands())].filter(([name]) => !WITHOUT_SCHEDULER.test(name));
  expect(talkers.length).toBeGreaterThan(40);
  for (const [name, command] of talkers) {
    const rows = rowsOf(command).map(({ spec }) => spec.name);
    expect(rows, name).toEqual(expect.arrayContaining(['scheduler', 'token-file']));
  }
});

describe('a token file in the environment', () => {
  test('that cannot be read stops only the commands that need a token', async () => {
    await using api = await serveClosedApi(sampleView());
    const environment = { ETCD_MESOS_SCHEDULER: api.url, ETCD_MESOS_TOKEN_FILE: '/nowhere' };
    expect((await runCli(['pod', 'list'], environment)).code).toBe(0);
    for (const words of [['space'], ['scale', '5']])
      expect((await runCli(words, environment)).stderr).toContain('the token file /nowhere cannot be used');
  });

  test('that is empty counts as unset', async () => {
    await using api = await serveClosedApi(sampleView());
    const environment = { ETCD_MESOS_TOKEN_FILE: '', ETCD_MESOS_API_TOKEN: TOKENS.operate };
    expect((await runCli(['scale', '5', '--scheduler', api.url], environment)).code).toBe(0);
  });
});

describe.for([
  ['without a line break', (text: string) => Buffer.from(text)],
  ['with a byte order mark and CRLF', (text: string) => Buffer.from(`\uFEFF${text}\r\n`)],
  ['in UTF-16', (text: string) => Buffer.from(`\uFEFF${text}\r\n\r\n`, 'utf16le')],
] as const)('the scheduler and the commands agree about a file %s', ([, saved]) => {
  test('that has a token', async () => {
    const file = path.join(directory, 'token');
    await writeFile(file, saved(TOKENS.read));
    expect(await readSecret('--api-token-file', file, 'header')).toBe(TOKENS.read);
    expect(await readToken(file)).toBe(TOKENS.read);
  });

  test('that has a password', async () => {
    const [file, password] = [path.join(directory, 'password'), ' correct horse ż '];
    await writeFile(file, saved(password));
    const view = { ...sampleView(), authentication: true };
    const ofCommand = await operatorCredentials(createSchedulerClient('http://127.0.0.1:1'), view, file);
    expect([await readPassword(file), ofCommand.password]).toEqual([password, password]);
  });
});
