import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { describe, expect, test } from 'vitest';
import { fullName } from '../../src/backup/format/object-keys.ts';
import { UNIT_STATE_DIR } from '../../src/protocol/options/follower-options.ts';
import { loadFollowerState } from '../../src/runtime/follower/follower-state.ts';
import { createSystemIds } from '../../src/runtime/machine/ids.ts';
import { openFileStateStore } from '../../src/runtime/state/file-state-store.ts';
import { otherRevisions } from '../backup/copy/other-writes.ts';
import { sampleRevisions, sampleWriter } from '../backup/sample-log.ts';
import type { CliResult } from './run-cli.ts';
import { damageFulls, hang, pinEnd, TwoLocations, timeOf } from './two-locations.ts';

const FIRST_FULL = fullName(timeOf(1, 11), 1);

function at(epoch: number, revision: number): string {
  return new Date(timeOf(epoch, revision)).toISOString();
}

function reportOf({ code, stdout, stderr }: CliResult): unknown {
  expect(code, stderr).toBe(0);
  return JSON.parse(stdout);
}

describe('the choice between two locations', () => {
  test.for(['follower', 'scheduler'] as const)(
    'a %s’s second location is used where it has more',
    async (host, context) => {
      const site = new TwoLocations(context, host);
      await site.write('first', 20);
      await site.write('second', 30);
      const [first, second] = [site.path('first'), site.path('second')];

      const head = await site.restore();
      expect(head.stdout).toContain('restored     revision 30 ');
      expect(head.stdout).toContain(
        `${second}, is used, because the first only reaches revision 20 of epoch 1`,
      );

      for (const [to, revision, place] of [
        ['15', '15', first],
        ['25', '25', second],
        [at(1, 15), '15', first],
        [at(1, 25), '25', second],
        [FIRST_FULL, '11', first],
      ] as const) {
        expect(reportOf(await site.restore('--json', '--to', to))).toMatchObject({ revision, place });
      }

      expect(reportOf(await site.restore('--json', '--archive', first))).toMatchObject({
        revision: '20',
        notes: [],
      });
    },
  );

  test('the first is used if the second lags, and a failure names both', async (context) => {
    const site = new TwoLocations(context);
    await site.write('first', 30);
    await site.write('second', 20);

    expect(reportOf(await site.restore('--json'))).toMatchObject({ place: site.path('first'), notes: [] });

    const { code, stderr } = await site.restore('--to', '31');
    expect(code).toBe(1);
    expect(stderr).toContain('the archive ends at revision 30');
    expect(stderr).toMatch(/second backup location.*the archive ends at revision 20/);
  });

  test('a later epoch wins over a higher revision, and an end pin in the second location counts', async (context) => {
    const site = new TwoLocations(context);
    await site.write('first', 30);
    await pinEnd(await site.write('second', 30), FIRST_FULL);
    await site.write('second', 15, { epoch: 2 });

    const refused = await site.restore();
    expect([refused.code, refused.stderr]).toEqual([2, expect.stringContaining('--to is required')]);

    const second = site.path('second');
    expect(reportOf(await site.restore('--json', '--to', 'head'))).toMatchObject({
      epoch: 2,
      revision: '15',
    });
    expect(reportOf(await site.restore('--json', '--to', 'pin:end-of-epoch-1'))).toMatchObject({
      place: second,
    });

    const number = await site.restore('--json', '--to', '14');
    expect(reportOf(number)).toMatchObject({ epoch: 2, place: second });
    expect(number.stderr).toContain('add --epoch 1');
  });

  test.for(['follower', 'scheduler'] as const)(
    'a %s’s restore needs --to while the second location has an earlier archive, and names the way to that',
    async (host, context) => {
      const site = new TwoLocations(context, host);
      await site.write('first', 20);
      await site.write('second', 30, { archiveId: 'a2' });
      const advice = `--archive ${site.path('second')}`;

      const { code, stderr } = await site.restore();
      expect([code, stderr.replaceAll(/\s+/g, ' ')]).toEqual([
        2,
        expect.stringContaining(`this command with ${advice}`),
      ]);
      expect(reportOf(await site.restore('--json', ...advice.split(' ')))).toMatchObject({ revision: '30' });

      const notes = [expect.stringContaining('may be their only copy')];
      expect(reportOf(await site.restore('--json', '--to', 'head'))).toMatchObject({ revision: '20', notes });
      expect((await site.restore('--to', '25')).code).toBe(1);
      expect((await site.run('backup', 'list')).stdout).not.toContain('to 30');
    },
  );

  test('a restore needs --to if a new archive’s follower has never read the second location', async (context) => {
    const site = new TwoLocations(context);
    await site.write('first', 20);
    writeFileSync(site.path('second'), 'not a directory');

    const store = await openFileStateStore(site.path('state'));
    const { saveState } = await loadFollowerState(store, site.path('state'), createSystemIds());
    context.onTestFinished(() => store.close());
    const state = { id: 'f1', archive: { id: 'a1', place: site.path('first') } };

    await saveState({ ...state, copyUncheckedSince: 'creation' });
    const refused = await site.restore();
    expect([refused.code, refused.stderr]).toEqual([2, expect.stringContaining('--to is required')]);

    await saveState({ ...state, copyUncheckedSince: 'claim' });
    expect(reportOf(await site.restore('--json'))).toMatchObject({ revision: '20' });
  });

  test('of two histories in one epoch, an operator must choose', async (context) => {
    const site = new TwoLocations(context, 'scheduler');
    await site.write('second', 25);
    const log = await sampleWriter(await site.write('first', 20), 2);
    await log.write({ atMs: timeOf(1, 21), leases: [], revisions: otherRevisions(21n, 22n) });
    await log.close();

    const { code, stderr } = await site.restore();
    expect([code, stderr]).toEqual([2, expect.stringContaining('different writes in epoch 1')]);
    expect(reportOf(await site.restore('--json', '--archive', site.path('first')))).toMatchObject({
      revision: '22',
    });
  });

  test('the restore of a follower’s archive names the epoch that a new follower must take over', async (context) => {
    const site = new TwoLocations(context);
    await site.write('first', 20);
    await site.write('first', 15, { epoch: 2 });

    expect((await site.restore('--epoch', '1')).stdout).toContain('--take-over-epoch 2');
  });

  test('without the first location, the follower’s state says which archive is meant', async (context) => {
    const site = new TwoLocations(context);
    await site.write('second', 30, { archiveId: 'a2' });

    const store = await openFileStateStore(site.path('state'));
    const { saveState } = await loadFollowerState(store, site.path('state'), createSystemIds());
    context.onTestFinished(() => store.close());

    await saveState({ id: 'f1', archive: { id: 'a1', place: site.path('first') } });
    const refused = await site.restore();
    expect([refused.code, refused.stderr]).toEqual([1, expect.stringContaining('may be their only copy')]);

    await saveState({ id: 'f1', archive: { id: 'a2', place: site.path('first') } });
    expect(reportOf(await site.restore('--json'))).toMatchObject({ revision: '30' });
  });

  test('damage that shows only in the data leads to the second location, if that has the same', async (context) => {
    const site = new TwoLocations(context);
    await site.write('first', 30);
    await site.write('second', 20);
    damageFulls(site.path('first'));

    expect(reportOf(await site.restore('--json', '--to', '20'))).toMatchObject({
      place: site.path('second'),
    });

    const head = await site.restore();
    expect([head.code, head.stderr]).toEqual([1, expect.stringContaining('has revision 20 of epoch 1')]);
  });
});

