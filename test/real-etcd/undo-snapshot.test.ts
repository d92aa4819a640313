import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { beginEpoch } from '../../src/backup/log/archive.ts';
import { openDirectoryArchiveStore } from '../../src/runtime/archive/directory-archive-store.ts';
import { createArchiveTarget } from '../archive/archiving.ts';
import { type CliResult, runCli } from '../cli/run-cli.ts';
import { skipWithout } from '../needs.ts';
import { object } from '../undo/kube-values.ts';
import { freePorts } from '../wait.ts';
import { etcdBinaries, scenarioEtcd } from './binaries.ts';
import {
  ACCIDENT,
  BEFORE,
  type ExternalCluster,
  ONLY_MISSING_BACK,
  startExternalCluster,
} from './external-cluster.ts';

const binary = scenarioEtcd();

async function saveSnapshot(cluster: ExternalCluster): Promise<string> {
  const file = join(cluster.directory, 'snapshot.db');
  await cluster.run(`snapshot save ${file}`);
  return file;
}

function write(file: string, bytes: Uint8Array | string): string {
  writeFileSync(file, bytes);
  return file;
}

function get(snapshot: string, ...words: readonly string[]): Promise<CliResult> {
  return runCli(['backup', 'get', `--snapshot=${snapshot}`, '--prefix=/app/', '--values', ...words], {
    ETCD_MESOS_ARCHIVE: 'unused',
  });
}

test.for(etcdBinaries().map((each) => [each.version.text, each] as const))(
  'etcd %s: a snapshot from after the accident has the keys until a compaction, and gives back the missing one',
  async ([, release], context) => {
    const cluster = await startExternalCluster(context, release);
    await cluster.run(...BEFORE, ...ACCIDENT, 'compact 3');
    const file = await saveSnapshot(cluster);

    const expected = JSON.parse(await cluster.etcdctl('get --prefix /app/ --rev=3 -w json'));
    expect(JSON.parse((await get(file, '--at=3', '--json')).stdout).kvs).toEqual(expected.kvs);
    expect(await get(file, '--at=2')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('has revisions 3 to 6'),
    });

    const words = ['--prefix=/app/', '--to=3', '--overwrite', '--prune', '--yes', '--json'];
    const { code, stdout } = await runCli([
      'backup',
      'undo',
      ...words,
      `--snapshot=${file}`,
      `--endpoints=${cluster.url}`,
    ]);
    expect(JSON.parse(stdout)).toMatchObject({
      whyOnlyMissing: expect.stringContaining('a snapshot file'),
      preview: { bringBack: 1, notArchived: 2 },
      result: { undoCommand: null },
    });
    expect([code, await cluster.content()]).toEqual([1, ONLY_MISSING_BACK]);
  },
);

test.for(etcdBinaries().map((each) => [each.version.text, each] as const))(
  'etcd %s: a snapshot goes into its own cluster, whatever members that has had, and into another only by its ID',
  async ([, release], context) => {
    const [cluster, other] = await Promise.all([
      startExternalCluster(context, release),
      startExternalCluster(context, release),
    ]);
    const [gone, waiting] = await freePorts(2);
    const added = await cluster.etcdctl(`member add gone --learner --peer-urls=http://127.0.0.1:${gone}`);
    await cluster.run(`member remove ${/Member +(\w+) added/.exec(added)?.[1]}`);
    await cluster.run(`member add waiting --learner --peer-urls=http://127.0.0.1:${waiting}`, ...BEFORE);
    const file = await saveSnapshot(cluster);
    await cluster.run('del /app/gone');

    const undo = ({ url }: ExternalCluster, ...more: readonly string[]): Promise<CliResult> =>
      runCli(['backup', 'undo', '/app/gone', `--snapshot=${file}`, `--endpoints=${url}`, '--yes', ...more]);
    const consent = `--into-other-cluster ${await other.clusterId()}`;
    expect(await undo(other)).toMatchObject({ code: 1, stderr: expect.stringContaining(consent) });
    expect(await other.content()).toBe('');

    expect(await undo(other, ...consent.split(' '))).toMatchObject({ code: 0 });
    expect(await undo(cluster)).toMatchObject({ code: 0 });
    expect([await other.content(), await cluster.content()]).toEqual([
      '/app/gone old',
      '/app/edited old /app/gone old',
    ]);
  },
);

