import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { chmodSync, cpSync, existsSync, mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, afterEach, beforeEach, expect, type TestContext, test } from 'vitest';
import { createCleanups } from '../cleanups.ts';
import { skipUnless, skipWithout } from '../needs.ts';
import { temporaryDirectory } from '../proxy/proxy-process.ts';
import { type Cluster, type Member, STEP_MS_MAX, startInitCluster } from './init-cluster.ts';
import { INSTALLED, LIBRARIES, type Library } from './libraries.ts';
import { afterRecovery, exampleIn } from './page.ts';
import { POSTGRES, startPatroni } from './patroni.ts';
import { startProgram } from './program.ts';
import {
  connectPairs,
  describeOutcome,
  type Outcome,
  type Pair,
  takeHoldings,
  tryHoldings,
} from './twins.ts';

/* The tests share one cluster. Each starts its own clients, so `-t` can choose any of them. */

const LEASE_SECONDS = 45;

const cleanups = createCleanups();
const commands = new Map<Library, readonly string[]>();
let starting: Promise<Cluster> | undefined;
let cluster: Cluster;
let hasFailed = false;

async function start(): Promise<Cluster> {
  // Patroni's user may be unable to read the checkout.
  const home = temporaryDirectory(cleanups);
  chmodSync(home, 0o755);
  cpSync(join(INSTALLED, 'python'), join(home, 'python'), { recursive: true, preserveTimestamps: true });
  for (const library of LIBRARIES)
    commands.set(library, await library.build(library.client, mkdtempSync(join(home, 'client-'))));
  return await startInitCluster(cleanups, home);
}

beforeEach(async (context) => {
  skipWithout(context, 'etcd', 'etcdctl', 'curl', 'go', 'javac', 'setpriv', 'unshare');
  skipUnless(context, process.getuid?.() === 0, 'root');
  skipUnless(context, POSTGRES !== undefined, 'PostgreSQL');
  skipUnless(context, existsSync(join(INSTALLED, 'stamp')), 'the libraries of ./scripts/check clients');
  starting ??= start();
  cluster = await starting;
});
afterEach(({ task }) => {
  hasFailed ||= task.result?.state === 'fail';
});
afterAll(() => cleanups.run(hasFailed));

/** Starts every kind of client, each with its twin. */
async function startClients(context: TestContext, leaseSeconds = LEASE_SECONDS) {
  const members = await cluster.members();
  const pairs: Pair[] = [];
  for (const [library, command] of commands)
    pairs.push(
      ...(await connectPairs(cluster, members, library, startProgram(context, command, cluster.home))),
    );
  await takeHoldings(cluster.keys, pairs, leaseSeconds);
  const [patroni, directPatroni] = await Promise.all([
    startPatroni(context, cluster),
    startPatroni(context, cluster, members),
  ]);

  /** Returns what has become of every holding. */
  const expectNoneWorseOff = async (): Promise<readonly Outcome[]> => {
    const [outcomes] = await Promise.all([
      tryHoldings(cluster.keys, pairs, leaseSeconds),
      patroni.awaitWork(),
    ]);
    const worse = outcomes.filter(isLost).filter(({ direct }) => direct === 'kept');
    expect.soft(worse.map(describeOutcome), 'lost only behind the proxy').toEqual([]);
    expect
      .soft(patroni.roleChanges(), `Patroni (its twin: [${directPatroni.roleChanges().join()}])`)
      .toEqual([]);
    return outcomes;
  };
  /** A twin loses everything with its member, so the comparison alone would ask too little there. */
  const expectLossesOnlyOn = async (stopped: readonly Member[]): Promise<void> => {
    const isExcused = ({ pair: { member, library }, holding }: Outcome): boolean =>
      stopped.some(({ id }) => id === member.id) && library.boundToMember.includes(holding);
    const lost = (await expectNoneWorseOff()).filter(isLost);
    expect(lost.filter((outcome) => !isExcused(outcome)).map(describeOutcome)).toEqual([]);
  };
  return { members, patroni, directPatroni, expectNoneWorseOff, expectLossesOnlyOn };
}

const isLost = ({ proxied }: Outcome): boolean => proxied !== 'kept';

const currentLeader = async (): Promise<Member> =>
  (await cluster.members()).find(({ isLeader }) => isLeader) ?? expect.unreachable();

async function printedBy(command: readonly string[]): Promise<string> {
  await cluster.keys.remove('greeting');
  const env = { PATH: process.env['PATH'] };
  return (await promisify(execFile)('env', command, { env, timeout: STEP_MS_MAX })).stdout;
}

test.for(LIBRARIES)('the example for $name', async (library, context) => {
  const command = await library.build(exampleIn(library.language, cluster), temporaryDirectory(context));
  expect(await printedBy(command)).toBe('hello\n');
});

