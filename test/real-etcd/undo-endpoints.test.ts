import { execFileSync } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, type TestContext, test } from 'vitest';
import { createStreamClient } from '../../src/etcd/stream-client.ts';
import { createUndoClient } from '../../src/etcd/undo-client.ts';
import { openDirectoryArchiveStore } from '../../src/runtime/archive/directory-archive-store.ts';
import { archiveEtcd, createArchiveTarget } from '../archive/archiving.ts';
import { type CliResult, runCli } from '../cli/run-cli.ts';
import { clock, freePorts, until } from '../wait.ts';
import { etcdBinaries, restoreProgram, scenarioEtcd } from './binaries.ts';
import {
  ACCIDENT,
  BEFORE,
  type ExternalCluster,
  ONLY_MISSING_BACK,
  startExternalCluster,
} from './external-cluster.ts';

const EVERYTHING = ['--prefix=/app/', '--to=3', '--overwrite', '--prune'];
const RELEASES = etcdBinaries().map((each) => [each.version.text, each] as const);
const binary = scenarioEtcd();

interface Follower {
  readonly archive: string;
  stopAt(revision: bigint): Promise<void>;
}

async function follow(context: TestContext, { url, directory, pki }: ExternalCluster): Promise<Follower> {
  const read = (file: string): string => readFileSync(file, 'utf8');
  const identity = pki && {
    ca: read(pki.ca),
    cert: read(`${pki.client}.crt`),
    key: read(`${pki.client}.key`),
  };
  const connect = () => createStreamClient({ url, identity: () => identity }, clock);
  const stop = new AbortController();
  const client = connect();
  const { clusterId } = await client.status(stop.signal).finally(() => client.close());

  const archive = join(directory, 'archive');
  const target = await createArchiveTarget(await openDirectoryArchiveStore(archive), clusterId);
  const archiver = archiveEtcd(target, url, { connect, limits: { segmentMs: 1000 } }, stop.signal);
  const stopAt = async (revision: bigint): Promise<void> => {
    await until(`revision ${revision}`, 60_000, () => archiver.status().archivedRevision >= revision);
    stop.abort();
    await archiver.ended;
  };
  context.onTestFinished(() => stopAt(0n));
  await until('the first full backup', 60_000, () => archiver.status().lastFull);
  return { archive, stopAt };
}

function undo(
  { archive }: Follower,
  { url }: ExternalCluster,
  words: readonly string[],
  environment = {},
): Promise<CliResult> {
  return runCli(['backup', 'undo', `--archive=${archive}`, `--endpoints=${url}`, ...words], environment);
}

async function expectOnlyMissing(
  follower: Follower,
  cluster: ExternalCluster,
  why: string,
  ...more: readonly string[]
): Promise<void> {
  const { code, stdout, stderr } = await undo(follower, cluster, [...EVERYTHING, ...more, '--yes']);
  expect(stdout.replaceAll('\n', ' '), stderr).toContain(why);
  expect(stdout).toContain('2 keys: NOT reverted or deleted');
  expect(stdout).not.toContain('To undo this');
  expect([code, await cluster.content()]).toEqual([1, ONLY_MISSING_BACK]);
}

test('a file that restore has written goes only into a cluster that is named', async (context) => {
  const [cluster, other] = await Promise.all([
    startExternalCluster(context, binary),
    startExternalCluster(context, binary),
  ]);
  const follower = await follow(context, cluster);
  await cluster.run(...BEFORE);
  await follower.stopAt(3n);
  const file = join(cluster.directory, 'restored.db');
  await runCli(['restore', `--archive=${follower.archive}`, '--to=3', `--snapshot-file=${file}`]);

  const words = ['backup', 'undo', '/app/gone', `--snapshot=${file}`, `--endpoints=${other.url}`, '--yes'];
  const consent = `--into-other-cluster ${await other.clusterId()}`;
  expect(await runCli(words)).toMatchObject({ code: 1, stderr: expect.stringContaining(consent) });
  expect(await other.content()).toBe('');

  await runCli([...words, ...consent.split(' ')]);
  expect(await other.content()).toBe('/app/gone old');
});

test.for(RELEASES)(
  'etcd %s with TLS and users: an undo overwrites, and its last line takes it back',
  async ([, release], context) => {
    const cluster = await startExternalCluster(context, release, { hasTls: true });
    const { ca, client, server } = cluster.pki ?? expect.unreachable();
    for (const user of ['root', 'nobody', 'backup'])
      await cluster.run(`user add ${user}:of-${user}`, `user grant-role ${user} root`);
    await cluster.run('auth enable');
    const follower = await follow(context, cluster);
    await cluster.run(...BEFORE, ...ACCIDENT);

    // The name in the server's certificate is no user.
    const variables = { ETCDCTL_CACERT: ca, ETCDCTL_CERT: `${server}.crt`, ETCDCTL_KEY: `${client}.key` };
    const words = [...EVERYTHING, `--key=${server}.key`, '--yes'];
    expect(await undo(follower, cluster, words, variables)).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('the role root'),
    });

    const password = join(cluster.directory, 'password');
    writeFileSync(password, 'of-backup\n');
    const done = await undo(
      follower,
      cluster,
      [...words, '--etcd-user=backup', `--etcd-password-file=${password}`],
      variables,
    );
    expect(done).toMatchObject({ code: 0, stderr: expect.stringContaining('no audit log records') });
    expect(done.stdout).not.toContain('WARNING');
    expect(await cluster.content()).toBe('/app/edited old /app/gone old');

    const inverse = /etcd-mesos (.*)\n$/.exec(done.stdout)?.[1]?.split(' ') ?? [];
    expect(await runCli([...inverse, '--yes'], variables)).toMatchObject({ code: 0 });
    expect(await cluster.content()).toBe('/app/edited new /app/new new');
  },
);

