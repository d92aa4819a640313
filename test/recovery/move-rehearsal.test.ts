import { spawn } from 'node:child_process';
import { globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, type TestContext, test } from 'vitest';
import { runCli } from '../cli/run-cli.ts';
import { skipUnless, skipWithout } from '../needs.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { acceptedEtcds, type EtcdBinary, installedEtcds, scenarioEtcd } from '../real-etcd/binaries.ts';
import { enableAuthentication, etcdctlOf } from '../tls/proxy-users.ts';
import { freePorts, until } from '../wait.ts';
import {
  awaitReadyToMove,
  type OldClusterOptions,
  pkiIn,
  startMovingProxy,
  startOldCluster,
} from './old-etcd.ts';
import { startRecoveryTrial } from './trial.ts';

/* What a rehearsal finds with real processes. Whatever it refuses is refused before the fence (rules M3 and M8). */

const REHEARSE = ['move-in', 'rehearse'];
const CUT_OVER = ['move-in', 'cut-over', '--yes', '--max-pause=3m'];
const MIB = 1024 ** 2;

interface Scene extends Pick<OldClusterOptions, 'size' | 'flags'> {
  readonly from?: EtcdBinary;
  readonly members?: number;
  readonly hasTls?: boolean;
}

async function prepare(
  context: TestContext,
  { members = 1, hasTls = false, size = 1, ...scene }: Scene = {},
) {
  const trial = await startRecoveryTrial(context, { isOpen: !hasTls, agents: members });
  const from = scene.from ?? scenarioEtcd();
  const directory = join(trial.directory, 'old');
  const old = await startOldCluster(context, from, {
    ...scene,
    directory,
    size,
    ...(hasTls && { pki: pkiIn(trial.directory) }),
  });
  const start = (...flags: readonly string[]) =>
    trial.start(`--cluster-size=${members}`, ...old.flags, ...flags);
  /** The seats are replaced, because they were made for the earlier options. */
  const change = async (...flags: readonly string[]): Promise<void> => {
    const before = trial.record().seats.map(({ id }) => id);
    await trial.scheduler().stop();
    start(...flags);
    await until(
      'new seats',
      PHASE_MS_MAX,
      () => trial.record().seats.filter(({ id }) => !before.includes(id)).length === members,
    );
    await awaitReadyToMove(trial);
  };
  /** Returns what the command has printed, on one line. */
  const refusalOf = async (...words: readonly string[]): Promise<string> => {
    const { code, stdout, stderr } = await trial.cli(...words);
    expect(code, stdout).not.toBe(0);
    expect(trial.record().move?.alarms).toEqual([]);
    return oneLine(stdout + stderr);
  };
  const check = async (...flags: readonly string[]): Promise<string> => {
    const place = [`--master=${trial.mesos.masterAddress}`, `--state-dir=${join(trial.directory, 'unused')}`];
    const { stdout, stderr } = await runCli(['check', ...place, ...old.flags, ...flags]);
    return oneLine(stdout + stderr);
  };
  const post = async (path: string, body: object): Promise<void> => {
    const response = await fetch(`${old.urls[0]}${path}`, { method: 'POST', body: JSON.stringify(body) });
    expect(response.status, await response.text()).toBe(200);
  };
  const put = (key: string, bytes: number) =>
    post('/v3/kv/put', { key: btoa(key), value: btoa('x'.repeat(bytes)) });
  return { trial, from, old, directory, start, change, refusalOf, check, post, put };
}

const oneLine = (text: string): string => text.replace(/\s+/g, ' ');

/** Returns the option for an etcd that runs this shell code first. */
function wrapped(directory: string, code: string): string {
  const file = join(directory, 'wrapped/etcd');
  mkdirSync(dirname(file), { recursive: true });
  const script = `#!/bin/bash\nif [ "$1" != --version ]; then ${code}; fi\nexec '${scenarioEtcd().path}' "$@"\n`;
  writeFileSync(file, script, { mode: 0o755 });
  return `--etcd-binary=${file}`;
}

function background(context: TestContext, program: string, ...args: readonly string[]): void {
  const child = spawn(program, args, { stdio: 'ignore' });
  context.onTestFinished(() => void child.kill('SIGKILL'));
}