test('the example for etcdctl and curl', async () => {
  expect(await printedBy(['sh', '-ec', exampleIn('shell', cluster)])).toContain(`"value":"${btoa('hello')}"`);
});

test('a killed leader', async (context) => {
  const clients = await startClients(context);
  await clients.patroni.beforeRenewal();
  const leader = await currentLeader();
  expect(cluster.hosts.etcdPids(leader.seat)).toHaveLength(1);
  cluster.hosts.signalEtcd('SIGKILL', leader.seat);
  await clients.expectLossesOnlyOn([leader]);
});

test('a frozen leader', async (context) => {
  const clients = await startClients(context);
  await clients.patroni.beforeRenewal();
  const leader = await currentLeader();
  cluster.hosts.freeze(leader.seat);
  context.onTestFinished(() => cluster.hosts.thaw(leader.seat));
  await cluster.awaitView(
    'another leader',
    ({ health }) => ![null, leader.seat.slot].includes(health.leader),
  );
  await clients.expectLossesOnlyOn([leader]);
});

test('a rolling update', async (context) => {
  const clients = await startClients(context);
  const tasks: readonly (string | null)[] = clients.members.map(({ seat }) => seat.task);
  await cluster.changeOptions({ mem: '3500MiB' });
  await cluster.awaitView('new tasks', ({ members }) =>
    members.every(({ task, healthy }) => healthy && !tasks.includes(task)),
  );
  await cluster.members();
  await clients.expectLossesOnlyOn(clients.members);
});

test('all members replaced', async (context) => {
  const clients = await startClients(context);
  for (const { seat, id } of clients.members) {
    await cluster.command('pod', 'replace', seat.slot);
    expect((await cluster.members()).map((member) => member.id)).not.toContain(id);
  }
  await clients.expectLossesOnlyOn(clients.members);
});

test('a CA rotation', async (context) => {
  const clients = await startClients(context);
  await cluster.command('tls', 'rotate-ca');
  await cluster.awaitView('the new CA to sign', ({ tls }) => tls?.authorities[1]?.signs === true);
  await cluster.issueCertificate();
  await clients.directPatroni.installCertificate();
  await cluster.awaitView(
    'the end of the old CA',
    ({ tls }) => tls?.authorities.length === 1 && !tls.isChanging,
  );
  await cluster.members();
  await clients.expectLossesOnlyOn(clients.members);
});

test('a quorum recovery does what the page’s table says', async (context) => {
  // A library gives up a lease that it could not renew in time, so these outlast the outage.
  const clients = await startClients(context, 3 * LEASE_SECONDS);
  const lost = clients.members
    .toSorted((one, other) => Number(one.isLeader) - Number(other.isLeader))
    .slice(1)
    .map(({ seat }) => seat);
  await clients.patroni.beforeRenewal();
  await cluster.hosts.powerOff(...lost);
  await cluster.hosts.replace(...lost);
  const { recovery } = await cluster.awaitView(
    'a decision',
    (view) => view.recovery.outlook?.state === 'asking' || view.epoch?.number === 2,
  );
  if (recovery.outlook?.state === 'asking') await cluster.command('recover', '--yes');
  await cluster.awaitView('a new epoch', ({ epoch }) => epoch?.number === 2 && epoch.phase === 'formed');
  await cluster.members();
  expect(await cluster.command('recovery', 'show')).toContain('loss possible');

  for (const outcome of await clients.expectNoneWorseOff()) {
    const cell = afterRecovery(outcome.pair.library.name)[outcome.holding];
    const error = /`(.*)`/.exec(cell)?.[1];
    expect.soft(cell, describeOutcome(outcome)).toMatch(isLost(outcome) ? /^end/ : /^go on/);
    if (error !== undefined) expect.soft(outcome.proxied).toContain(error);
  }
  expect(afterRecovery('Patroni')).toMatchObject({ lock: 'go on', watch: 'go on' });
});

// It comes last, because its data would slow down the others. It needs a host that defragments this much within the
// time for which the proxy leaves streams on a paused member.
test('the routine jobs at 256 MiB cost nothing', async (context) => {
  const mebibyte = randomBytes(1024 ** 2);
  for (let count = 0; count < 256; count += 1) await cluster.keys.put(`filler/${count}`, mebibyte);
  const clients = await startClients(context);
  const revision = BigInt(await cluster.keys.put('before-the-jobs'));
  await cluster.command('backup', 'now');
  await cluster.awaitView('a hash', ({ archive }) => BigInt(archive?.lastProof?.revision ?? 0) >= revision);
  await cluster.keys.compact();
  // A new scheduler compares the members after a minute, and not after an hour.
  await cluster.changeOptions({});
  await cluster.members();
  await cluster.command('defragment');
  await cluster.awaitView('a comparison', ({ comparison }) => BigInt(comparison?.revision ?? 0) >= revision);
  await clients.expectLossesOnlyOn([]);
});
