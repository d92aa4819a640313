import { spawn, spawnSync } from 'node:child_process';
import { globSync, readFileSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { dirname, join } from 'node:path';
import { expect, type TestContext, test } from 'vitest';
import { skipWithout } from '../needs.ts';
import { releaseOf } from '../operations/releases.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { startWriter } from '../production/writer.ts';
import { buildGoClients, startGoClients } from '../proxy/cluster/go-clients.ts';
import { acceptedEtcds, type EtcdBinary, scenarioEtcd } from '../real-etcd/binaries.ts';
import { etcdctlOf } from '../tls/proxy-users.ts';
import { until } from '../wait.ts';
import { awaitReadyToMove, pkiIn, startMovingProxy, startOldCluster } from './old-etcd.ts';
import { type RecoveryTrial, startRecoveryTrial } from './trial.ts';

/* Follows docs/migrate.md. The members run the newest etcd that is installed. */

const CUT_OVER = ['move-in', 'cut-over', '--yes', '--max-pause=2m'];

async function prepare(
  context: TestContext,
  from: EtcdBinary,
  { isOpen = false, hasTls = false, size = 3 } = {},
) {
  const trial = await startRecoveryTrial(context, { isOpen });
  const pki = hasTls ? pkiIn(trial.directory) : undefined;
  const old = await startOldCluster(context, from, {
    directory: join(trial.directory, 'old'),
    size,
    ...(pki && { pki }),
  });
  const start = (...flags: readonly string[]) =>
    trial.start(
      `--etcd-binary=${acceptedEtcds().at(-1)?.path}`,
      '--artifact',
      'checkout',
      ...old.flags,
      ...flags,
    );
  return { trial, old, start, pki };
}

async function awaitCodes(trial: RecoveryTrial, wanted: string): Promise<void> {
  await until(`status to say ${wanted}`, PHASE_MS_MAX, async () => {
    const { blocked, warnings } = await trial.scheduler().view();
    const codes = [...blocked, ...warnings].map(({ code }) => code);
    return codes.filter((code) => /^(move|old-cluster)-/.test(code)).join() === wanted;
  });
}

const keyOf = (json: string): unknown => (JSON.parse(json) as { kvs: unknown }).kvs;

test.for([5, 6])('a cluster moves in from etcd 3.%i, with its watches and leases', async (minor, context) => {
  const from = releaseOf(context, minor);
  const { trial, old, start } = await prepare(context, from);
  const lease = /lease (\w+)/.exec(await old.etcdctl('lease grant 600'))?.[1];
  await old.etcdctl(`put held 1 --lease=${lease}`);
  const held = keyOf(await old.etcdctl('get held -w json'));
  start();
  const proxy = await startMovingProxy(trial, old);
  const etcdctl = etcdctlOf(from, `--endpoints=${proxy.url}`);
  const watch = spawn(join(dirname(from.path), 'etcdctl'), [
    `--endpoints=${proxy.url}`,
    'watch',
    '--rev=1',
    'seen',
  ]);
  context.onTestFinished(() => void watch.kill('SIGKILL'));
  let seen = '';
  watch.stdout.on('data', (text) => {
    seen += text;
  });
  await etcdctl('put seen before');
  await etcdctl('lease grant 3');
  const writer = await startWriter(context, { endpoints: () => [proxy.url], prefix: 'moved/' });

  const printed = await trial.command(...CUT_OVER);
  await etcdctl('put seen after');
  await until('the watch to go on', PHASE_MS_MAX, () => seen.includes('after'));
  expect(seen).toBe('PUT\nseen\nbefore\nPUT\nseen\nafter\n');
  expect(printed).toMatch(
    /proxies +127\.0\.0\.1, with \d+ connections.*complete: no acknowledged write is lost/s,
  );
  const { file } = (await trial.recovered(1)).result ?? {};
  expect(file).toMatchObject({ headRevision: file?.revision, provenRevision: file?.revision });
  await writer.stop();
  await trial.expectAllWrites(await trial.settled('the new cluster'), writer.ledger);
  expect(keyOf(await etcdctl('get held -w json'))).toEqual(held);
  expect(await etcdctl(`lease timetolive ${lease}`)).toContain('TTL(600s)');
  await expect(old.etcdctl('put late 1')).rejects.toThrow('corrupt cluster');

  await awaitCodes(trial, 'old-cluster-runs');
  await old.etcdctl('alarm disarm');
  await awaitCodes(trial, 'old-cluster-writable');
  await old.kill(0, 1, 2);
  await awaitCodes(trial, '');
});

test.for([false, true])('users move too, and keep their passwords; with TLS: %s', async (hasTls, context) => {
  skipWithout(context, 'go');
  const [from, program] = [scenarioEtcd(), await buildGoClients()];
  const { trial, old, start, pki } = await prepare(context, from, { isOpen: true, hasTls, size: 1 });
  const lines = ['user add root:top', 'user grant-role root root', 'user add shop:till', 'role add shop'];
  for (const line of [
    ...lines,
    'role grant-permission shop readwrite price',
    'user grant-role shop shop',
    'auth enable',
  ])
    await old.etcdctl(line);
  const password = join(trial.directory, 'password');
  writeFileSync(password, 'top\n');
  start(`--etcd-password-file=${password}`);
  const proxy = await startMovingProxy(trial, old);
  const shop = etcdctlOf(from, `--endpoints=${proxy.url}`, '--user=shop:till');
  await shop('put price 1');
  const connected = startGoClients(program, 2, [
    `-endpoints=${proxy.url}`,
    '-user=root:top',
    '-swap',
    '-watch',
    '-rest=50ms',
    // The client gives its lease up in a pause of two thirds of this.
    '-ttl=45',
  ]);
  context.onTestFinished(connected.close);
  await connected.awaitWrites();

  await trial.command(...CUT_OVER, '--accept=unchecked-rights');
  await connected.awaitWrites();
  await connected.awaitRenewal();
  await connected.stopWriters();
  expect(connected.writes.filter(({ error }) => error !== undefined)).toEqual([]);
  await until('the watch to show every write', PHASE_MS_MAX, () =>
    connected.writes.every((write) => connected.events.some(({ id }) => id === write.id)),
  );
  expect(await shop('put price 2 --prev-kv')).toBe('OK\nprice\n1\n');
  await expect(shop('get other')).rejects.toThrow('permission denied');
  await trial.members();
  if (pki === undefined) return;
  // The directory has the members' sandboxes and volumes, the record, and every log (rule M7).
  const key = `${pki.client}.key`;
  const line = readFileSync(key, 'utf8').split('\n').at(-4) ?? '';
  expect(spawnSync('grep', ['-rlF', line, trial.directory], { encoding: 'utf8' }).stdout).toBe(`${key}\n`);
});

/** Begins a cut-over that fences the old cluster, and is kept from its commit until the returned function is called. */
async function stallCutOver(
  trial: RecoveryTrial,
  proxyPort: number,
  ...flags: readonly string[]
): Promise<() => void> {
  // The hold waits for this unfinished request, which leaves time to freeze a supervisor.
  const request = connect(proxyPort, '127.0.0.1').on('error', () => undefined);
  request.write('POST /v3/kv/put HTTP/1.1\r\nhost: etcd\r\ncontent-length: 9\r\n\r\n');
  const last = trial.record().seats.find(({ slot }) => slot === 'etcd-2') ?? expect.unreachable('no seat');
  const begun = trial.command(...CUT_OVER, '--no-wait', ...flags);
  await trial.awaitStep('hold');
  trial.hosts.signalSupervisor('SIGSTOP', last);
  request.destroy();
  await begun;
  await trial.awaitStep('fetch');
  return () => trial.hosts.signalSupervisor('SIGCONT', last);
}

test('a cut-over that fails leaves the clients with the old cluster, and can be repeated', async (context) => {
  const from = scenarioEtcd();
  const { trial, old, start } = await prepare(context, from, { isOpen: true });
  await old.etcdctl('put first 1');
  start();
  const proxy = await startMovingProxy(trial, old);
  const etcdctl = etcdctlOf(from, `--endpoints=${proxy.url}`);
  const expectOldServes = async (value: string): Promise<void> => {
    await etcdctl(`put where ${value}`);
    expect(await old.etcdctl('get where --print-value-only')).toBe(`${value}\n`);
    await awaitReadyToMove(trial);
    expect(await old.etcdctl('alarm list')).toBe('');
  };

  const revision = async (): Promise<unknown> =>
    JSON.parse(await old.etcdctl('get first -w json')).header.revision;
  const before = await revision();
  expect(await trial.command('move-in', 'rehearse')).toMatch(/pause +about [\d.]+s/);
  expect(await revision()).toBe(before);
  await until('the rehearsal’s data to be deleted', PHASE_MS_MAX, () =>
    trial.record().seats.every((seat) => globSync(`${trial.volumeOf(seat)}/**/db`).length === 0),
  );
  expect(await trial.cli('move-in', 'cut-over')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('Nothing was changed'),
  });

  const direct = await startWriter(context, { endpoints: () => old.urls, prefix: 'direct/' });
  expect(await trial.cli(...CUT_OVER)).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('bypasses the proxies'),
  });
  await direct.stop();
  await expectOldServes('bypassed');

  let thaw = await stallCutOver(trial, proxy.port);
  expect(await trial.command('move-in', 'abort')).toContain('the old cluster takes writes');
  await old.etcdctl('put unfenced 1');
  thaw();
  await expectOldServes('aborted');

  thaw = await stallCutOver(trial, proxy.port, '--max-pause=30s');
  await trial.scheduler().kill();
  thaw();
  await old.etcdctl('alarm disarm');
  await etcdctl('put where alone');
  start();
  await expectOldServes('disarmed');

  thaw = await stallCutOver(trial, proxy.port);
  await trial.scheduler().kill();
  await expect(old.etcdctl('put fenced 1')).rejects.toThrow('corrupt cluster');
  thaw();
  start();
  await expectOldServes('killed');
  expect(trial.record().recoveries.at(-1)).toMatchObject({
    state: 'cancelled',
    reason: 'a new scheduler has taken over',
  });

  await old.kill(0);
  await until('the old cluster’s leader', PHASE_MS_MAX, () => old.etcdctl('put elected 1'));
  await trial.command(...CUT_OVER);
  expect(await etcdctl('get where --print-value-only')).toBe('killed\n');
});
