import { chmodSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createOrderKey, type OrderKey } from '../../../src/protocol/signature.ts';
import type { Authorities } from '../../../src/protocol/tls/authority.ts';
import { authorityKeysIn, keyFilesIn, keyNodesIn } from '../../../src/runtime/state/authority-keys.ts';
import { createAuthorities } from '../../../src/runtime/tls/authorities.ts';
import { ZooKeeperError } from '../../../src/zookeeper/errors.ts';
import { frameworkNodes } from '../../../src/zookeeper/nodes.ts';
import { silentLogger } from '../../silent-logger.ts';
import { createMemoryZooKeeper } from '../../sim/memory-zookeeper.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { clock } from '../../wait.ts';

const NODES = frameworkNodes('/', 'etcd');

function newDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-ca-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

function newEnsemble() {
  const server = createMemoryZooKeeper(createVirtualClock({ settleTurns: 3 }));
  return {
    server,
    nodeOf: (id: string): string => Buffer.from(server.contentOf(`/etcd/ca-${id}`) ?? []).toString(),
    schedulerIn: (directory: string, orderKey?: OrderKey): Authorities => {
      const { zooKeeper } = server.client({ timeoutMs: 10_000 });
      const nodes = keyNodesIn(
        { zooKeeper, nodes: NODES },
        orderKey ? () => Promise.resolve(orderKey) : null,
      );
      return createAuthorities(authorityKeysIn(nodes, [keyFilesIn(directory)], silentLogger), clock);
    },
  };
}

const inFiles = (directory: string): Authorities =>
  createAuthorities(authorityKeysIn(keyFilesIn(directory), [], silentLogger), clock);

test('a key is private, and comes back from memory if its file is deleted', async () => {
  const directory = newDirectory();
  const authorities = inFiles(directory);
  const { id } = await authorities.create(null);
  const file = join(directory, `ca-${id}.pem`);
  rmSync(file);
  await authorities.load(id);
  expect(statSync(file).mode & 0o777).toBe(0o600);
  writeFileSync(file, `\uFEFF${readFileSync(file, 'utf8').replaceAll('\n', '\r\n')}`);
  const next = inFiles(directory);
  await next.load(id);
  expect(next.held()).toEqual(authorities.held());
});

test('a key file is exposed if every user can reach and read it, and so is the order key’s', async () => {
  const directory = newDirectory();
  const orderKeyFile = join(directory, 'order-key.pem');
  writeFileSync(orderKeyFile, '', { mode: 0o600 });
  const keys = authorityKeysIn(keyFilesIn(directory, orderKeyFile), [], silentLogger);
  const authorities = createAuthorities(keys, clock);
  const { id } = await authorities.create(null);
  const exposureWith = async (path: string, mode: number): Promise<string | null> => {
    chmodSync(path, mode);
    await authorities.load(id);
    return authorities.exposure();
  };
  const file = join(directory, `ca-${id}.pem`);
  expect(await exposureWith(file, 0o644)).toBeNull();
  expect(await exposureWith(directory, 0o755)).toContain(file);
  expect(await exposureWith(file, 0o600)).toBeNull();
  expect(await exposureWith(orderKeyFile, 0o644)).toContain(orderKeyFile);
});

test('a damaged or foreign key is refused, and left as it is', async () => {
  const directory = newDirectory();
  const [own, other] = [await inFiles(directory).create(null), await inFiles(directory).create(null)];
  const file = join(directory, `ca-${own.id}.pem`);
  const [ownText, otherText] = [
    readFileSync(file, 'utf8'),
    readFileSync(join(directory, `ca-${other.id}.pem`), 'utf8'),
  ];
  for (const [text, cause] of [
    ['', 'is damaged'],
    ['\0'.repeat(501), 'is damaged'],
    [ownText.replace(own.certificate, ''), 'holds no certificate'],
    [otherText, `belongs to the CA ${other.id}`],
    [otherText.replace(other.certificate, own.certificate), 'does not match'],
  ] as const) {
    writeFileSync(file, text);
    await expect(inFiles(directory).load(own.id)).rejects.toMatchObject({
      code: 'ca-key-missing',
      message: expect.stringContaining(cause),
    });
    expect(readFileSync(file, 'utf8')).toBe(text);
  }
});

