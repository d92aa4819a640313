import { expect, onTestFinished, test, vi } from 'vitest';
import { resolveOptions } from '../../../src/protocol/options/option-sources.ts';
import { archiveAccessOf } from '../../../src/runtime/archive/scheduler-archive.ts';
import { probePort } from '../../../src/runtime/scheduler/port-probe.ts';
import { never } from '../../backup/sample-log.ts';
import { clock } from '../../wait.ts';
import { listening } from '../surroundings.ts';

test('a probe tells the states of a port apart', async () => {
  const { host, close } = await listening(({ url, socket }, response) => {
    if (url === '/members') response.setHeader('X-Etcd-Cluster-ID', 'abc').end();
    else if (url === '/ssh') socket.end('SSH-2.0\r\n');
    else if (url === '/reset') socket.destroy();
    else if (url !== '/silent') response.writeHead(Number(url?.slice(1))).end();
  });
  const probe = async (path: string) => await probePort(`http://${host}/${path}`, never);
  expect(await probe('members')).toEqual({ kind: 'responds', clusterId: 'abc' });
  const kinds = { ssh: 'foreign', 404: 'foreign', 503: 'unknown', reset: 'unknown', silent: 'silent' };
  for (const [path, kind] of Object.entries(kinds)) expect(await probe(path), path).toEqual({ kind });
  expect(await probePort(`https://${host}/members`, never)).toEqual({ kind: 'foreign' });
  close();
  expect(await probe('members')).toEqual({ kind: 'refused' });
});

test('a scheduler can read an archive that it cannot write to', async () => {
  const { host } = await listening(({ method }, response) => {
    response.writeHead(method === 'HEAD' ? 200 : 403, { 'content-length': 0 }).end();
  });
  vi.stubEnv('AWS_ACCESS_KEY_ID', 'test').stubEnv('AWS_SECRET_ACCESS_KEY', 'test');
  onTestFinished(() => void vi.unstubAllEnvs());
  const argv = [
    '--master=127.0.0.1:5050',
    '--archive=s3://bucket',
    `--archive-s3-endpoint=http://${host}`,
    '--archive-s3-path-style',
  ];
  const access = await archiveAccessOf(resolveOptions({ argv, environment: {}, file: null }).options, clock);
  const store = await access?.open(never, { mayBeReadOnly: true });
  expect(await store?.head('archive.json', never)).toMatchObject({ key: 'archive.json' });
  await expect(access?.open(never)).rejects.toMatchObject({ code: 'denied' });
});

test.for([
  [[], 32],
  [['--archive-full-after=100MiB'], 100],
] as const)('with a quota of 64 MiB and %j, a full backup follows %i MiB of log', async ([more, mib]) => {
  const argv = ['--master=127.0.0.1:5050', '--archive=unused', '--quota-backend-bytes=64MiB', ...more];
  const access = await archiveAccessOf(resolveOptions({ argv, environment: {}, file: null }).options, clock);
  expect(access?.limits.logBytesPerFull).toBe(mib * 2 ** 20);
});
