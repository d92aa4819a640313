import { existsSync, globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { expect, type TestContext, test } from 'vitest';
import { openBackend } from '../../src/backup/backend/backend.ts';
import { checkedDatabase } from '../../src/backup/backend/snapshot-file.ts';
import type { BackupsOutcome } from '../../src/runtime/restore/restore-backups.ts';
import { listFulls } from '../backup/listings.ts';
import { createMemoryFile } from '../backup/memory-file.ts';
import { never, sampleRevisions, sampleWriter } from '../backup/sample-log.ts';
import { type CliResult, runCli } from './run-cli.ts';
import { pinEnd, TwoLocations, timeOf, type WrittenEpoch } from './two-locations.ts';

const MEMBERS = 'a=http://a:2380,b=http://b:2380';

/** Both locations have epoch 1 up to revision 30. */
async function createSite(context: TestContext): Promise<{ site: TwoLocations; written: WrittenEpoch }> {
  const site = new TwoLocations(context);
  await site.write('second', 30);
  return { site, written: await site.write('first', 30) };
}

/** Adds the epoch of an etcd that was raised to revision 1000000030. */
async function addRaisedEpoch(site: TwoLocations, location: 'first' | 'second'): Promise<void> {
  const log = await sampleWriter(await site.write(location, 12, { epoch: 2 }), 2);
  await log.writeGap({ reason: 'compacted', from: '13', to: '1000000030' });
  await log.close();
}

async function restore(site: TwoLocations, ...words: readonly string[]): Promise<BackupsOutcome> {
  const { code, stdout, stderr } = await site.restore('--json', ...words);
  expect(code, stderr).toBe(0);

  const outcome = JSON.parse(stdout) as BackupsOutcome;
  const backend = await openBackend(await checkedDatabase(createMemoryFile(readFileSync(outcome.output))));
  expect(String(backend.revision)).toBe(outcome.headRevision);
  return outcome;
}

/** Returns the words after the program's name in the command that a refusal prints. */
function printedCommand({ code, stderr }: CliResult): readonly string[] {
  expect(code, stderr).toBe(2);
  const [line] = /(?<= )restore --to .*/.exec(stderr) ?? expect.unreachable(stderr);
  return line.split(' ');
}

test('every target is raised above the highest revision, and --raise-by 0 is exact', async (context) => {
  const { site, written } = await createSite(context);
  const [full = expect.unreachable()] = await listFulls(written.archive, written.epoch, never);
  await pinEnd(written, full.name);

  for (const to of ['head', '20', new Date(timeOf(1, 15)).toISOString(), full.name, 'pin:end-of-epoch-1']) {
    expect(await restore(site, '--to', to)).toMatchObject({
      headRevision: '1000000030',
      highestKnownRevision: '30',
      unreadPlaces: 0,
    });
  }

  expect(await restore(site, '--to', '20', '--raise-by', '0')).toMatchObject({
    headRevision: '20',
    notes: [expect.stringContaining('has reached revision 30 of epoch 1')],
  });
});

test.for(['first', 'second'] as const)(
  'an earlier raise that only the %s location knows counts, whichever is named',
  async (location, context) => {
    const { site } = await createSite(context);
    await addRaisedEpoch(site, location);

    for (const named of [[], ['--archive', site.path('first')], ['--archive', site.path('second')]]) {
      expect(await restore(site, '--to', '20', '--epoch', '1', ...named)).toMatchObject({
        revision: '20',
        headRevision: '2000000030',
      });
    }
  },
);

test('the spool counts', async (context) => {
  const { site, written } = await createSite(context);
  await site.spool('state', written, 31, 45);

  expect(await restore(site)).toMatchObject({ revision: '45', headRevision: '1000000045' });
  expect(await restore(site, '--to', '30')).toMatchObject({ revision: '30', headRevision: '1000000045' });
});

test('a location or a later epoch that cannot be read is taken to hide a raise', async (context) => {
  const { site } = await createSite(context);
  await addRaisedEpoch(site, 'first');
  const aboveHidden = { headRevision: '2000000030', highestKnownRevision: '30', unreadPlaces: 1 };

  for (const folder of globSync(site.path('first/epochs/*2/*/'))) rmSync(folder, { recursive: true });
  expect(await restore(site, '--to', '20', '--epoch', '1')).toMatchObject(aboveHidden);

  rmSync(site.path('first'), { recursive: true });
  expect(await restore(site)).toMatchObject(aboveHidden);
  expect(await restore(site, '--archive', site.path('second'))).toMatchObject({
    ...aboveHidden,
    notes: [expect.stringContaining(`${site.path('first')} cannot be read`)],
  });
});

test('a typed amount that leaves the revision behind is refused, with the right command', async (context) => {
  const { site } = await createSite(context);
  await addRaisedEpoch(site, 'second');

  const refused = await site.restore('--to', '12', '--epoch', '2', '--raise-by', '1000000000', '--json');
  const words = printedCommand(refused);
  expect(globSync(site.path('*.db'))).toEqual([]);

  const { stdout } = await runCli(words);
  expect(JSON.parse(stdout)).toMatchObject({
    place: site.path('second'),
    revision: '12',
    headRevision: '2000000030',
  });
});

test('several members get one command, which gives every host the same', async (context) => {
  const { site, written } = await createSite(context);
  const member = (name: string): readonly string[] => [
    ...['--data-dir', site.path(name), '--name', name],
    ...['--initial-advertise-peer-urls', `http://${name}:2380`],
  ];

  const words = printedCommand(
    await site.run('restore', '--json', '--initial-cluster', MEMBERS, ...member('a')),
  );
  expect(existsSync(site.path('a'))).toBe(false);
  const first = JSON.parse((await runCli(words)).stdout) as BackupsOutcome;
  expect(first).toMatchObject({ revision: '30', headRevision: '1000000030' });

  // The next host finds a longer archive and a spool.
  const log = await sampleWriter(written, 2);
  await log.write({ atMs: timeOf(1, 31), leases: [], revisions: sampleRevisions(31n, 31n) });
  await log.close();
  await site.spool('state', written, 32, 45);

  expect(JSON.parse((await runCli([...words, ...member('b')])).stdout)).toMatchObject({
    revision: '30',
    headRevision: '1000000030',
    highestKnownRevision: '45',
    clusterToken: first.clusterToken ?? expect.unreachable(),
  });
});

test('several members get a spool’s writes through one file, or all do without them', async (context) => {
  const { site, written } = await createSite(context);
  await site.spool('state', written, 31, 45);
  const member = [
    '--data-dir',
    site.path('a'),
    '--name',
    'a',
    '--initial-advertise-peer-urls',
    'http://a:2380',
  ];

  for (const more of [[], ['--raise-by', '1000000000']]) {
    const refused = await site.run('restore', '--json', '--initial-cluster', MEMBERS, ...member, ...more);
    expect([refused.code, refused.stderr]).toEqual([
      2,
      expect.stringMatching(/etcdutl\s+snapshot\s+restore/),
    ]);
  }
  expect(existsSync(site.path('a'))).toBe(false);

  const { stderr } = await site.run('restore', '--json', '--initial-cluster', MEMBERS, ...member);
  const [forFile = '', without = ''] = stderr.match(/(?<= )restore --to .*/g) ?? [];

  const file = await runCli(forFile.replace('restored.db', site.path('all.db')).split(' '));
  expect(JSON.parse(file.stdout)).toMatchObject({ revision: '45', output: site.path('all.db') });

  const directory = await runCli(without.split(' '));
  expect(JSON.parse(directory.stdout)).toMatchObject({
    revision: '30',
    headRevision: '1000000045',
    source: { spool: null },
  });
});

test('a replay whose etcdutl cannot raise names --raise-by 0, before it begins', async (context) => {
  const { site } = await createSite(context);
  const programs = { etcd: 'etcd Version: 3.5.9', etcdutl: 'etcdutl version: 3.5.9' };
  for (const [name, version] of Object.entries(programs)) {
    writeFileSync(site.path(name), `#!/bin/sh\necho '${version}'\n`, { mode: 0o755 });
  }

  const named = ['--etcd', site.path('etcd'), '--etcdutl', site.path('etcdutl')];
  const { code, stderr } = await site.restore('--method', 'replay', ...named);
  expect([code, stderr]).toEqual([7, expect.stringMatching(/--raise-by\s+0/)]);
  expect(globSync(site.path('*.db'))).toEqual([]);
});