test('a snapshot goes into a cluster with a new ID once the configured archive has both', async (context) => {
  const [old, restored] = await Promise.all([
    startExternalCluster(context, binary),
    startExternalCluster(context, binary),
  ]);
  await old.run(...BEFORE);
  const words = [
    '/app/gone',
    `--snapshot=${await saveSnapshot(old)}`,
    `--endpoints=${restored.url}`,
    '--yes',
  ];
  const place = join(old.directory, 'archive');
  write(join(old.directory, 'follower.json'), JSON.stringify({ endpoints: restored.url, archive: place }));
  const undo = (): Promise<CliResult> => runCli(['backup', 'undo', ...words, `--config=${old.directory}`]);
  const refusal = { code: 1, stderr: expect.stringContaining('members of another cluster') };
  expect(await undo()).toMatchObject(refusal);

  const { archive } = await createArchiveTarget(
    await openDirectoryArchiveStore(place),
    await old.clusterId(),
  );
  expect(await undo()).toMatchObject(refusal);

  const epoch = { epoch: 2, clusterId: await restored.clusterId(), parent: null, atMs: 3 };
  await beginEpoch(archive, epoch, context.signal);
  expect(await undo()).toMatchObject({ code: 0 });
  expect(await restored.content()).toBe('/app/gone old');
});

test('an object gets a generation above the last one in the snapshot', async (context) => {
  const cluster = await startExternalCluster(context, binary);
  const key = '/registry/example.com/widgets/one';
  const widget = (size: number, generation: number): string =>
    object('one', [], { spec: { size } }, { generation });
  await cluster.run(`put ${key} ${widget(10, 1)}`, `put ${key} ${widget(100, 5)}`, `del ${key}`);
  const file = await saveSnapshot(cluster);

  const words = [key, '--to=2', `--snapshot=${file}`, `--endpoints=${cluster.url}`, '--yes'];
  expect(await runCli(['backup', 'undo', ...words])).toMatchObject({ code: 0 });
  expect((await cluster.etcdctl(`get ${key} --print-value-only`)).trim()).toBe(widget(10, 6));
});

test('every kind of file reads as etcd does, and a bad one is refused before any key is printed', async (context) => {
  skipWithout(context, 'zip');
  const cluster = await startExternalCluster(context, binary);
  await cluster.run(...BEFORE, ...ACCIDENT);
  const stdout = await cluster.etcdctl('get --prefix /app/');
  const file = await saveSnapshot(cluster);
  const bytes = readFileSync(file);
  await cluster.kill(0);

  const server = createServer(({ url }, response) =>
    response.writeHead(url === '/good' ? 200 : 403).end(bytes),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  context.onTestFinished(() => void server.close());
  const site = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const work = mkdtempSync(join(cluster.directory, 'work-'));
  execFileSync('zip', ['-j', `${file}.zip`, file]);

  const packed = [
    write(`${file}.gz`, gzipSync(bytes)),
    write(`${file}.zst`, zstdCompressSync(bytes)),
    `${file}.zip`,
  ];
  for (const good of [...packed, `${site}/good`])
    expect(await get(good, `--work-dir=${work}`), good).toMatchObject({ code: 0, stdout, stderr: '' });
  expect(await get(join(cluster.dataDirectory, 'member/snap/db'))).toMatchObject({
    stdout,
    stderr: expect.stringContaining('no checksum'),
  });

  const altered = Buffer.from(bytes.toString('latin1').replaceAll('new', 'now'), 'latin1');
  for (const [text, bad, ...words] of [
    ['valid checksum', write(`${file}-altered`, altered)],
    ['is truncated', write(`${file}-cut`, bytes.subarray(0, 3 * 4096))],
    ['is not an etcd snapshot', write(`${file}-text`, 'apiVersion: v1\n')],
    [`Specify the snapshot in it, such as ${file}`, cluster.directory],
    [`${site}/bad cannot be used: ${site}/bad responded with status 403`, `${site}/bad?signature=secret`],
    ['no times', file, '--at=1h ago'],
    ['only one of --archive and --snapshot', file, '--archive=other'],
  ] as const) {
    expect(await get(bad, `--work-dir=${work}`, ...words)).toMatchObject({
      code: 2,
      stdout: '',
      stderr: expect.stringContaining(text),
    });
  }
  expect(readdirSync(work)).toEqual([]);
});

test('an object whose namespace is gone is left out, and the printed command brings back both', async (context) => {
  const cluster = await startExternalCluster(context, binary);
  const secret = '/blue/secrets/shop/db';
  await cluster.run(
    'put /blue/masterleases/10.0.0.1 x',
    `put /blue/namespaces/shop ${object('shop')}`,
    `put ${secret} ${object('db')}`,
  );
  const before = await cluster.etcdctl('get --prefix /blue/');
  const file = await saveSnapshot(cluster);
  await cluster.run(`del ${secret}`, 'del /blue/namespaces/shop');

  const refused = await runCli([
    'backup',
    'undo',
    secret,
    `--snapshot=${file}`,
    `--endpoints=${cluster.url}`,
    '--yes',
  ]);
  expect(refused).toMatchObject({ code: 1, stdout: expect.stringContaining('They need the namespace') });

  const remedy = /etcd-mesos (.*)/.exec(refused.stdout)?.[1]?.split(' ') ?? [];
  expect(await runCli([...remedy, '--yes'])).toMatchObject({ code: 0 });
  expect(await cluster.etcdctl('get --prefix /blue/')).toBe(before);
});
