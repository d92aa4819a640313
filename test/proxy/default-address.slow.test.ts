import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { expect, type TestContext, test } from 'vitest';
import { roleOptionsOf } from '../../src/cli/proxy/proxy-flags.ts';
import {
  type AddressOptions,
  exposureOf,
  rememberNotes,
  settleClientAddresses,
} from '../../src/runtime/proxy/client-addresses.ts';
import { savedViewPathOf } from '../../src/runtime/proxy/proxy-files.ts';
import { settleStatusPort } from '../../src/runtime/proxy/status-port.ts';
import { fileWith } from '../runtime/surroundings.ts';
import { freePorts } from '../wait.ts';
import { startProxy, temporaryDirectory } from './proxy-process.ts';

const LOOPBACK = [{ host: '127.0.0.1', port: 2379 }];
const TOKEN = { tokenFile: 'proxy.token' };

function proxyIn(context: TestContext) {
  const dataDir = join(temporaryDirectory(context), 'data');
  const options = roleOptionsOf({ dataDir, maxConnections: 1, logLevel: 'silent' }, {});
  const view = savedViewPathOf(options);

  /** The view's content is damaged, which must not matter. */
  const saveView = (): void => {
    mkdirSync(dataDir, { recursive: true });
    writeFileSync(view, '');
  };
  const run = async (changes: Partial<AddressOptions> = {}) => {
    const addresses = await settleClientAddresses({ ...options, ...changes });
    saveView();
    return addresses;
  };

  return { options, dataDir, view, saveView, run, socket: [{ path: join(dataDir, 'etcd.sock') }] };
}

test.for([TOKEN, { moveFromCertificateFile: 'old.crt' }])(
  'a new proxy with a certificate gets a socket, and keeps it (%o)',
  async (certificate, context) => {
    const { run, socket } = proxyIn(context);

    expect(await run(certificate)).toEqual(socket);
    expect(await run(certificate)).toEqual(socket);
    expect(await run()).toEqual(socket);
  },
);

test('a proxy of release 0.9 keeps loopback, also beside one with a typed address, and without its view', async (context) => {
  const { run, saveView, view } = proxyIn(context);
  saveView();

  await run({ ...TOKEN, listen: [{ path: 'other.sock' }] });
  expect(await run(TOKEN)).toEqual(LOOPBACK);

  rmSync(view);
  expect(await run(TOKEN)).toEqual(LOOPBACK);
});

test('a proxy that gets a token later keeps loopback', async (context) => {
  const { run } = proxyIn(context);

  expect(await run()).toEqual(LOOPBACK);
  expect(await run(TOKEN)).toEqual(LOOPBACK);
});

test('a port with the certificate is warned of until it is typed', (context) => {
  const { options } = proxyIn(context);
  const urls = ['http://127.0.0.1:2379'];

  expect(exposureOf({ ...options, ...TOKEN }, urls)).toContain('every user of this host');
  expect(exposureOf({ ...options, ...TOKEN, listen: LOOPBACK }, urls)).toBeNull();
  expect(exposureOf({ ...options, ...TOKEN }, ['unix:///etcd.sock'])).toBeNull();
  expect(exposureOf(options, urls)).toBeNull();
});

test('a typed address holds, and its removal opens no port', async (context) => {
  const { run, socket } = proxyIn(context);
  const listen = [{ path: 'typed.sock' }];

  expect(await run({ ...TOKEN, listen })).toEqual(listen);
  expect(await run(TOKEN)).toEqual(socket);
  expect(await run({ ...TOKEN, listen: LOOPBACK })).toEqual(LOOPBACK);
});

test.for([
  [null, 23481],
  [LOOPBACK, 23481],
  [[{ host: '127.0.0.1', port: 2380 }], 23481],
  [[{ host: '127.0.0.1', port: 2479 }], 2481],
] as const)('a new proxy at %o gets the status port %i, and keeps it', async ([listen, port], context) => {
  const { options, run } = proxyIn(context);

  expect(await settleStatusPort({ ...options, listen }, false)).toBe(port);
  await run({ listen });
  expect(await settleStatusPort({ ...options, listen }, false)).toBe(port);
});

test('a proxy of release 0.10 keeps its status port, also with other masters, until a move is pending', async (context) => {
  const { options, run, view } = proxyIn(context);
  await run(TOKEN);
  rmSync(view);

  expect(await settleStatusPort(options, false)).toBe(2381);
  expect(await settleStatusPort({ ...options, masterUrls: ['http://10.0.0.2:5050'] }, false)).toBe(2381);
  expect(await settleStatusPort({ ...options, frameworkName: 'etc' }, false)).toBe(23481);

  expect(await settleStatusPort(options, true)).toBe(23481);
  expect(await settleStatusPort(options, false)).toBe(23481);
});

test('a proxy whose data directory was deleted under it keeps its addresses', async (context) => {
  const { options, dataDir, run, saveView, socket } = proxyIn(context);
  await settleStatusPort(options, false);
  await run(TOKEN);
  const writeNotes = await rememberNotes(options);

  rmSync(dataDir, { recursive: true });
  await writeNotes();
  saveView();

  expect(await settleStatusPort(options, false)).toBe(23481);
  expect(await run(TOKEN)).toEqual(socket);
});

test('a data directory that cannot hold the socket stops only a proxy that needs one', async (context) => {
  const { run, dataDir } = proxyIn(context);
  const belowFile = join(await fileWith(''), 'data');
  const long = join(dataDir, 'x'.repeat(100));

  await expect(run({ ...TOKEN, dataDir: belowFile })).rejects.toMatchObject({ code: 'cannot-listen' });
  await expect(run({ ...TOKEN, dataDir: long })).rejects.toThrow('too long for a Unix socket');
  expect(existsSync(long)).toBe(false);
  expect(await run({ dataDir: belowFile })).toEqual(LOOPBACK);
});

test('the command listens only at a private socket', async (context) => {
  const dataDir = join(temporaryDirectory(context), 'data');
  const socket = join(dataDir, 'etcd.sock');
  const [port] = await freePorts(1);
  const args = [
    `--scheduler=127.0.0.1:${port}`,
    `--proxy-token-file=${await fileWith('the-token-of-a-proxy')}`,
  ];

  const proxy = await startProxy(context, args, {
    ETCD_MESOS_LISTEN_CLIENT_URLS: '',
    ETCD_MESOS_LISTEN_METRICS_URLS: '127.0.0.1:0',
    ETCD_MESOS_DATA_DIR: dataDir,
  });

  expect((await proxy.status()).listen).toEqual([`unix://${socket}`]);
  expect(statSync(socket).mode & 0o077).toBe(0);
  expect(readdirSync(dataDir)).toContainEqual(expect.stringMatching(/\.socket$/));

  const client = connect({ path: socket });
  await once(client, 'connect');
  client.destroy();
});
