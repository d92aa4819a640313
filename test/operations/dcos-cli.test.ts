import { execFile, execFileSync } from 'node:child_process';
import { chmod, mkdir, mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { packDcosCli } from '../../scripts/dcos-cli.ts';
import { VERSION } from '../../src/base/build.ts';
import { COMMANDS } from '../../src/cli/commands.ts';
import { type AdminRouter, LOGIN, startAdminRouter } from '../cli/admin-router.ts';
import { type CliResult, runCli } from '../cli/run-cli.ts';
import type { SchedulerProcess } from '../e2e/scheduler-process.ts';
import { findProgram, lacks, skipUnless } from '../needs.ts';
import { PHASE_MS_MAX, startTrial, type Trial } from '../production/trial.ts';
import { ADMIN_TOKEN } from '../readme-set-up.ts';
import { HAS_SECCOMP, UNDER_SECCOMP } from '../seccomp.ts';
import { until } from '../wait.ts';

/* An operator manages a real cluster with the unpacked zip of `dcos etcd`, through a stand-in Admin Router. */

const NAME = '--name=/team/etcd';
const isSkipped = process.arch !== 'x64' || lacks('etcd', 'setpriv', 'openssl', 'unzip');

let directory: string;
let trial: Trial;
let scheduler: SchedulerProcess;
let router: AdminRouter;
const at = (file: string): string => path.join(directory, file);

async function dcosEtcd(
  args: readonly string[],
  environment: Readonly<Record<string, string>> = {
    ...router.environment,
    ETCD_MESOS_API_TOKEN: ADMIN_TOKEN,
  },
): Promise<CliResult> {
  const options = { env: { PATH: at('path'), ...environment }, timeout: PHASE_MS_MAX };
  return await new Promise((resolve) => {
    const child = execFile(
      at('the plugin/bin/dcos-etcd'),
      ['etcd', ...args],
      options,
      (_error, stdout, stderr) => resolve({ code: child.exitCode, signal: child.signalCode, stdout, stderr }),
    );
  });
}

async function outputOf(...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await dcosEtcd(args);
  expect([code, stderr]).toEqual([0, '']);
  return stdout;
}

beforeAll(async () => {
  if (isSkipped) return;
  directory = await mkdtemp(path.join(tmpdir(), 'dcos-cli-'));
  await packDcosCli(at('cli.zip'));
  execFileSync('unzip', ['-q', at('cli.zip'), '-d', at('the plugin')]);
  // PATH has no Node.js, only what the launcher needs.
  await mkdir(at('path'));
  for (const tool of ['chmod', 'dirname', 'env', 'readlink', 'test'])
    await symlink(findProgram(tool) ?? tool, at(`path/${tool}`));
  await mkdir(at('archive'));
  trial = await startTrial('dcos-cli', 3, {
    environment: { ETCD_MESOS_ARCHIVE: at('archive') },
  });
  scheduler = trial.start();
  await trial.settled('the members');
  router = await startAdminRouter('team/etcd', () => scheduler.apiUrl()?.replace('http:', 'https:') ?? 404);
}, 2 * PHASE_MS_MAX);

afterAll(async () => {
  if (isSkipped) return;
  await router?.close();
  await trial?.end(false);
  await rm(directory, { recursive: true });
});

describe.skipIf(isSkipped)('the zip', () => {
  test('is the same every time', async () => {
    await packDcosCli(at('again.zip'));
    expect((await readFile(at('again.zip'))).equals(await readFile(at('cli.zip')))).toBe(true);
  });

  test('describes itself to the DC/OS CLI without a cluster', async () => {
    expect(await dcosEtcd(['--info'], {})).toMatchObject({ code: 0, stdout: 'Manage an etcd service\n' });
    expect((await dcosEtcd(['--version'], {})).stdout).toContain(VERSION);
    expect(JSON.parse((await dcosEtcd(['--config-schema'], {})).stdout)).toHaveProperty(
      'properties.service_name',
    );
  });

  test('offers every command that is not a long-running process, with help that says dcos etcd', async () => {
    const overview = await outputOf('--help');
    for (const { name, isService = false } of COMMANDS) {
      const isOffered = !isService && !/^(init|deliver|start|remove-keys|completion)$/.test(name);
      expect(new RegExp(`\n  ${name}[ |]`).test(overview), name).toBe(isOffered);
      if (!isOffered) continue;
      const help = await outputOf(name, '--help');
      expect(help).toContain(`Usage: dcos etcd ${name}`);
      expect(help).not.toMatch(/etcd-mesos |--scheduler/);
      expect(help).toContain(`In the manual:\n  ${at('the plugin/docs')}/`);
    }
  });

  test('starts in a container with the seccomp profile of DC/OS', (context) => {
    skipUnless(context, ...HAS_SECCOMP);
    const [perl, ...filter] = UNDER_SECCOMP;
    const args = [...filter, at('the plugin/bin/dcos-etcd'), 'etcd', '--help'];
    expect(execFileSync(perl, args, { encoding: 'utf8' })).toContain('Usage: dcos etcd');
  });

  test('works under the CLI of DC/OS 1.11, which drops file permissions and passes no settings', async () => {
    for (const program of ['node', 'seccomp-shim']) await chmod(at(`the plugin/lib/${program}`), 0o644);
    const dcos = `#!/bin/sh
      case "$*" in
        'config show core.dcos_url') echo '${router.url}/' ;;
        'config show core.dcos_acs_token') echo '${LOGIN}' ;;
        'config show core.ssl_verify') echo '${router.caFile}' ;;
        'config show etcd.service_name') echo /team/etcd ;;
      esac`;
    await writeFile(at('path/dcos'), dcos, { mode: 0o755 });
    expect(await dcosEtcd(['pod', 'list'], {})).toMatchObject({
      code: 0,
      stdout: 'etcd-0\netcd-1\netcd-2\n',
    });
  });
});

describe.skipIf(isSkipped)('dcos etcd', () => {
  test('takes --name anywhere on the line, and no other address', async () => {
    for (const position of [0, 1, 2]) {
      expect(await outputOf(...['pod', 'list'].toSpliced(position, 0, '--name', 'team/etcd'))).toContain(
        'etcd-0',
      );
    }
    expect((await dcosEtcd(['status'])).stderr).toContain('DC/OS has no running service named etcd');
    expect((await dcosEtcd(['status', '--name', '../marathon'])).code).toBe(2);
    expect((await dcosEtcd(['status', NAME, '--scheduler', router.url])).code).toBe(2);
  });

  test('prints the permissions of the selected service', async () => {
    const { stdout } = await runCli(['permissions', '--json', '--framework-name', '/team/etcd']);
    expect(stdout).toContain('team');
    expect(await outputOf('permissions', NAME, '--json')).toBe(stdout);
    expect((await dcosEtcd(['permissions', '--rol=x'])).stderr).toContain('dcos etcd permissions --help');
  });

  test('needs the API token for a change, and finds the scheduler inside its task', async () => {
    const restart = ['pod', 'restart', 'etcd-0'];
    const { code, stderr } = await dcosEtcd([...restart, NAME], router.environment);
    expect([code, stderr]).toEqual([1, expect.stringContaining('Set ETCD_MESOS_API_TOKEN')]);
    const { port } = new URL(scheduler.apiUrl() ?? '');
    const inTask = await runCli(restart, {
      MARATHON_APP_LABEL_DCOS_PACKAGE_NAME: 'etcd',
      PORT_API: port,
      ETCD_MESOS_API_TOKEN: ADMIN_TOKEN,
    });
    expect(inTask.stdout).toContain('etcd-0 was restarted');
    await trial.settled('etcd-0 is back');
  });

  test('takes a backup through the router, and restores it on this machine', async () => {
    expect(await outputOf('backup', 'now', NAME)).toContain('was taken and verified');
    const restore = [NAME, 'restore', '--archive', at('archive')];
    await outputOf(...restore, '--snapshot-file', at('restored.db'), '--json');
    const member = [
      '--data-dir',
      at('data'),
      '--name',
      'm1',
      '--initial-cluster',
      'm0=http://localhost:2380',
    ];
    expect((await dcosEtcd([...restore, ...member])).stderr).toContain('no member named m1');
  });

  test('keeps waiting while the scheduler restarts', async () => {
    // Without offers, the member cannot come back before the scheduler is killed.
    const agents = [...trial.mesos.agents.keys()];
    for (const agent of agents) await trial.mesos.deactivateAgent(agent);
    router.requests.length = 0;
    const restarting = dcosEtcd(['pod', 'restart', 'etcd-1', NAME]);
    await until('the command polls', PHASE_MS_MAX, () =>
      router.requests.slice(0, -1).some(({ line }) => line.startsWith('POST')),
    );
    await scheduler.kill();
    const sent = router.requests.length;
    await until('the command retries', PHASE_MS_MAX, () => router.requests.length >= sent + 2);
    scheduler = trial.start();
    for (const agent of agents) await trial.mesos.reactivateAgent(agent);
    const { code, stdout, stderr } = await restarting;
    expect([code, stderr]).toEqual([0, 'the scheduler is unavailable; waiting up to 5m for it\n']);
    expect(stdout).toMatch(/etcd-1: launched again.*etcd-1 was restarted/s);
    expect(router.requests.filter(({ line }) => line.startsWith('POST'))).toHaveLength(1);
  });

  test('leaves neither token in the scheduler’s log', async () => {
    const log = await readFile(path.join(trial.directory, 'scheduler.log'), 'utf8');
    for (const secret of [ADMIN_TOKEN, LOGIN]) expect(log).not.toContain(secret);
  });

  test('uninstalls the cluster, and says how to remove the service', async () => {
    expect(await outputOf('uninstall', NAME)).toContain(`dcos etcd ${NAME} uninstall --destroy-data`);
    expect(await outputOf('uninstall', '--destroy-data', '--discard-unarchived', NAME)).toContain(
      'run dcos package uninstall etcd',
    );
  });
});
