import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import type { Logger } from '../../../src/base/ports.ts';
import { createSystemClock } from '../../../src/runtime/machine/clock.ts';
import { createSystemIds } from '../../../src/runtime/machine/ids.ts';
import { createOrderKeyNode } from '../../../src/runtime/state/order-key-node.ts';
import { writeSecretNode } from '../../../src/runtime/state/secret-node.ts';
import { createZooKeeperStateStore } from '../../../src/runtime/state/zookeeper-state-store.ts';
import { createElection } from '../../../src/zookeeper/election.ts';
import { createEndpointsNode } from '../../../src/zookeeper/endpoints-node.ts';
import { type FrameworkNodes, frameworkNodes } from '../../../src/zookeeper/nodes.ts';
import type { DigestCredentials, ZooKeeper } from '../../../src/zookeeper/port.ts';
import { forgetFramework } from '../../../src/zookeeper/tree.ts';
import { lacksZooKeeper } from '../../needs.ts';
import { silentLogger } from '../../silent-logger.ts';
import { clock } from '../../wait.ts';
import { startZooKeeper, type ZooKeeperServer } from '../../zookeeper-server.ts';
import { connectTo } from '../zookeeper/real.ts';

const OURS = { user: 'etcd', password: 'right' };
const THEIRS = { user: 'etcd', password: 'wrong' };
const bytes = (text: string): Uint8Array => Buffer.from(text, 'utf8');

