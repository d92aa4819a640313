import { randomBytes } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { Etcd3 } from 'etcd3';
import { expect, type TestContext, test } from 'vitest';
import type { PublishedArchive } from '../../src/protocol/api/archive-view.ts';
import { clientUrlOf } from '../../src/protocol/launch.ts';
import { runCli } from '../cli/run-cli.ts';
import { FollowerProcess } from '../follow/follower-process.ts';
import { skipUnless } from '../needs.ts';
import { startTrial } from '../production/trial.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';
import { scenarioEtcd } from '../real-etcd/binaries.ts';
import { openSmallDisk } from '../small-disk.ts';
import { clock, freePorts, runUntilStopped, until } from '../wait.ts';
import { AILMENTS, type AilingLocation, mountDirectory, serveBucket } from './ailing-locations.ts';
import { startLoneEtcd } from './lone-etcd.ts';

/* Rule H11. The judge is etcd: its own metrics, a defragmentation, and a client that never retries. */

const WAIT_MS = 180_000;
const TABLE_MS = 25 * 60_000;
/** It is larger than all buffers between etcd and a store. */
const DATABASE_MIB = 48;
/** Long enough for the archiver to begin its spool. */
const WRITES_WHILE_AILING = 60;
const WORKS = ['a full backup', 'the log', 'a copy', 'a test restore'] as const;

type Flags = Readonly<Record<string, string>>;
interface Host {
  readonly etcdUrl: string;
  readonly apiUrl: string;
  archive(): Promise<PublishedArchive | null>;
}
type StartHost = (context: TestContext, flags: Flags, environment: Flags) => Promise<Host>;

const startFollower: StartHost = async (context, flags, environment) => {
  const directory = temporaryDirectory(context);
  mkdirSync(join(directory, 'data'));
  const etcd = await startLoneEtcd(scenarioEtcd(), join(directory, 'data'));
  context.onTestFinished(() => etcd.stop());

  const [port] = await freePorts(1);
  const own = { endpoints: etcd.url, 'state-dir': join(directory, 'state'), port: String(port) };
  const follower = new FollowerProcess(context, { ...own, ...flags }, environment);
  const archive = async () => (await follower.awaitView('an answer', () => true)).archive;
  return { etcdUrl: etcd.url, apiUrl: follower.url, archive };
};

const startScheduler: StartHost = async (context, flags, environment) => {
  const trial = await startTrial('ailing', 1, { environment, isOpen: true });
  context.onTestFinished(({ task }) => trial.end(task.result?.state === 'fail'));

  const words = Object.entries(flags).flatMap(([name, value]) => [`--${name}`, value]);
  const scheduler = trial.start('--cluster-size', '1', ...words);
  const [seat] = (await trial.settled('the cluster')).record.seats;
  const archive = async () => (await scheduler.view()).archive;
  return { etcdUrl: clientUrlOf(seat ?? expect.unreachable()), apiUrl: trial.apiUrl, archive };
};

const HOSTS = { follower: startFollower, scheduler: startScheduler };
const STORES = {
  directory: (context: TestContext) => mountDirectory(context, temporaryDirectory(context)),
  bucket: serveBucket,
};

test.concurrent.for([
  ['follower', 'directory'],
  ['follower', 'bucket'],
  ['scheduler', 'directory'],
  ['scheduler', 'bucket'],
] as const)('no failure of a %s’s %s harms etcd', { timeout: TABLE_MS }, async ([host, store], context) => {
  const first = await STORES[store](context);
  const second = await STORES[store](context);
  const flags = { ...first.flags('archive'), ...second.flags('archive-copy') };
  const cluster = await load(context, await HOSTS[host](context, flags, first.environment));

  const isUnderWay: Record<(typeof WORKS)[number], () => Promise<boolean> | boolean> = {
    'a full backup': async () => first.isReceiving() && (await cluster.openSnapshots()) > 0,
    'the log': () => true,
    'a copy': () => second.isReceiving(),
    'a test restore': async () => (await cluster.archive())?.work?.what.startsWith('test restore') === true,
  };

  for (const work of WORKS) {
    for (const ailment of AILMENTS) {
      const row = `the store ${ailment} during ${work}`;
      const backup = work === 'the log' ? null : cluster.backUp();
      await until(`${work} to begin, for: ${row}`, WAIT_MS, isUnderWay[work]);

      const heal = await (work === 'a copy' ? second : first).ail(ailment);
      await cluster.expectUnharmed(row, 20_000).finally(heal);

      await backup;
      await cluster.awaitBackups(row, second);
    }
  }

  expect(await cluster.backUp()).toMatchObject({ code: 0 });
  expect((await cluster.archive())?.gaps.filter(({ reason }) => reason !== 'begin')).toEqual([]);
});