test('members that cannot reach each other fail the rehearsal, and a trial takes no write', async (context) => {
  const { trial, from, old, start, refusalOf } = await prepare(context, { members: 3 });
  await old.etcdctl('put kept 1');
  start(wrapped(trial.directory, 'set -- "$@" --listen-peer-urls=http://127.0.0.1:0'));
  await startMovingProxy(trial, old);
  expect(await refusalOf(...CUT_OVER)).toMatch(/no quorum within .* firewall may close the peer ports/);

  wrapped(trial.directory, ':');
  await awaitReadyToMove(trial);
  // A proxy that never reads keeps the trial running.
  const headers = {
    'x-etcd-mesos-proxy': 'deaf',
    'x-etcd-mesos-proxy-move': '0;;',
    'x-etcd-mesos-proxy-rehearsal': '0;0',
  };
  const reports = setInterval(
    () => void fetch(`${trial.apiUrl}/v1/endpoints/client`, { headers }).then((one) => one.text(), String),
    300,
  );
  context.onTestFinished(() => clearInterval(reports));
  const refusal = refusalOf(...REHEARSE);
  await trial.awaitStep('start');
  const { host, ports } = trial.record().seats[0] ?? expect.unreachable();
  const direct = etcdctlOf(from, `--endpoints=http://${host}:${ports.client}`);
  expect(await direct('get kept --print-value-only')).toBe('1\n');
  await expect(direct('put stray 1')).rejects.toThrow('corrupt cluster');
  const status = await (await fetch(`http://${host}:${ports.supervisor}/v1/status`)).json();
  expect(status).toMatchObject({ phase: 'idle', identity: null, probe: null, recovery: { draft: null } });
  expect(await refusal).toMatch(/cannot read from all new members.*client ports/);
  await until('the trial’s data to be deleted', PHASE_MS_MAX, () =>
    trial.record().seats.every((seat) => globSync(`${trial.volumeOf(seat)}/**/db`).length === 0),
  );
});

test('too little memory and a flag that crashes etcd are refused, until the options are corrected', async (context) => {
  const { trial, old, start, change, refusalOf } = await prepare(context);
  // The local Mesos enforces no limit, so this kills an etcd that outgrows an eighth of its own, as the kernel would.
  const limit = '$(($(tr -dc 0-9 <<< "$GOMEMLIMIT") * 1024 / 8))';
  const etcd = wrapped(
    trial.directory,
    `(while used=$(awk '/VmRSS/ {print $2}' /proc/$$/status) && [ "$used" -lt ${limit} ]; do sleep 0.02; done; kill -9 $$) >/dev/null 2>&1 & :`,
  );
  start(etcd);
  await startMovingProxy(trial, old);
  expect(await refusalOf(...CUT_OVER)).toMatch(/etcd was killed.*more memory/);
  await change(etcd, '--mem', '896');
  await trial.command(...REHEARSE);
  await change(etcd, '--mem', '896', '--etcd-flags=--auth-token=neither');
  expect((await trial.scheduler().view()).move?.rehearsal?.outdated).toContain('have changed');
  expect(await refusalOf(...CUT_OVER)).toMatch(/etcd exited .* invalid auth options/);
});

test('an alarm, data above the quota, and large values are refused', async (context) => {
  const flags = [`--max-request-bytes=${10 * MIB}`];
  const { trial, from, old, start, change, refusalOf, check, post, put } = await prepare(context, { flags });
  for (const key of 'abcdefghij') await put(key, 1.75 * MIB);
  start('--quota-backend-bytes=16MiB');
  const proxy = await startMovingProxy(trial, old);
  expect(await check('--quota-backend-bytes=16MiB')).toContain('exceeds the quota');
  expect(await refusalOf(...CUT_OVER)).toContain('quota');

  await change();
  await post('/v3/maintenance/alarm', { action: 'ACTIVATE', memberID: '7', alarm: 'NOSPACE' });
  expect(await refusalOf(...CUT_OVER)).toContain('has an alarm for its member 7');
  await old.etcdctl('alarm disarm');
  await awaitReadyToMove(trial);
  expect(await refusalOf(...CUT_OVER)).toMatch(
    /large-values: the largest value has 1\.\d+ ?MiB.* key: a .*--accept large-values/,
  );
  expect((await trial.cli('status', '--json')).stdout).not.toContain('largestKey');

  await change(`--etcd-flags=--max-request-bytes=${2 * MIB}`);
  await trial.command(...REHEARSE);
  expect(await refusalOf('move-in', 'cut-over', '--yes', '--max-pause=1s')).toContain(
    'longer than --max-pause',
  );
  await put('later', 3 * MIB);
  expect(oneLine((await trial.cli(...CUT_OVER)).stdout)).toMatch(/cancelled: .*--accept large-values/);
  await awaitReadyToMove(trial);
  expect(trial.record().move?.rehearsal).toBeNull();
  await trial.command(...CUT_OVER, '--accept=large-values');
  await etcdctlOf(from, `--endpoints=${proxy.url}`)('put after 1');
  expect(trial.record().recoveries.at(-1)?.result?.file.origin).not.toHaveProperty('largestKey');
});