describe('a location that fails', () => {
  test('an absent one is told from one that cannot be read', async (context) => {
    const site = new TwoLocations(context);
    await site.write('second', 20);
    expect((await site.restore()).stdout).toContain(`${site.path('first')}, is empty or not mounted`);

    await site.write('first', 30);
    writeFileSync(site.path('config/first.key'), 'ab'.repeat(32));
    const restored = await site.restore('--json');
    expect(reportOf(restored)).toMatchObject({ revision: '20' });
    expect(restored.stderr).toContain(`${site.path('first')}, cannot be read, and may have more`);
  });

  test('a hung mount is named, and each command still ends with its exit code', async (context) => {
    const site = new TwoLocations(context);
    hang(site.path('first'));
    await site.write('second', 20);

    const results = await Promise.all([
      site.restore(),
      site.restore('--to', '21'),
      site.run('backup', 'list'),
    ]);
    expect(results.map(({ code }) => code)).toEqual([0, 1, 0]);
    for (const { stdout, stderr } of results) {
      expect(stdout + stderr).toContain(`${site.path('first')} did not respond within 5000 ms`);
      expect(stdout + stderr).toMatch(/revision 20|to 20/);
    }
  });

  test('a silent S3 server is named', async (context) => {
    const server = createServer((socket) => socket.resume().on('error', () => undefined)).listen(
      0,
      '127.0.0.1',
    );
    context.onTestFinished(() => void server.close());
    await once(server, 'listening');

    const site = new TwoLocations(context, 'follower', {
      'archive-copy': 's3://bucket/etcd',
      'archive-copy-s3-endpoint': `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    });
    await site.write('first', 20);

    for (const { code, stdout } of await Promise.all([site.restore(), site.run('backup', 'list')])) {
      expect([code, stdout]).toEqual([0, expect.stringContaining('s3://bucket/etcd did not respond')]);
    }
  });
});

test('`backup list` keeps its JSON, and adds the second location', async (context) => {
  const site = new TwoLocations(context);
  await site.write('first', 20);
  await site.write('second', 30);

  const alone = reportOf(await site.run('backup', 'list', '--json', '--archive', site.path('first')));
  const copy = reportOf(await site.run('backup', 'list', '--json', '--archive', site.path('second')));
  const { source, ...second } = copy as { source: object };
  expect(reportOf(await site.run('backup', 'list', '--json'))).toEqual({
    ...(alone as object),
    copy: second,
    source: { ...source, location: 'second' },
  });

  expect((await site.run('backup', 'list')).stdout).toMatch(/to 20 .*second backup location\n.*to 30 /s);
});

describe('a spool on this host', () => {
  test.for([
    ['follower', 'state'],
    ['follower', 'home/.local/state/etcd-mesos/follower'],
    ['scheduler', 'state'],
  ] as const)('of a %s in %s is read if it has more', async ([host, stateDir], context) => {
    const site = new TwoLocations(context, host);
    await site.spool(stateDir, await site.write('first', 20), 21, 25);
    const spool = site.path(`${stateDir}/spool`);

    const head = await site.restore('--json');
    expect(reportOf(head)).toMatchObject({ revision: '25', source: { location: 'first', spool } });
    expect(head.stderr).toContain(`with the spool ${spool}, which continues it up to revision 25 of epoch 1`);
    expect((await site.run('backup', 'list')).stdout).toMatch(/can be restored: .* to 25 /);

    await site.write('second', 25);
    expect((await site.restore()).stdout).not.toContain('the spool');
  });

  test('continues the second location, but not across missing revisions', async (context) => {
    const site = new TwoLocations(context);
    await site.spool('state', await site.write('second', 20), 21, 25);
    expect(reportOf(await site.restore('--json'))).toMatchObject({
      revision: '25',
      place: site.path('second'),
    });

    const apart = new TwoLocations(context);
    await apart.spool('state', await apart.write('second', 20), 22, 25);
    expect(reportOf(await apart.restore('--json'))).toMatchObject({
      revision: '20',
      notes: expect.arrayContaining([
        expect.stringContaining('up to revision 25 of epoch 1. They are left out'),
      ]),
    });
  });

  test('is left out if the log has other writes under its revisions', async (context) => {
    const site = new TwoLocations(context);
    const written = await site.write('first', 20);
    await site.spool('state', written, 21, 25);

    const log = await sampleWriter(written, 2);
    await log.write({ atMs: timeOf(1, 21), leases: [], revisions: otherRevisions(21n, 22n) });
    await log.close();

    const restored = await site.restore('--json');
    expect(reportOf(restored)).toMatchObject({ revision: '22', source: { spool: null } });
    expect(restored.stderr).toContain('They are left out');
  });

  test('needs a write in common with a second location that its follower has not compared', async (context) => {
    const site = new TwoLocations(context);
    const written = await site.write('second', 20);
    await site.spool('state', written, 21, 25);

    const named = await site.restore('--json', '--archive', site.path('second'));
    expect(reportOf(named)).toMatchObject({ revision: '20' });

    const store = await openFileStateStore(site.path('state'));
    const { saveState } = await loadFollowerState(store, site.path('state'), createSystemIds());
    context.onTestFinished(() => store.close());
    await saveState({
      id: 'f1',
      archive: { id: 'a1', place: site.path('first') },
      copyUncheckedSince: 'claim',
    });
    expect(reportOf(await site.restore('--json'))).toMatchObject({ revision: '20' });

    const log = await sampleWriter(written, 2);
    await log.write({ atMs: timeOf(1, 21), leases: [], revisions: sampleRevisions(21n, 21n) });
    await log.close();
    expect(reportOf(await site.restore('--json'))).toMatchObject({ revision: '25' });
  });

  test('of another archive is ignored, but one that cannot be read is named', async (context) => {
    const site = new TwoLocations(context);
    await site.write('first', 20);
    await site.spool('state', await site.write('second', 20, { archiveId: 'a2' }), 21, 25);
    expect(reportOf(await site.restore('--json', '--to', 'head'))).toMatchObject({
      notes: [expect.not.stringContaining('the spool')],
    });

    writeFileSync(site.path('state/spool/0000000002'), 'x'.repeat(1000));
    expect((await site.restore('--to', 'head')).stdout).toContain(
      `${site.path('state/spool')} cannot be read, and may have more`,
    );
  });

  test('is looked for where the unit keeps it', () => {
    const unit = readFileSync('examples/follower/etcd-mesos-follower.service', 'utf8');
    expect(unit).toContain(`--state-dir ${UNIT_STATE_DIR}\n`);
  });
});

test('the advice of a refusal reads the same locations as the command', async (context) => {
  const site = new TwoLocations(context, 'follower');
  await site.write('second', 30);

  const { code, stderr } = await site.restore('--to', 'pin:absent');
  expect([code, stderr.replaceAll(/\s+/g, ' ')]).toEqual([
    1,
    expect.stringContaining(`backup list --config ${site.path('config')}\``),
  ]);
});
