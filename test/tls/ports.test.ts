import { X509Certificate } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, type TestContext, test } from 'vitest';
import { readProcessTable } from '../../src/local/containers/process-table.ts';
import { createKeyPair } from '../../src/protocol/api/tls.ts';
import { listeningUrls } from '../../src/runtime/machine/listening-urls.ts';
import { etcdProcesses, taskProcesses } from '../e2e/etcd-on-mesos.ts';
import { stateOf } from '../e2e/scheduler-process.ts';
import { PHASE_MS_MAX } from '../production/trial.ts';
import { startProxy } from '../proxy/proxy-process.ts';
import { type RecoveryTrial, startRecoveryTrial } from '../recovery/trial.ts';
import { until } from '../wait.ts';
import { ask, type Caller, call, canWrite } from './requests.ts';
import { createTestAuthority } from './test-authority.ts';

const SECRET = { key: 'secret', value: 'only-for-valid-certificates' };
const base64 = (text: string): string => Buffer.from(text).toString('base64');

/** The routes of etcd, supervisors and the API that read data, write data or sign a certificate. */
const REQUESTS: readonly (readonly [path: string, body?: unknown])[] = [
  ['/v3/kv/range', { key: base64(SECRET.key) }],
  ['/v3/kv/put', { key: base64('written/by-gateway'), value: '' }],
  ['/v3/maintenance/snapshot', {}],
  ['/members'],
  [`/v1/data-file?sha256=${'0'.repeat(64)}`],
  [`/v1/recovery-source?file=archive&call=${encodeURIComponent('{"kind":"describe"}')}`],
  ['/v1/restore', {}],
  ['/v1/tls/issue', { name: 'stranger', publicKey: createKeyPair().publicKey }],
  ['/v1/tls/proxy', { publicKey: createKeyPair().publicKey }],
];

test('no port of a closed deployment gives keys or certificates to a caller without a valid certificate', async (context) => {
  const ofOtherCluster = await certificateOfAnotherCluster(context);
  const trial = await startRecoveryTrial(context);
  trial.start('--archive', trial.archive);
  const { seats } = (await trial.inStage('closed')).record;
  const { apiUrl } = trial;
  const socket = join(trial.directory, 'etcd.sock');
  const proxy = await startProxy(context, [
    ...['--scheduler', apiUrl, '--proxy-token-file', trial.proxyTokenFile],
    ...['--listen-client-urls', `unix://${socket}`, '--listen-metrics-urls', '127.0.0.1:0'],
  ]);
  await until('the proxy to serve', PHASE_MS_MAX, async () => (await fetch(`${proxy.statusUrl}/readyz`)).ok);
  expect(statSync(socket).mode & 0o077).toBe(0);

  const valid = (await trial.issue('valid')).identity;
  const expired = (await trial.issue('expired', '--lifetime', '1s')).identity;
  const revoked = (await trial.issue('revoked')).identity;
  const clientPorts = seats.map(({ ports }) => ports.client);
  const [first = 0] = clientPorts;
  expect(await call(first, revoked, (kv, signal) => kv.put(SECRET.key, SECRET.value, signal))).not.toBeNull();
  await trial.command('tls', 'revoke', 'revoked');
  const endMs = new X509Certificate(expired.cert).validToDate.getTime();
  await until('the certificate to expire', PHASE_MS_MAX, () => Date.now() > endMs + 1000);
  await trial.awaitArchived(2n);

  const ports = await listeningPorts(trial, proxy.pid);
  const memberPorts = seats.flatMap((seat) => Object.values(seat.ports));
  expect(ports).toEqual(new Set([...memberPorts, portOf(apiUrl), portOf(proxy.statusUrl)]));

  const issued = trial.record().tls?.issued;
  const { ca } = valid;
  const foreign = await (await createTestAuthority()).client('root');
  const callers: Record<string, Caller> = {
    'plain HTTP': {},
    'no certificate': { ca },
    foreign: { ...foreign, ca },
    'another cluster': { ...ofOtherCluster, ca },
    expired,
    revoked,
  };
  for (const [name, caller] of Object.entries(callers)) {
    for (const port of ports) expect(await successesAt(port, caller), `${name} at ${port}`).toEqual([]);
    for (const port of memberPorts) expect((await ask(port, caller, '/v1/status')).status).not.toBe(200);
  }
  expect(trial.record().tls?.issued).toEqual(issued);
  expect(await call(first, valid, (kv, signal) => kv.range('written/', 'written0', 10, signal))).toEqual([]);

  // The same attempts succeed with a valid certificate, but only at the client ports.
  for (const port of ports) {
    const expected = clientPorts.includes(port) ? ['read', 'write'] : [];
    expect((await successesAt(port, valid)).filter((one) => !one.startsWith('/v3/'))).toEqual(expected);
  }
});

async function successesAt(port: number, caller: Caller): Promise<readonly string[]> {
  const read = await call(port, caller, (kv, signal) => kv.range(SECRET.key, `${SECRET.key}0`, 1, signal));
  const successes = [
    ...(read === null ? [] : ['read']),
    ...((await canWrite(port, caller, 'written/by-grpc')) ? ['write'] : []),
  ];
  for (const [path, body] of REQUESTS) {
    const { status, text } = await ask(port, caller, path, body);
    const tells = [SECRET.value, base64(SECRET.value), 'BEGIN CERTIFICATE'].some((part) =>
      text.includes(part),
    );
    // The scheduler has a public `/members` too, which lists only addresses.
    const isPublic = path === '/members' && !text.includes('peerURLs');
    if (tells || (status >= 200 && status < 300 && !isPublic)) successes.push(path);
  }
  return successes;
}

async function certificateOfAnotherCluster(context: TestContext): Promise<Caller> {
  const other = await startRecoveryTrial(context, { agents: 1 });
  other.start('--cluster-size', '1');
  const [seat] = (await other.inStage('closed')).record.seats;
  const { identity } = await other.issue('root', '--allow-root');
  expect(await canWrite(seat?.ports.client ?? 0, identity)).toBe(true);
  await other.scheduler().stop();
  return identity;
}

/** Lists the TCP ports of the scheduler, the tasks, the etcd processes and the proxy. */
async function listeningPorts(trial: RecoveryTrial, proxyPid: number): Promise<ReadonlySet<number>> {
  const { cluster } = trial.record();
  const schedulers = [...readProcessTable().values()].filter(
    ({ pid, parentPid }) =>
      parentPid === process.pid &&
      readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes(stateOf(trial.directory)),
  );
  const pids = [proxyPid, ...[...schedulers, ...etcdProcesses(cluster)].map(({ pid }) => pid)];
  const urls = await Promise.all(
    [...pids, ...[...taskProcesses(cluster).values()].flat()].map(listeningUrls),
  );
  return new Set(urls.flat().map(portOf));
}

const portOf = (url: string): number => Number(new URL(url).port);
