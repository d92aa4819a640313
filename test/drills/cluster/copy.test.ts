import { execFile, execFileSync } from 'node:child_process';
import {
  cpSync,
  globSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { gzipSync } from 'node:zlib';
import { expect, onTestFinished, type TestContext, test, vi } from 'vitest';
import { createSchedulerClient } from '../../../src/runtime/http/scheduler-client.ts';
import { s3ServerProgram, startS3Server } from '../../contract/archive-store/s3-server.ts';
import { processesIn } from '../../e2e/processes.ts';
import { statusOfAgentLink } from '../../local/agent-link-status.ts';
import { skipUnless, skipWithout } from '../../needs.ts';
import { expectSameMembers, PHASE_MS_MAX } from '../../production/trial.ts';
import { openSmallDisk } from '../../small-disk.ts';
import { until } from '../../wait.ts';
import {
  type DrillCommand,
  expectRefusal,
  leftoversIn,
  newWorkDirectory,
  startDrill,
} from './drill-process.ts';
import { type RealCluster, startRealCluster } from './real-cluster.ts';

const KEYS = 30;
const ARCHIVED = ['--archive=ARCHIVE', '--archive-proof-interval=1d'];
/** A drill that waits for a timeout, so that a test has time to disturb it. */
const SLOW = 'freeze-member';
const STARTED = /its scheduler is at (\S+),/;

async function clusterWithData(context: TestContext, ...args: readonly string[]): Promise<RealCluster> {
  const cluster = await startRealCluster(context, ...args);
  await cluster.awaitArchived(1n);
  await cluster.write(KEYS);
  return cluster;
}

/**
 * Returns a check that no file was added, removed or changed. The real scheduler may close its open segment, and
 * leaves signs of life and a catalogue.
 */
async function rememberArchive({ archive, scheduler }: RealCluster): Promise<() => Promise<void>> {
  await until('the first pruning', PHASE_MS_MAX, () => globSync(`${archive}/retention/*.json`).length > 0);

  const read = async () => {
    const entries = readdirSync(archive, { recursive: true, withFileTypes: true });
    const files = entries
      .filter((entry) => entry.isFile() && !/(life|watch)\.json/.test(entry.name))
      .filter((entry) => !/\/(catalogue|\.drafts)$/.test(entry.parentPath))
      .map((entry) => join(entry.parentPath, entry.name));
    const revision = (await scheduler().view()).archive?.archivedRevision;
    return { revision, files: new Map(files.sort().map((file) => [file, readFileSync(file)])) };
  };
  const before = await read();
  const [open = '', bytes = Buffer.alloc(0)] =
    [...before.files].findLast(([file]) => file.includes('/log/')) ?? [];
  return async () => {
    const now = await read();
    now.files.set(open, readFileSync(open).subarray(0, bytes.length));
    expect(now).toEqual(before);
  };
}

const pidsIn = (directory: string): readonly number[] =>
  processesIn(directory).map((line) => Number.parseInt(line, 10));

/** The addresses on which these processes listen, as /proc writes them. */
function listeningHosts(pids: readonly number[]): readonly string[] {
  const sockets = new Set(pids.flatMap((pid) => globSync(`/proc/${pid}/fd/*`)).map(orNothing(readlinkSync)));
  const rows = ['tcp', 'tcp6'].flatMap((kind) => readFileSync(`/proc/net/${kind}`, 'utf8').split('\n'));
  const own = rows
    .map((row) => row.trim().split(/\s+/))
    .filter((row) => row[3] === '0A' && sockets.has(`socket:[${row[9]}]`));
  return [...new Set(own.map((row) => row[1]?.split(':')[0] ?? ''))];
}

/** A process may exit at any moment. */
const orNothing = (read: (file: string, encoding: 'utf8') => string) => (file: string) => {
  try {
    return read(file, 'utf8');
  } catch {
    return '';
  }
};

test('a copy takes the cluster’s data, size and tuning, and nothing else of it or of the environment', async (context) => {
  const cluster = await clusterWithData(context, ...ARCHIVED, '--election-timeout=900ms');
  const [before, expectSameArchive, work] = [
    await cluster.atRest(),
    await rememberArchive(cluster),
    newWorkDirectory(),
  ];
  const command = cluster.drill([SLOW, `--work-dir=${work}`], {
    ETCD_MESOS_FENCE_COMMAND: '/inherited/fence',
    ETCD_MESOS_CONFIG: '/inherited/options.json',
    ZK_PERSIST: 'zk://inherited.invalid/etcd',
    AWS_SECRET_ACCESS_KEY: 'inherited',
    ETCD_DATA_DIR: '/inherited/data',
    MESOS_SANDBOX: '/inherited/sandbox',
  });
  const [, url = ''] = await command.says(STARTED);
  const pids = pidsIn(work).filter((pid) => pid !== command.pid);
  const given = pids
    .flatMap((pid) => [`/proc/${pid}/environ`, `/proc/${pid}/cmdline`])
    .map(orNothing(readFileSync));
  expect(given.filter((text) => text.includes('inherited') || text.includes(cluster.directory))).toEqual([]);
  expect(given.filter((text) => text.includes('--election-timeout=900\0'))).toHaveLength(3);
  expect(listeningHosts([command.pid, ...pids])).toEqual(['0100007F']);
  expect(readdirSync(work).map((name) => statSync(join(work, name)).mode & 0o777)).toEqual([0o700]);
  const { tls, mesos } = await createSchedulerClient(url).view();
  expect(tls).toMatchObject({ servesPlain: false, servesTls: true });
  expect((await fetch(`${url}/v1/backup`, { method: 'POST' })).status).toBe(401);
  expect((await fetch(`${mesos.master}/state`)).status).toBe(401);
  expect(await statusOfAgentLink(mesos.master ?? '')).toBe(401);

  const reports = await command.reports(0);
  expect(reports).toMatchObject([{ place: 'copy', size: 3, data: { keys: KEYS, intact: true } }]);
  expect(leftoversIn(work)).toEqual([]);
  await expectSameArchive();
  expectSameMembers(before, await cluster.atRest());
  expect(await cluster.history()).toEqual(reports.map((report) => ({ ...report, hasOwnData: true })));
});

const TROUBLES: readonly (readonly [
  string,
  (command: DrillCommand, cluster: RealCluster, work: string) => Promise<void>,
])[] = [
  [
    'drill abort',
    async (command, cluster, work) => {
      expect(await cluster.command('drill', 'abort', `--work-dir=${work}`)).toContain(
        '1 drill on a drill cluster',
      );
      expect(await command.reports(130)).toMatchObject([{ outcome: 'aborted' }]);
    },
  ],
  [
    'SIGKILL of the command',
    async (command, _cluster, work) => {
      command.kill('SIGKILL');
      await until('the sweeper to finish', PHASE_MS_MAX, () => leftoversIn(work).length === 0);
    },
  ],
  [
    'SIGKILL of the command and its sweeper, and the next command',
    async (command, cluster, work) => {
      const [sweeper = ''] = processesIn(work).filter((line) => line.includes(' local sweeper '));
      process.kill(Number.parseInt(sweeper, 10), 'SIGKILL');
      command.kill('SIGKILL');
      await command.ended;
      expect(readdirSync(work)).toHaveLength(1);
      await cluster.command('drill', 'abort', `--work-dir=${work}`);
    },
  ],
];

test('nothing of a copy is left after an abort, or after SIGKILL', async (context) => {
  const cluster = await clusterWithData(context, ...ARCHIVED);
  const [before, expectSameArchive, work] = [
    await cluster.atRest(),
    await rememberArchive(cluster),
    newWorkDirectory(),
  ];
  for (const [trouble, disturb] of TROUBLES) {
    const command = cluster.drill([SLOW, `--work-dir=${work}`]);
    await command.says(STARTED);
    await until('a frozen member', PHASE_MS_MAX, () =>
      pidsIn(work).some((pid) => /^State:\s+T/m.test(orNothing(readFileSync)(`/proc/${pid}/status`))),
    );
    await disturb(command, cluster, work);
    expect(leftoversIn(work), trouble).toEqual([]);
  }
  await expectSameArchive();
  expectSameMembers(before, await cluster.atRest());
});

test('a disk that is too small is refused, and one that fills up ends the drill', async (context) => {
  const cluster = await clusterWithData(context, ...ARCHIVED);
  const [before, expectSameArchive, parent] = [
    await cluster.atRest(),
    await rememberArchive(cluster),
    newWorkDirectory(),
  ];
  const [small, larger] = await Promise.all(
    [200, 900].map((mib) => openSmallDisk(parent, { sizeBytes: mib * 2 ** 20 })),
  );
  onTestFinished(async () => void (await Promise.all([small?.close(), larger?.close()])));
  skipUnless(context, small != null && larger != null, 'the right to mount file systems');
  const [smallPath = '', largerPath = ''] = [small?.path, larger?.path];
  await expectRefusal(
    cluster.drill([SLOW, `--work-dir=${smallPath}`]),
    /has 200 MiB free.* needs \d+ MiB.*--work-dir/,
  );
  expect(leftoversIn(smallPath)).toEqual([]);

  const command = cluster.drill([SLOW, '--size=3', `--work-dir=${largerPath}`]);
  await command.says(/sent SIGSTOP/);
  execFileSync('fallocate', ['--length=350M', join(largerPath, 'filler')]);
  const [report] = await command.reports(1);
  expect(report).toMatchObject({
    outcome: 'aborted',
    problems: [expect.stringMatching(/has only \d+ MiB left/)],
  });
  expect(leftoversIn(largerPath)).toEqual(['filler']);
  await expectSameArchive();
  expectSameMembers(before, await cluster.atRest());
});

test('a hole in the real archive fails the drill, names the revisions, and shows in the history', async (context) => {
  const cluster = await clusterWithData(context, ...ARCHIVED);
  // Each scheduler takes over with an empty segment, and then writes to one of its own.
  for (let round = 0; round < 2; round += 1) {
    await cluster.replaceScheduler(...ARCHIVED);
    await cluster.write(KEYS);
  }
  const work = newWorkDirectory();
  const segments = globSync('epochs/*/log/*/*', { cwd: cluster.archive }).sort();
  const [middle = '', , last = ''] = segments.slice(-3);
  const damaged = join(cluster.directory, 'damaged');
  cpSync(cluster.archive, damaged, { recursive: true });
  rmSync(join(damaged, middle));
  await expectRefusal(
    cluster.drill([SLOW, `--archive=${damaged}`, `--work-dir=${work}`]),
    /revisions 32 to 91/,
  );
  rmSync(join(cluster.archive, last));
  await expectRefusal(cluster.drill([SLOW, `--work-dir=${work}`]), /revisions 62 to 91/);
  expect(await cluster.history()).toMatchObject([{ outcome: 'failed' }, { outcome: 'failed' }]);
  expect(leftoversIn(work)).toEqual([]);
});

test('a copy is made from the cluster’s encrypted archive in S3, and from a compressed snapshot', async (context) => {
  skipWithout(context, 'etcdctl');
  const program = s3ServerProgram();
  skipUnless(context, program !== null, 'an S3 server');
  const s3 = await startS3Server(program ?? '');
  onTestFinished(s3.close);
  const aws = s3.environment;
  for (const [name, value] of Object.entries(aws)) vi.stubEnv(name, value);
  onTestFinished(() => void vi.unstubAllEnvs());
  const [work, keyFile] = [newWorkDirectory(), join(newWorkDirectory(), 'key')];
  writeFileSync(keyFile, 'ab'.repeat(32));
  const cluster = await clusterWithData(
    context,
    `--archive=s3://${s3.bucket}/etcd`,
    `--archive-s3-endpoint=${s3.front.endpoint}`,
    '--archive-s3-path-style',
    `--archive-key-file=${keyFile}`,
  );
  const words = ['kill-supervisor', '--size=1', `--work-dir=${work}`];
  const passed = [{ outcome: 'passed', size: 1, data: { keys: KEYS, intact: true } }];
  await expectRefusal(cluster.drill(words, aws), /encrypted.*--key-file/);
  expect(await cluster.drill([...words, `--key-file=${keyFile}`], aws).reports(0)).toMatchObject(passed);

  const snapshot = join(dirname(keyFile), 'snapshot');
  const { url: endpoint } = await cluster.startProxy();
  await promisify(execFile)('etcdctl', [
    '--endpoints',
    endpoint,
    '--dial-timeout=1m',
    'snapshot',
    'save',
    snapshot,
  ]);
  const whole = readFileSync(snapshot);
  const fromSnapshot = (): DrillCommand => startDrill([...words, '--no-scheduler', `--snapshot=${snapshot}`]);
  writeFileSync(snapshot, whole.subarray(0, -5000));
  await expectRefusal(fromSnapshot(), /is truncated/);
  writeFileSync(snapshot, gzipSync(whole));
  expect(await fromSnapshot().reports(0)).toMatchObject(passed);
  expect(leftoversIn(work)).toEqual([]);
});
