import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, type TestContext, test } from 'vitest';
import { putFull } from '../../src/backup/log/full.ts';
import { partsOf } from '../../src/backup/store/store-port.ts';
import { snapshotOf } from '../backup/recovery/model-archive.ts';
import { fixedClock, never, sampleArchive } from '../backup/sample-log.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';
import { createMemoryArchiveStore } from '../sim/memory-archive-store.ts';
import { createChance } from '../sim/prng.ts';
import { indexKeysOf, logRecords, randomCluster, smallIndexer } from '../undo/history/indexed-archive.ts';
import { runCli } from './run-cli.ts';

async function setUp(context: TestContext) {
  const directory = temporaryDirectory(context);
  const store = createMemoryArchiveStore();
  const random = createChance(1).stream('index');
  const records = randomCluster(random, 300);

  const place = await sampleArchive(store);
  const data = partsOf(await snapshotOf(records.filter(({ revision }) => revision <= 30n)));
  const about = {
    memberId: 'f',
    etcdVersion: '3.6.18',
    revisionAtLeast: '1',
    reason: 'test',
    madeFrom: null,
  };
  await putFull({ ...place, generation: 1, clock: fixedClock }, { data, about }, never);
  await logRecords(
    place,
    records.filter(({ revision }) => revision > 30n),
    random,
  );
  await smallIndexer().update(place.archive, never);

  for (const [key, bytes] of store.objects) {
    mkdirSync(dirname(join(directory, key)), { recursive: true });
    writeFileSync(join(directory, key), bytes);
  }

  const run = (words: string) => runCli(['backup', ...words.split(' '), '--archive', directory]);
  return { directory, archive: place.archive, run };
}

test('the commands print the same with the index and without', async (context) => {
  const { directory, archive, run } = await setUp(context);
  const commands = ['log --edits --values', 'log --summary --verbose -n shop', 'diff 100 250 -n bank'];
  const runAll = () => Promise.all(commands.map(run));

  expect(await indexKeysOf(archive)).not.toEqual([]);
  const indexed = await runAll();
  expect(indexed.map(({ code }) => code)).toEqual([0, 0, 0]);

  rmSync(join(directory, 'index'), { recursive: true });
  expect(await runAll()).toEqual(indexed);
});

test('a kind narrows a namespace, and --since takes a duration or a moment', async (context) => {
  const { run } = await setUp(context);
  const linesOf = async (words: string): Promise<string[]> =>
    (await run(words)).stdout.match(/^[^-].*/gm) ?? [];

  const all = await linesOf('log -n shop');
  const deployments = all.filter((line) => line.includes('/deployments/shop/'));
  expect(deployments.length).toBeGreaterThan(0);
  expect(deployments.length).toBeLessThan(all.length);
  expect(await linesOf('log deploy -n shop')).toEqual(deployments);
  expect((await run('get deploy -n shop')).stdout).toMatch(/^(\/registry\/deployments\/shop\/.*\n\n)+$/);
  expect(await run('get nodes -n shop')).toMatchObject({ code: 2, stdout: '' });

  expect(await linesOf('log --since 200')).toEqual(await linesOf('log --from 200'));
  expect(await linesOf('log --since 1h')).toEqual([
    'The archive has no changes of these keys in this period.',
  ]);
});

test('--limit lists the end of what the log would list', async (context) => {
  const { run } = await setUp(context);

  for (const words of ['log -n shop', 'log --edits']) {
    const [all, limited] = await Promise.all([run(`${words} --json`), run(`${words} --json --limit 3`)]);
    expect(JSON.parse(limited.stdout)).toEqual((JSON.parse(all.stdout) as unknown[]).slice(-3));
  }
});

test('a name that never existed, and a period that begins before the archive, are pointed out', async (context) => {
  const { run } = await setUp(context);
  const [mistyped, unedited] = await Promise.all([
    run('log --edits deployment/wbe -n shop --from 2025-01-01T00:00:00Z'),
    run('log --edits lease/n1 -n kube-node-lease'),
  ]);

  expect(mistyped.stderr).toContain('The archive has no such object in this period.');
  expect(mistyped.stderr).toContain('The archive does not reach back to 2025-01-01');
  expect(unedited.stdout).toContain('The archive has no edits');
  expect(unedited.stderr).not.toMatch(/no such|reach back/);
});

test.for([
  ['log --edits -n shpo', 'namespace'],
  ['log deploy -n shpo', 'namespace'],
  ['log --summary -n shpo', 'namespace'],
  ['diff 100 250 -n shpo', 'namespace'],
  ['diff 250 100 deployment/wbe -n shop', 'object'],
  ['log statefulsets -n shop', null],
  ['log --summary -n shop --from 302', null],
  ['diff 100 100 -n shop', null],
] as const)('the empty answer of backup %s calls this unknown: %s', async ([words, unknown], context) => {
  const { run } = await setUp(context);
  const { code, stderr } = await run(words);

  expect(code).toBe(0);
  expect(/no such (\w+) in this period/.exec(stderr)?.[1] ?? null).toBe(unknown);
});