test('a cluster with a learner and a damaged member moves with the data of its majority', async (context) => {
  const { trial, from, old, directory, refusalOf } = await prepare(context, { size: 3 });
  await old.etcdctl('put account right-right-right');
  const [client, peer] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  const added = await until('a learner', PHASE_MS_MAX, () =>
    old.etcdctl(`member add learner --learner --peer-urls=${peer}`),
  );
  background(
    context,
    from.path,
    ...['--name=learner', `--data-dir=${join(directory, 'learner')}`, '--initial-cluster-state=existing'],
    `--initial-cluster=${/ETCD_INITIAL_CLUSTER="(.*)"/.exec(added)?.[1]}`,
    ...['listen', 'advertise'].map((verb) => `--${verb}-client-urls=${client}`),
    ...['listen', 'initial-advertise'].map((verb) => `--${verb}-peer-urls=${peer}`),
  );
  // The intact members are found by the addresses that they advertise.
  const named = { ...old, urls: old.urls.slice(0, 1), flags: [`--move-from=${old.urls[0]},${client}`] };
  trial.start('--cluster-size=1', ...named.flags);
  const proxy = await startMovingProxy(trial, named);
  const file = join(directory, 'old-0/member/snap/db');
  await old.kill(0);
  writeFileSync(
    file,
    readFileSync(file, 'latin1').replaceAll('right-right-right', 'wrong-wrong-wrong'),
    'latin1',
  );
  await old.start(0);
  const damaged = etcdctlOf(from, `--endpoints=${old.urls[0]}`);
  await old.kill(2);
  expect(await until('a read', PHASE_MS_MAX, () => damaged('get account --print-value-only'))).toBe(
    'wrong-wrong-wrong\n',
  );
  await awaitReadyToMove(trial);
  expect(await refusalOf(...CUT_OVER)).toContain('no majority of the 3 voters agrees');

  await old.start(2);
  await etcdctlOf(from, `--endpoints=${old.urls[2]}`)('get account');
  expect(oneLine(await trial.command(...REHEARSE))).toMatch(/old member old-0 \(\w+\) differs/);
  expect(oneLine(await trial.command(...CUT_OVER))).toContain('hash matches');
  expect(await etcdctlOf(from, `--endpoints=${proxy.url}`)('get account --print-value-only')).toBe(
    'right-right-right\n',
  );
});

test('a cluster whose advertised names cannot be reached moves once that is accepted, and is not compared', async (context) => {
  const [closed] = await freePorts(1);
  const flags = [`--advertise-client-urls=http://localhost:${closed}`];
  const { trial, old, refusalOf } = await prepare(context, { size: 3, flags });
  const named = { ...old, urls: old.urls.slice(0, 1), flags: [`--move-from=${old.urls[0]}`] };
  trial.start('--cluster-size=1', ...named.flags);
  // The proxy serves, although it shares no address with the scheduler.
  await startMovingProxy(trial, {
    ...old,
    urls: old.urls.slice(1, 2),
    flags: [`--move-from=${old.urls[1]}`],
  });
  expect(await refusalOf(...REHEARSE)).toMatch(/only 1 of 3 old voters.*indirect-addresses: .*load balancer/);
  await trial.command(...CUT_OVER, '--accept=indirect-addresses');
  const { reason, result } = await trial.recovered(1);
  expect(reason).toContain('not compared');
  expect(result?.file.provenRevision).toBeNull();
});

