import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, type TestContext, test } from 'vitest';
import { openBackend } from '../../src/backup/backend/backend.ts';
import { databaseIn } from '../../src/backup/backend/snapshot-file.ts';
import { readProcessTable } from '../../src/local/containers/process-table.ts';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import { createMemoryFile } from '../backup/memory-file.ts';
import { runCli } from '../cli/run-cli.ts';
import { useRootPassword } from '../member-access.ts';
import { releaseOf } from '../operations/releases.ts';
import { outputOf, PHASE_MS_MAX } from '../production/trial.ts';
import { type EtcdBinary, restoreProgram, scenarioEtcd } from '../real-etcd/binaries.ts';
import { enableAuthentication, ROOT } from '../real-etcd/users.ts';
import { resultOf } from '../recovery/clients.ts';
import { loseMajority, type RecoveryTrial, startRecoveryTrial } from '../recovery/trial.ts';
import { until } from '../wait.ts';

/* etcd's authentication without TLS: the framework logs in as root with a password. */

async function startWithPassword(context: TestContext, binary: EtcdBinary, password: string) {
  const trial = await startRecoveryTrial(context, { agents: 4, isOpen: true });
  const passwordFile = join(mkdtempSync(join(trial.directory, 'secret-')), 'root-password');
  writeFileSync(passwordFile, `${password}\r\n`);
  useRootPassword(ROOT.password);
  context.onTestFinished(() => useRootPassword(null));
  const start = ({ path } = binary, ...args: readonly string[]) =>
    trial.start(
      ...args,
      '--etcd-binary',
      path,
      '--archive',
      trial.archive,
      '--etcd-password-file',
      passwordFile,
    );
  start();
  const etcdctl = async (password: string, ...args: readonly string[]): Promise<string> => {
    const [leader] = await trial.members();
    const flags = [
      `--endpoints=${clientUrlOf(leader)}`,
      '--user=root',
      `--password=${password}`,
      '--command-timeout=30s',
      '--dial-timeout=30s',
    ];
    return execFileSync(join(dirname(binary.path), 'etcdctl'), [...flags, ...args], { encoding: 'utf8' });
  };
  return { trial, passwordFile, start, etcdctl, clients: await trial.startClients() };
}

/** Restores the archive's head outside the cluster, and reads the state of its authentication. */
async function archivedAuth(trial: RecoveryTrial, ...flags: readonly string[]) {
  const file = join(mkdtempSync(join(trial.directory, 'restored-')), 'snapshot.db');
  outputOf(
    await runCli(
      ['restore', '--archive', trial.archive, '--snapshot-file', file, ...flags],
      {},
      null,
      PHASE_MS_MAX,
    ),
  );
  const { isAuthEnabled, authRevision } = await openBackend(databaseIn(createMemoryFile(readFileSync(file))));
  return { isAuthEnabled, authRevision };
}

/** Searches all processes, and all files of the scheduler, the master and the agents. */
function placesWith(secret: string, { directory }: RecoveryTrial): readonly string[] {
  const inProcesses = [...readProcessTable().keys()]
    .flatMap((pid) => [`/proc/${pid}/cmdline`, `/proc/${pid}/environ`])
    .filter((path) => {
      try {
        const text = readFileSync(path, 'latin1');
        return (
          text.includes(secret) &&
          readFileSync(join(dirname(path), 'environ'), 'latin1')
            .concat(text)
            .includes(directory)
        );
      } catch {
        return false;
      }
    });
  const forms = [secret, Buffer.from(secret).toString('base64').slice(0, 12)].flatMap((form) => ['-e', form]);
  const files = execFileSync('grep', ['-rlsF', '--exclude=*.wal', '--exclude=*.tmp', ...forms, directory], {
    encoding: 'utf8',
  });
  return [...inProcesses, ...files.trim().split('\n')];
}