test('a standby’s copy restores the key after ZooKeeper has lost it', async () => {
  const { server, nodeOf, schedulerIn } = newEnsemble();
  const standby = newDirectory();
  const { id } = await schedulerIn(newDirectory()).create(null);
  const stored = nodeOf(id);
  await schedulerIn(standby).load(id);
  server.wipe();
  await expect(schedulerIn(newDirectory()).load(id)).rejects.toMatchObject({ code: 'ca-key-missing' });
  const restarted = schedulerIn(standby);
  await restarted.load(id);
  expect(nodeOf(id)).toBe(stored);
  expect(restarted.exposure()).toContain('anyone who can reach ZooKeeper');
  await restarted.keepOnly([]);
  expect([nodeOf(id), readdirSync(standby)]).toEqual(['', []]);
});

test('with an order key in a file, ZooKeeper alone does not give the key away', async () => {
  const { nodeOf, schedulerIn } = newEnsemble();
  const { key } = createOrderKey();
  const { id } = await schedulerIn(newDirectory(), key).create(null);
  expect(nodeOf(id)).toContain('BEGIN ENCRYPTED PRIVATE KEY');
  for (const wrong of [undefined, createOrderKey().key]) {
    await expect(schedulerIn(newDirectory(), wrong).load(id)).rejects.toMatchObject({
      code: 'ca-key-missing',
    });
  }
  const standby = schedulerIn(newDirectory(), key);
  await standby.load(id);
  expect([standby.held().length, standby.exposure()]).toEqual([1, null]);
});

test('an unreachable ZooKeeper is not taken for a lost key, and gets no new CA', async () => {
  const zooKeeper = { session: () => Promise.reject(new ZooKeeperError('connection-lost', 'lost')) };
  const nodes = keyNodesIn(
    {
      zooKeeper: { ...newEnsemble().server.client({ timeoutMs: 1000 }).zooKeeper, ...zooKeeper },
      nodes: NODES,
    },
    null,
  );
  const authorities = createAuthorities(
    authorityKeysIn(nodes, [keyFilesIn(newDirectory())], silentLogger),
    clock,
  );
  await expect(authorities.load('0'.repeat(16))).rejects.toMatchObject({ code: 'ca-store-unavailable' });
  await expect(authorities.create(null)).rejects.toMatchObject({ code: 'ca-store-unavailable' });
  expect(authorities.held()).toEqual([]);
});

test('a sandbox gets no copy of a key, and a key that has no other place is called exposed', async () => {
  const [state, sandbox] = [newDirectory(), newDirectory()];
  const inSandbox = { ...keyFilesIn(sandbox), isInSandbox: true };
  const authorities = createAuthorities(authorityKeysIn(keyFilesIn(state), [inSandbox], silentLogger), clock);
  await authorities.load((await authorities.create(null)).id);
  expect([readdirSync(sandbox), authorities.hasCopies, authorities.exposure()]).toEqual([[], false, null]);
  expect(authorityKeysIn(inSandbox, [], silentLogger).exposure()).toContain('--state-dir is in the sandbox');
});

test('a key whose copy cannot be read is not called lost', async () => {
  const copy = { ...keyFilesIn(newDirectory()), read: () => Promise.reject(new Error('input/output error')) };
  const keys = authorityKeysIn(keyFilesIn(newDirectory()), [copy], silentLogger);
  await expect(createAuthorities(keys, clock).load('0123456789abcdef')).rejects.toMatchObject({
    code: 'ca-store-unavailable',
  });
});