test.for(RELEASES)(
  'etcd %s tells its quota, and an undo that may exceed it is refused',
  async ([, release], context) => {
    const cluster = await startExternalCluster(context, release, {
      flags: [`--quota-backend-bytes=${2 ** 19}`],
    });
    const follower = await follow(context, cluster);
    await cluster.run(`put /app/large ${'x'.repeat(120_000)}`, 'del /app/large');

    const { code, stderr } = await undo(follower, cluster, ['/app/large', '--to=2', '--yes']);
    expect(stderr).toContain('of its quota of 512.0 KiB');
    expect([code, await cluster.content()]).toEqual([1, '']);
  },
);

test('only missing keys come back if the follower has stopped, or into another cluster that is named', async (context) => {
  const [cluster, other] = await Promise.all([
    startExternalCluster(context, binary),
    startExternalCluster(context, binary),
  ]);
  const follower = await follow(context, cluster);
  await cluster.run(...BEFORE);
  await follower.stopAt(3n);
  await cluster.run(...ACCIDENT);
  await other.run(...BEFORE, ...ACCIDENT);

  const consent = `--into-other-cluster ${await other.clusterId()}`;
  expect(await undo(follower, other, [...EVERYTHING, '--yes'])).toMatchObject({
    code: 1,
    stdout: '',
    stderr: expect.stringContaining(consent),
  });
  expect(await undo(follower, other, [...EVERYTHING, ...consent.split(' ')])).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('[y/N]'),
  });
  const both = { ...other, url: `${other.url},${cluster.url}` };
  expect(await undo(follower, both, [...EVERYTHING, ...consent.split(' '), '--yes'])).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('more than one cluster'),
  });
  expect(await other.content()).not.toContain('gone');
  await expectOnlyMissing(
    follower,
    other,
    'does not continue epoch 1 of this archive: the cluster ID is',
    ...consent.split(' '),
  );
  await expectOnlyMissing(
    follower,
    cluster,
    'the archive ends at revision 3, but the cluster is at revision 6',
  );

  await cluster.kill(0);
  expect(await undo(follower, cluster, EVERYTHING)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('is not serving'),
  });
});

test('only missing keys come back into a restored cluster with the archive’s ID and revision', async (context) => {
  const cluster = await startExternalCluster(context, binary);
  const follower = await follow(context, cluster);
  const snapshot = join(cluster.directory, 'snapshot.db');
  const [peer] = JSON.parse(await cluster.etcdctl('member list -w json')).members[0].peerURLs;
  await cluster.run(...BEFORE, `snapshot save ${snapshot}`, 'put /lost 4', 'put /lost 5', 'put /lost 6');
  await follower.stopAt(6n);

  await cluster.kill(0);
  rmSync(cluster.dataDirectory, { recursive: true });
  const member = ['--name=old-0', `--initial-cluster=old-0=${peer}`, `--initial-advertise-peer-urls=${peer}`];
  execFileSync(
    restoreProgram(binary) ?? 'etcdutl',
    ['snapshot', 'restore', snapshot, `--data-dir=${cluster.dataDirectory}`, ...member],
    { stdio: 'pipe' },
  );
  await cluster.start(0);
  await cluster.run(...ACCIDENT);

  await expectOnlyMissing(follower, cluster, 'revision 6 has other writes than were archived');
});

test('the client refuses the answers of another cluster than the first', async (context) => {
  const [first, second] = await Promise.all([
    startExternalCluster(context, binary),
    startExternalCluster(context, binary),
  ]);
  const client = createUndoClient([{ url: first.url }, { url: second.url }], clock);
  context.onTestFinished(() => client.close());
  expect(await client.clusterId(context.signal)).toBe(await first.clusterId());

  await first.kill(0);
  await expect(client.revision(context.signal)).rejects.toThrow(
    `cluster ${await second.clusterId()} answers in place`,
  );
});

test('repeated --endpoints add up, so the last one may be down', async (context) => {
  const cluster = await startExternalCluster(context, binary);
  const follower = await follow(context, cluster);
  await cluster.run(...BEFORE, ...ACCIDENT);
  await follower.stopAt(6n);
  const before = await cluster.content();

  const [down] = await freePorts(1);
  const { code, stderr } = await undo(follower, cluster, [
    `--endpoints=127.0.0.1:${down}`,
    ...EVERYTHING,
    '--yes',
  ]);
  expect(code, stderr).toBe(0);
  expect(await cluster.content()).not.toEqual(before);
});

test('only a typed --endpoints leaves the scheduler out', async () => {
  const [scheduler = '', etcd = ''] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const environment = {
    ETCD_MESOS_SCHEDULER: scheduler,
    ETCDCTL_ENDPOINTS: etcd,
    ETCD_MESOS_ENDPOINTS: etcd,
  };
  const cases = [
    [[], 1, scheduler],
    [['--cacert=ca.crt'], 2, '--cacert needs --endpoints'],
    [[`--endpoints=${etcd}`, `--scheduler=${scheduler}`], 2, 'cannot be used with --scheduler'],
    [[`--endpoints=${etcd}`, '--etcd-user=root:hunter2'], 2, '--etcd-password-file'],
  ] as const;

  for (const [words, code, text] of cases) {
    const result = await runCli(['backup', 'undo', '--archive=none', ...EVERYTHING, ...words], environment);
    expect(result).toMatchObject({ code, stderr: expect.stringContaining(text) });
    expect(result.stderr).not.toContain('hunter2');
  }
});
