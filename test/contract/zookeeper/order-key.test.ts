import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { createOrderKey } from '../../../src/protocol/signature.ts';
import { createOrderKeyNode } from '../../../src/runtime/state/order-key-node.ts';
import { createEndpointsNode } from '../../../src/zookeeper/endpoints-node.ts';
import { frameworkNodes } from '../../../src/zookeeper/nodes.ts';
import { CREATOR_ACL, type DigestCredentials, type ZooKeeper } from '../../../src/zookeeper/port.ts';
import { ensureNode, forgetFramework, removeTree, restrictTree } from '../../../src/zookeeper/tree.ts';
import { lacksZooKeeper } from '../../needs.ts';
import { silentLogger } from '../../silent-logger.ts';
import { startZooKeeper, type ZooKeeperServer } from '../../zookeeper-server.ts';
import { connectTo } from './real.ts';

describe.skipIf(lacksZooKeeper())('the order key and the endpoints in ZooKeeper', () => {
  let server: ZooKeeperServer;
  let count = 0;
  let closers: (() => Promise<void> | void)[] = [];
  beforeAll(async () => {
    server = await startZooKeeper();
  });
  afterAll(async () => await server.dispose());
  afterEach(async () => {
    for (const close of closers) await close();
    closers = [];
  });

  /** Sets up a framework whose schedulers each have their own directory, as if on separate machines. */
  function world() {
    count += 1;
    const nodes = frameworkNodes('/services', `etcd-${count}`);
    const directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-order-key-'));
    closers.push(() => rmSync(directory, { recursive: true }));
    const connect = (credentials: DigestCredentials | null = null): ZooKeeper => {
      const zooKeeper = connectTo([server.port], { credentials });
      closers.push(() => zooKeeper.close());
      return zooKeeper;
    };
    const zooKeeper = connect();
    return {
      nodes,
      connect,
      zooKeeper,
      scheduler: (machine: string) => {
        const copyFile = join(directory, machine, 'order-key.pem');
        const keys = createOrderKeyNode({
          zooKeeper,
          nodes,
          copyFile,
          log: silentLogger,
        });
        return { ...keys, copyFile };
      },
      wipe: async () => await removeTree(await zooKeeper.session(), nodes.base),
      stored: async () => {
        const { data } = await (await zooKeeper.session()).get(nodes.orderKey);
        return Buffer.from(data).toString('utf8');
      },
    };
  }

  test('a new key is only stored with the first record, because the scheduler may still find existing members', async () => {
    const { scheduler, stored } = world();
    const first = scheduler('a');
    const key = await first.open(false);
    await expect(stored()).rejects.toMatchObject({ code: 'no-node' });
    expect(existsSync(first.copyFile)).toBe(false);
    await first.store();
    expect((await scheduler('b').open(true)).publicKey).toBe(key.publicKey);
    expect(readFileSync(first.copyFile, 'utf8')).toBe(await stored());
  });

  test('a copy that cannot be read is not replaced with a new key', async () => {
    const { open, copyFile } = world().scheduler('a');
    mkdirSync(dirname(copyFile));
    symlinkSync(copyFile, copyFile);
    await expect(open(false)).rejects.toThrow(`${copyFile} cannot be read`);
  });

  test('a previously active scheduler restores the key after a ZooKeeper wipe, from disk or from memory', async () => {
    const { scheduler, wipe, stored } = world();
    const active = scheduler('a');
    const key = await active.open(false);
    await active.store();
    const pem = await stored();
    await wipe();
    expect((await scheduler('a').open(false)).publicKey, 'after a restart').toBe(key.publicKey);
    rmSync(active.copyFile);
    expect((await active.open(false)).publicKey, 'from memory').toBe(key.publicKey);
    await active.store();
    expect(await stored()).toBe(pem);
  });

  test('a scheduler that has never been active can also restore the key', async () => {
    const { scheduler, wipe } = world();
    const active = scheduler('a');
    const key = await active.open(false);
    await active.store();
    const standby = scheduler('b');
    await standby.remember();
    await wipe();
    expect((await standby.open(false)).publicKey).toBe(key.publicKey);
  });

  test('another scheduler’s new key replaces the old key only if it is stored with a cluster record', async () => {
    const { scheduler, wipe, stored } = world();
    const active = scheduler('a');
    const key = await active.open(false);
    await active.store();
    await wipe();
    const stranger = scheduler('new');
    expect((await stranger.open(false)).publicKey).not.toBe(key.publicKey);
    expect((await active.open(false)).publicKey).toBe(key.publicKey);
    await active.store();
    expect((await stranger.open(true)).publicKey, 'the key in ZooKeeper wins').toBe(key.publicKey);
    expect(await stored()).toBe(readFileSync(stranger.copyFile, 'utf8'));
  });

  test('a missing key is reported if a cluster record exists', async () => {
    const { scheduler } = world();
    await expect(scheduler('a').open(true)).rejects.toMatchObject({ code: 'order-key-missing' });
  });

  test('a damaged copy is ignored and replaced', async () => {
    const { scheduler, stored } = world();
    const { copyFile, ...keys } = scheduler('a');
    await keys.open(false);
    await keys.store();
    writeFileSync(copyFile, 'half a k');
    await scheduler('a').open(true);
    expect(readFileSync(copyFile, 'utf8')).toBe(await stored());
    expect(createOrderKey().pem).not.toBe(await stored());
  });

  test('everyone can read the endpoints, but only the active scheduler writes them', async () => {
    const { nodes: open, connect } = world();
    const nodes = { ...open, isProtected: true, acl: CREATOR_ACL };
    const endpoints = createEndpointsNode({
      zooKeeper: connect({ user: 'etcd', password: 'secret' }),
      nodes,
    });
    const stranger = await connect().session();
    const read = async () => Buffer.from((await stranger.get(nodes.endpoints)).data).toString();
    for (const text of ['first', 'second']) {
      await endpoints.write(text, () => true);
      expect(await read()).toBe(text);
    }
    await endpoints.write('from a former scheduler', () => false);
    await expect(stranger.set(nodes.endpoints, new Uint8Array(), null)).rejects.toMatchObject({
      code: 'no-auth',
    });
    await expect(stranger.children(nodes.base)).rejects.toMatchObject({ code: 'no-auth' });
    expect(await read()).toBe('second');
  });

  test('an existing private endpoints node becomes readable, and no other node does', async () => {
    const { nodes: open, connect } = world();
    const nodes = { ...open, isProtected: true, acl: CREATOR_ACL };
    const owner = await connect({ user: 'etcd', password: 'secret' }).session();
    for (const path of [nodes.endpoints, nodes.record]) await ensureNode(owner, path, nodes);
    expect([await restrictTree(owner, nodes), await restrictTree(owner, nodes)]).toEqual([[], []]);
    const stranger = await connect().session();
    await expect(stranger.get(nodes.endpoints)).resolves.toBeDefined();
    await expect(stranger.get(nodes.record)).rejects.toMatchObject({ code: 'no-auth' });
  });

  test('removing the framework deletes all its nodes', async () => {
    const { zooKeeper, nodes, scheduler } = world();
    const keys = scheduler('a');
    await keys.open(false);
    await keys.store();
    await createEndpointsNode({ zooKeeper, nodes }).write('{}', () => true);
    const session = await zooKeeper.session();
    await forgetFramework(session, nodes);
    expect(await session.stat(nodes.base)).toBeNull();
  });
});
