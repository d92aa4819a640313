import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import * as z from 'zod';
import { createSchedulerClient } from '../../src/runtime/http/scheduler-client.ts';
import { runCli } from '../cli/run-cli.ts';
import { lacks, lacksZooKeeper } from '../needs.ts';
import { SETTLE_MS, startSeveral } from '../production/several-schedulers.ts';
import { outputOf, PHASE_MS_MAX } from '../production/trial.ts';
import { startRecoveryTrial } from '../recovery/trial.ts';
import { until } from '../wait.ts';

/* The API's tokens and roles, with real schedulers and commands. */

const tokenOf = (name: string): string => `the-secret-token-of-${name}`;
const ROLES = { alice: 'destroy', bob: 'operate', carol: 'read', kubernetes: 'proxy' };

test.skipIf(lacks('etcd', 'setpriv') || lacksZooKeeper())(
  'through a standby, each role gets what it may, and the audit log outlives the scheduler',
  async () => {
    const world = await startSeveral();
    onTestFinished(({ task }) => world.close(task.result?.state === 'fail'));
    const directory = dirname(world.tokenFile);
    const { rolesFile } = world;
    const writeRoles = (roles: Record<string, string>, more = ''): void => {
      const lines = Object.entries(roles).map(([name, role]) => `${tokenOf(name)} ${name} ${role}\n`);
      writeFileSync(`${rolesFile}.new`, lines.join('') + more);
      renameSync(`${rolesFile}.new`, rolesFile);
    };
    writeRoles(ROLES);

    const first = await world.awaitLeader([world.start('first')]);
    const standby = world.start('second');
    await until(
      'a healthy cluster',
      SETTLE_MS,
      async () => (await standby.view()).health.state === 'healthy',
    );
    const url = standby.url().replace('http:', 'https:');
    const run = async (name: string, ...words: readonly string[]) =>
      await runCli([...words, '--scheduler', url], { ETCD_MESOS_API_TOKEN: tokenOf(name) }, null, SETTLE_MS);
    const expectRefused = async (reason: string, ...command: Parameters<typeof run>): Promise<void> =>
      expect(await run(...command)).toMatchObject({ code: 1, stderr: expect.stringContaining(reason) });
    const issue = ['tls', 'issue', 'dave', '--out', join(directory, 'dave')];

    await until('the standby to know the CA', SETTLE_MS, async () => outputOf(await run('carol', 'space')));
    await expectRefused('needs the role read', 'kubernetes', 'space');
    await expectRefused('needs the role operate', 'carol', 'leader', 'move');
    await expectRefused('needs the role destroy', 'bob', ...issue);
    expect(existsSync(join(directory, 'dave', 'dave.crt'))).toBe(false);
    outputOf(await run('bob', 'leader', 'move'));
    outputOf(await run('alice', ...issue));

    const { bob: _, ...remaining } = ROLES;
    writeRoles(remaining, `${tokenOf('bob')} bob oper`);
    await expectRefused('the API token is wrong', 'bob', 'leader', 'move');
    expect((await standby.view()).warnings.map(({ code }) => code)).toContain('api-tokens');

    await first.stop();
    await world.awaitLeader([standby]);
    const entries = await createSchedulerClient(url, { token: tokenOf('carol') }).read(
      '/v1/audit',
      z.array(z.unknown()),
    );
    const viaStandby = { what: 'request', forwardedFor: '127.0.0.1' };
    for (const entry of [
      { ...viaStandby, caller: 'carol', request: 'POST /v1/leader/move', status: 403 },
      { ...viaStandby, caller: 'bob', request: 'POST /v1/leader/move', status: 200 },
      { ...viaStandby, caller: 'alice', request: 'POST /v1/tls/issue', status: 200 },
      { ...viaStandby, caller: null, status: 401 },
      { kind: 'move-leader', by: expect.stringMatching(/^bob \(/) },
    ])
      expect(entries).toContainEqual(expect.objectContaining(entry));
    const log = readFileSync(join(directory, 'first', 'scheduler.log'), 'utf8');
    expect(log).toContain('"caller":"alice"');
    expect(log + JSON.stringify(entries)).not.toContain(tokenOf(''));
  },
);

test('with --tls=required alone, the scheduler’s user can issue a certificate, but loopback cannot', async (context) => {
  const trial = await startRecoveryTrial(context, { agents: 1, isOpen: true });
  const scheduler = trial.start('--tls=required', '--cluster-size=1');
  await until(
    'a healthy member',
    PHASE_MS_MAX,
    async () => (await scheduler.view()).health.state === 'healthy',
  );
  await trial.command('tls', 'issue', 'alice', '--out', join(trial.directory, 'alice'));
  for (const path of ['/v1/tls/issue', '/v1/tls/proxy', '/v1/restore', '/v1/uninstall'])
    expect((await fetch(scheduler.apiUrl() + path, { method: 'POST' })).status).toBe(403);
  expect((await fetch(`${scheduler.apiUrl()}/v1/space`)).status).toBe(403);
  expect((await fetch(`${scheduler.apiUrl()}/v1/liveness`)).status).toBe(200);
});