test('a cluster with a password is repaired, backed up, restored and recovered', async (context) => {
  const binary = scenarioEtcd();
  const { trial, clients, etcdctl, passwordFile } = await startWithPassword(context, binary, ROOT.password);
  const [first] = await trial.members();
  await enableAuthentication(clientUrlOf(first));
  await until('the record to show authentication', PHASE_MS_MAX, () => trial.record().authentication);
  const enabled = await until('the archive to have authentication', PHASE_MS_MAX, async () => {
    const auth = await archivedAuth(trial);
    return auth.isAuthEnabled && auth;
  });
  await etcdctl(ROOT.password, 'user', 'add', 'alice:her-password');
  await until(
    'the archive to have the new user',
    PHASE_MS_MAX,
    async () => (await archivedAuth(trial)).authRevision > enabled.authRevision,
  );

  await trial.command('pod', 'replace', first.slot);
  await trial.settled('the replacement', ({ seats }) => seats.every(({ id }) => id !== first.id));
  await trial.command('pod', 'restart', first.slot, '--wait');
  await trial.command('defragment', '--wait');
  await trial.command('backup', 'now');
  expect(await trial.command('space')).toContain('recovery/');
  expect(await clients.lostWrites()).toEqual([]);

  const target = await clients.awaitWrites(20);
  await trial.awaitArchived(await clients.awaitWrites(20));
  const programs = ['--etcd', binary.path, '--etcdutl', restoreProgram(binary) ?? ''];
  expect(await archivedAuth(trial, '--method=replay', ...programs)).toMatchObject({ isAuthEnabled: true });
  outputOf(
    await runCli(
      ['backup', 'verify', '--archive', trial.archive, '--start', ...programs],
      {},
      null,
      PHASE_MS_MAX,
    ),
  );
  await trial.command('restore', '--into-cluster', `--to=${target}`, '--yes');
  expect((await clients.expectReportedLoss(await trial.recovered(2), target)).length).toBeGreaterThanOrEqual(
    20,
  );

  expect(resultOf(await loseMajority(trial, clients)).file.authentication).toBe(true);
  expect(await etcdctl(ROOT.password, 'user', 'list')).toBe('alice\nroot\n');
  expect(await trial.scheduler().view()).toMatchObject({ blocked: [], archive: { problem: null } });
  expect(JSON.stringify(await trial.scheduler().view())).not.toContain(ROOT.password);
  expect(placesWith(ROOT.password, trial)).toEqual([passwordFile]);
});

test('a wrong or outdated password stops nothing but repairs, until the file is corrected', async (context) => {
  const { trial, clients, etcdctl, passwordFile, start } = await startWithPassword(
    context,
    releaseOf(context, 6),
    'a wrong one',
  );
  const { epoch, seats } = trial.record();
  const awaitLogin = async (isRefused: boolean): Promise<void> => {
    await until(`the login to be ${isRefused ? 'refused' : 'accepted'}`, PHASE_MS_MAX, async () => {
      const { blocked, health } = await trial.scheduler().view();
      const messages = blocked.filter(({ code }) => code === 'needs-user').map(({ message }) => message);
      return isRefused ? messages.join().includes('--etcd-password-file') : health.state === 'healthy';
    });
  };
  await enableAuthentication(clientUrlOf((await trial.members())[0]));
  await awaitLogin(true);
  writeFileSync(passwordFile, ROOT.password);
  await awaitLogin(false);

  const [leader] = await trial.members();
  execFileSync(
    join(dirname(releaseOf(context, 6).path), 'etcdctl'),
    [
      `--endpoints=${clientUrlOf(leader)}`,
      `--user=root:${ROOT.password}`,
      '--command-timeout=30s',
      'user',
      'passwd',
      'root',
      '--interactive=false',
    ],
    { input: 'interim\n' },
  );
  useRootPassword('interim');
  await awaitLogin(true);
  writeFileSync(passwordFile, Buffer.from('\uFEFFinterim\r\n', 'utf16le'));
  await awaitLogin(false);
  await trial.scheduler().kill();
  start();
  await trial.awaitArchived(await clients.awaitWrites(20));

  await etcdctl('interim', 'auth', 'disable');
  await until('the record to show no authentication', PHASE_MS_MAX, () => !trial.record().authentication);
  await trial.command('backup', 'now');
  expect(await clients.lostWrites()).toEqual([]);
  expect(trial.record()).toMatchObject({ epoch, seats: seats.map(({ task }) => ({ task })) });
});

test('a cluster with a password is upgraded, downgraded and then switched to TLS', async (context) => {
  const [older, newer] = [releaseOf(context, 5), releaseOf(context, 6)];
  const { trial, clients, start } = await startWithPassword(context, older, ROOT.password);
  await enableAuthentication(clientUrlOf((await trial.members())[0]));
  for (const binary of [newer, older]) {
    await trial.scheduler().stop();
    start(binary);
    await trial.members();
    await trial.command('update', 'start');
    await until(`etcd ${binary.version.text} on all members`, 3 * PHASE_MS_MAX, async () => {
      const { members } = await trial.scheduler().view();
      return (
        trial.record().rollout === null &&
        members.every(({ etcdVersion }) => etcdVersion === binary.version.text)
      );
    });
  }
  await trial.scheduler().stop();
  start(older, '--tls=required');
  await trial.inStage('peers');
  await trial.command('tls', 'close');
  await trial.inStage('closed');
  expect(await clients.lostWrites()).toEqual([]);
  expect(trial.record()).toMatchObject({ epoch: { number: 1 }, authentication: true });
});