describe.skipIf(lacksZooKeeper())('the state of a framework in a real ZooKeeper', () => {
  let server: ZooKeeperServer;
  let nodes: FrameworkNodes;
  let directory = '';
  let count = 0;
  const open: ZooKeeper[] = [];
  beforeAll(async () => {
    server = await startZooKeeper();
  });
  beforeEach(async () => {
    count += 1;
    nodes = nodesFor(null);
    directory = await mkdtemp(join(tmpdir(), 'etcd-mesos-key-'));
  });
  afterEach(async () => {
    for (const zooKeeper of open.splice(0)) await zooKeeper.close();
    await rm(directory, { recursive: true });
  });
  afterAll(async () => await server.dispose());

  const nodesFor = (credentials: DigestCredentials | null): FrameworkNodes =>
    frameworkNodes(`/shared-${count}`, 'prod__etcd', credentials !== null);
  const connect = (credentials: DigestCredentials | null): ZooKeeper => {
    const zooKeeper = connectTo([server.port], { credentials });
    open.push(zooKeeper);
    return zooKeeper;
  };
  const storeWith = (credentials: DigestCredentials | null, log: Logger = silentLogger) =>
    createZooKeeperStateStore({
      zooKeeper: connect(credentials),
      nodes: nodesFor(credentials),
      clock: createSystemClock(),
      ids: createSystemIds(),
      log,
    });
  /** Creates the order key the way the active scheduler does when it stores the first cluster record. */
  const keyWith = async (credentials: DigestCredentials | null, log: Logger = silentLogger) => {
    const keys = createOrderKeyNode({
      zooKeeper: connect(credentials),
      nodes: nodesFor(credentials),
      copyFile: join(directory, 'copy.pem'),
      log,
    });
    await keys.open(false);
    await keys.store();
    return await keys.open(true);
  };
  const leadWith = async (credentials: DigestCredentials | null) =>
    await createElection({
      zooKeeper: connect(credentials),
      nodes: nodesFor(credentials),
      clock,
      ids: createSystemIds(),
      log: silentLogger,
      url: 'http://a',
    }).lead(new AbortController().signal);
  const warnings = () => {
    const lines: { event: string; fields: unknown }[] = [];
    const log = {
      ...silentLogger,
      warn: (event: string, fields?: unknown) => void lines.push({ event, fields }),
    };
    return { lines, log };
  };
  /** Returns the paths of the framework's node and all its descendants. */
  const nodesOf = async (zooKeeper: ZooKeeper, path = nodes.base): Promise<string[]> => {
    const names = await (await zooKeeper.session()).children(path);
    const below = await Promise.all(names.map(async (name) => await nodesOf(zooKeeper, `${path}/${name}`)));
    return [path, ...below.flat()];
  };

  it('can only be accessed with its credentials', async () => {
    const store = storeWith(OURS);
    const version = await store.save(bytes('record'), null);
    await store.append('audit', 'entry');
    await keyWith(OURS);
    await leadWith(OURS);
    const all = await nodesOf(connect(OURS));
    expect(all).toHaveLength(9);
    for (const others of [null, THEIRS]) {
      const session = await connect(others).session();
      for (const node of all) {
        await expect(session.get(node)).rejects.toMatchObject({ code: 'no-auth' });
        await expect(session.set(node, bytes('x'), null)).rejects.toMatchObject({ code: 'no-auth' });
      }
    }
    const outside = storeWith(null);
    const refusal = { code: 'unreadable', hint: expect.stringContaining('--zk-auth-file') as string };
    await expect(outside.load()).rejects.toMatchObject(refusal);
    await expect(outside.save(bytes('x'), null)).rejects.toMatchObject(refusal);
    await expect(outside.save(bytes('x'), version)).rejects.toMatchObject(refusal);
    await expect(outside.clear()).rejects.toMatchObject(refusal);
    await expect(storeWith(THEIRS).load()).rejects.toMatchObject(refusal);
    await expect(keyWith(THEIRS)).rejects.toMatchObject({ code: 'state-unusable' });
    expect((await store.load())?.version).toBe(version);
  });

  it('is protected when credentials are added later, with a warning', async () => {
    const before = storeWith(null);
    const version = await before.save(bytes('record'), null);
    await before.append('plans', 'entry');
    const { lines, log } = warnings();
    const store = storeWith(OURS, log);
    const next = await store.save(bytes('taken over'), version);
    await store.onAccepted();
    expect(lines).toMatchObject([{ event: expect.stringContaining('restricted'), fields: { count: 6 } }]);
    expect(await store.read('plans')).toEqual(['entry']);
    await expect(before.load()).rejects.toMatchObject({ code: 'unreadable' });
    await storeWith(OURS, log).save(bytes('again'), next);
    expect(lines).toHaveLength(1);
  });

  it('is not locked by a scheduler with credentials that takes over, and that Mesos then refuses', async () => {
    const own = storeWith(null);
    const version = await own.save(bytes('record'), null);

    const refused = storeWith(THEIRS);
    const next = await refused.save(bytes('taken over'), version);
    await refused.append('timeline', 'entry');
    await createEndpointsNode({ zooKeeper: connect(THEIRS), nodes: refused.nodes }).write('a', () => true);

    await own.save(bytes('taken back'), next);
    await createEndpointsNode({ zooKeeper: connect(null), nodes }).write('b', () => true);
    expect(await own.read('timeline')).toEqual(['entry']);
  });

  it.for([true, false])(
    'is not locked by a scheduler with credentials that only reads it, and resigns (a record exists: %s)',
    async (hasRecord) => {
      const own = storeWith(null);
      const version = hasRecord ? await own.save(bytes('record'), null) : null;

      const term = await leadWith(THEIRS);
      await storeWith(THEIRS).load();
      await term.resign();

      await leadWith(null);
      await own.save(bytes('next'), version);
      expect(await nodesOf(connect(null))).toHaveLength(5);
    },
  );

  it('protects a key before it writes it into a node that anyone could read', async () => {
    await keyWith(null);
    await writeSecretNode({ zooKeeper: connect(OURS), nodes: nodesFor(OURS) }, nodes.orderKey, 'secret');

    const stranger = await connect(null).session();
    await expect(stranger.get(nodes.orderKey)).rejects.toMatchObject({ code: 'no-auth' });
  });

  it('warns if the order key is not protected by credentials, and rejects a damaged key', async () => {
    const { lines, log } = warnings();
    await keyWith(null, log);
    expect(lines).toMatchObject([
      { event: expect.stringContaining('anyone can read the order key') as string },
    ]);
    await rm(join(directory, 'copy.pem'));
    await (await connect(null).session()).set(nodes.orderKey, bytes('garbage'), null);
    await expect(keyWith(null)).rejects.toMatchObject({ code: 'malformed' });
  });

  it('is reported as damaged if a byte has changed', async () => {
    const store = storeWith(null);
    const version = await store.save(bytes('{"a":1}'), null);
    const session = await connect(null).session();
    const { data } = await session.get(nodes.record);
    const corrupted = Uint8Array.from(data);
    corrupted[corrupted.length - 2] = 50;
    await session.set(nodes.record, corrupted, null);
    await expect(store.load()).rejects.toMatchObject({ code: 'corrupt' });
    await expect(store.save(bytes('x'), version)).rejects.toMatchObject({ code: 'conflict' });
  });

  it('rejects the version of a deleted record after a new one was stored', async () => {
    const [old, other] = [storeWith(null), storeWith(null)];
    const version = await old.save(bytes('old'), null);
    await other.clear();
    await other.save(bytes('new'), null);
    await expect(old.save(bytes('late'), version)).rejects.toMatchObject({ code: 'conflict' });
    expect((await other.load())?.bytes).toEqual(Uint8Array.from(bytes('new')));
  });

  it('is deleted completely', async () => {
    const store = storeWith(OURS);
    await store.save(bytes('record'), null);
    await store.append('audit', 'entry');
    await keyWith(OURS);
    const zooKeeper = connect(OURS);
    await store.clear();
    await forgetFramework(await zooKeeper.session(), nodes);
    await forgetFramework(await zooKeeper.session(), nodes);
    expect(await (await zooKeeper.session()).stat(nodes.base)).toBeNull();
  });

  it('keeps every acknowledged save when the servers restart', async () => {
    const store = storeWith(null);
    let version: string | null = null;
    const saves = 60;
    const restarts = (async () => {
      for (let at = 0; at < 3; at += 1) {
        await clock.sleep(100);
        await server.stop();
        await server.start();
      }
    })();
    for (let at = 0; at < saves; at += 1) {
      const mine = bytes(`save ${at}`);
      for (;;) {
        try {
          version = await store.save(mine, version);
          break;
        } catch {
          // Read the record back to find out whether the save succeeded, as the scheduler does.
          const found = await store.load().catch(() => undefined);
          if (found === undefined) continue;
          const text = found === null ? '' : Buffer.from(found.bytes).toString();
          expect([`save ${at - 1}`, `save ${at}`, at === 0 ? '' : `save ${at}`]).toContain(text);
          version = found?.version ?? null;
          if (text === `save ${at}`) break;
        }
      }
      await clock.sleep(30);
    }
    await restarts;
    expect(Buffer.from((await store.load())?.bytes ?? []).toString()).toBe(`save ${saves - 1}`);
  });
});