test.concurrent('without room on the local disk, a hung store loses its snapshot', async (context) => {
  const disk = await openSmallDisk(temporaryDirectory(context), { sizeBytes: 16 * 1024 * 1024 });
  skipUnless(context, disk !== null, 'the right to mount');
  context.onTestFinished(async () => await disk?.close());

  const location = await STORES.directory(context);
  const flags = { ...location.flags('archive'), 'state-dir': disk?.path ?? '' };
  const cluster = await load(context, await startFollower(context, flags, {}));

  const backup = cluster.backUp();
  await until('the backup', WAIT_MS, () => location.isReceiving());
  const heal = await location.ail('hangs');
  await cluster.expectUnharmed('the hang', 50_000).finally(heal);

  const { code, stdout, stderr } = await backup;
  expect(code).toBe(1);
  expect(stdout + stderr).toMatch(/the snapshot was given up.*the local disk.*the next one waits until/s);
  await until('the log', WAIT_MS, async () => (await cluster.archive())?.state === 'following');
  expect((await cluster.archive())?.problem).toContain('the next one waits until');
});

/** Fills etcd, and starts its client. */
async function load(context: TestContext, host: Host) {
  const client = new Etcd3({
    hosts: host.etcdUrl,
    defaultCallOptions: () => ({ deadline: Date.now() + 20_000 }),
  });
  context.onTestFinished(() => client.close());
  await until('the first backup', WAIT_MS, async () => (await host.archive())?.lastFull);
  for (let key = 0; key < DATABASE_MIB; key += 1)
    await client.put(`fill/${key}`).value(randomBytes(1024 * 1024));

  const errors: unknown[] = [];
  let revision = 0;
  const stop = runUntilStopped(async (signal) => {
    for (; !signal.aborted; await clock.sleep(100, signal)) {
      const written = await client.kv
        .put({ key: Buffer.from('client'), value: Buffer.from('x') })
        .catch((error: unknown) => void errors.push(error));
      revision = Number(written?.header.revision ?? revision);
    }
  });
  context.onTestFinished(stop);

  const metric = async (pattern: RegExp): Promise<number> => {
    const lines = (await (await fetch(`${host.etcdUrl}/metrics`)).text()).split('\n');
    return lines
      .filter((line) => pattern.test(line))
      .reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0);
  };
  const openSnapshots = async (): Promise<number> => {
    const ended = await metric(/^grpc_server_handled_total\{.*grpc_method="Snapshot"/);
    return (await metric(/^grpc_server_started_total\{.*grpc_method="Snapshot"/)) - ended;
  };

  const expectUnharmed = async (row: string, limitMs: number): Promise<void> => {
    const wanted = revision + WRITES_WHILE_AILING;
    await until(`no open snapshot: ${row}`, limitMs, async () => (await openSnapshots()) === 0);
    await client.maintenance.defragment();
    await until(`more writes: ${row}`, WAIT_MS, () => revision >= wanted);

    await until(
      `no slow watch: ${row}`,
      limitMs,
      async () => (await metric(/^etcd_debugging_mvcc_slow_watcher_total /)) === 0,
    );
    expect(errors, row).toEqual([]);
  };

  const awaitBackups = async (row: string, second?: AilingLocation): Promise<void> => {
    await until('a write', WAIT_MS, () => revision > 0);
    const wanted = revision;

    await until(`the backups to go on: ${row}`, WAIT_MS, async () => {
      const archive = (await host.archive()) ?? expect.unreachable();
      const { state, archivedRevision, fullWanted, work, copy } = archive;
      const isIdle = fullWanted === null && work === undefined && second?.isReceiving() !== true;
      const reached = Math.min(Number(archivedRevision), Number(copy?.copiedRevision ?? archivedRevision));

      if (state === 'following' && isIdle && reached >= wanted && copy?.isFed !== true) return true;
      throw new Error(JSON.stringify(archive));
    });
  };

  await awaitBackups('the start');
  const backUp = () => runCli(['backup', 'now', '--scheduler', host.apiUrl], {}, null, WAIT_MS);
  return { ...host, openSnapshots, expectUnharmed, awaitBackups, backUp };
}