test('keys of the v2 API are refused until their loss is accepted, and waiting calls are predicted', async (context) => {
  const from = installedEtcds().find(({ version }) => version.minor < 6);
  skipUnless(context, from !== undefined, 'etcd 3.4 or 3.5');
  const { trial, old, start, refusalOf, check, ...scene } = await prepare(context, {
    ...(from && { from }),
    flags: ['--enable-v2'],
  });
  await fetch(`${old.urls[0]}/v2/keys/network`, { method: 'PUT', body: new URLSearchParams({ value: '1' }) });
  await old.etcdctl('put first 1');
  await old.etcdctl('compact 2');
  expect(await check()).toContain('has keys of the v2 API');
  start();
  const proxy = await startMovingProxy(trial, old);
  expect(await refusalOf(...REHEARSE)).toContain('--accept v2-keys');

  const pauseMs = async (): Promise<number> => (await trial.scheduler().view()).move?.rehearsal?.pauseMs ?? 0;
  const before = await pauseMs();
  background(
    context,
    join(dirname(scene.from.path), 'etcdctl'),
    `--endpoints=${proxy.url}`,
    'watch',
    'quiet',
  );
  const lock = () =>
    fetch(`${proxy.url}/v3/lock/lock`, {
      method: 'POST',
      body: JSON.stringify({ name: btoa('lock'), lease: 1 }),
    });
  await scene.post('/v3/lease/grant', { TTL: 900, ID: 1 });
  await old.etcdctl('put lock/holder 1');
  const waiting = lock().catch(String);
  await until('the waiting call to count', PHASE_MS_MAX, async () => (await pauseMs()) === before + 7_000);
  // The lock's key is deleted when its call ends.
  const printed = oneLine(await trial.command(...CUT_OVER, '--accept=v2-keys', '--allow-direct-writes'));
  expect(printed).toMatch(
    /1 waiting call on 127\.0\.0\.1.*quiet watches \(among 1 stream.*v2 API were left behind/,
  );
  await waiting;
});

test('a proxy whose user would have fewer rights is refused', async (context) => {
  const { trial, from, old, start, refusalOf, check } = await prepare(context, { hasTls: true });
  await enableAuthentication(old.etcdctl, 'nobody');
  start();
  const proxy = await startMovingProxy(trial, old);
  const user = /proxy-users: .* the user (\S+), who is missing/.exec(await refusalOf(...CUT_OVER))?.[1];
  expect(await check('--tls=required', `--api-roles-file=${trial.rolesFile}`)).toContain(
    `the user ${user}, who`,
  );
  for (const line of [
    `user add ${user} --no-password`,
    'role add reader',
    'role grant-permission reader --from-key read a',
    `user grant-role ${user} reader`,
  ])
    await old.etcdctl(line);
  expect(await refusalOf(...CUT_OVER)).toContain('--accept proxy-users');
  await old.etcdctl(`user grant-role ${user} root`);
  const olderEtcd = '--accept=unchecked-rights';
  await trial.command(...REHEARSE, olderEtcd);
  await old.etcdctl(`user revoke-role ${user} root`);
  expect(oneLine((await trial.cli(...CUT_OVER, olderEtcd)).stdout)).toContain(
    'have changed since the rehearsal',
  );
  expect(
    trial
      .record()
      .recoveries.at(-1)
      ?.times.map(({ step }) => step),
  ).toEqual(['hold']);
  await old.etcdctl(`user grant-role ${user} root`);
  expect(await trial.command(...CUT_OVER, olderEtcd)).toContain('--cacert=');
  await etcdctlOf(from, `--endpoints=${proxy.url}`)('put after 1');
});

test('an old cluster that is newer than ours is refused', async (context) => {
  skipWithout(context, 'etcd');
  const [ours] = acceptedEtcds();
  const from = installedEtcds().find(({ version }) => version.minor > (ours?.version.minor ?? 9));
  skipUnless(context, from !== undefined, 'two minor versions of etcd');
  const { trial, old, start, refusalOf, check } = await prepare(context, { ...(from && { from }) });
  expect(await check(`--etcd-binary=${ours?.path}`)).toContain('but the members would run etcd');
  start(`--etcd-binary=${ours?.path}`);
  await startMovingProxy(trial, old);
  expect(await refusalOf(...CUT_OVER)).toContain('but the members run etcd');
});
