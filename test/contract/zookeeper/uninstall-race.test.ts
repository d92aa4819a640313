import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { createSystemIds } from '../../../src/runtime/machine/ids.ts';
import { readSecretNode, writeSecretNode } from '../../../src/runtime/state/secret-node.ts';
import { createElection } from '../../../src/zookeeper/election.ts';
import { frameworkNodes } from '../../../src/zookeeper/nodes.ts';
import type { ZooKeeperSession } from '../../../src/zookeeper/port.ts';
import { forgetFramework } from '../../../src/zookeeper/tree.ts';
import { lacksZooKeeper } from '../../needs.ts';
import { silentLogger } from '../../silent-logger.ts';
import { clock } from '../../wait.ts';
import { startZooKeeper, type ZooKeeperServer } from '../../zookeeper-server.ts';
import { connectTo } from './real.ts';

describe.skipIf(lacksZooKeeper())('a scheduler beside another that completes an uninstall', () => {
  let server: ZooKeeperServer;
  beforeAll(async () => {
    server = await startZooKeeper();
  });
  afterAll(async () => await server.dispose());

  /** The other scheduler removes the framework's nodes just before each of the chosen requests to create a node. */
  async function world(name: string, isRemovedBefore: (creation: number) => boolean) {
    const nodes = frameworkNodes('/', name);
    const [ours, theirs] = [connectTo([server.port]), connectTo([server.port])];
    onTestFinished(async () => {
      await Promise.all([ours.close(), theirs.close()]);
    });
    const [session, other] = await Promise.all([ours.session(), theirs.session()]);
    const create: ZooKeeperSession['create'] = session.create.bind(session);
    const asked: string[] = [];
    session.create = async (...request) => {
      asked.push(request[0]);
      if (isRemovedBefore(asked.length)) await forgetFramework(other, nodes);
      return await create(...request);
    };
    return { nodes, zooKeeper: ours, other, asked };
  }

  test.each([2, 3])('is elected if the folders vanish before it creates node %i', async (at) => {
    const { nodes, zooKeeper, other } = await world(`election-${at}`, (creation) => creation === at);
    const url = 'http://127.0.0.1:1';
    const election = createElection({
      zooKeeper,
      nodes,
      clock,
      ids: createSystemIds(),
      log: silentLogger,
      url,
    });
    const term = await election.lead(new AbortController().signal);
    expect(term.holds()).toBe(true);
    expect(await other.children(nodes.election)).toHaveLength(1);
    await term.resign();
  });

  test('stores a key if its folder vanishes', async () => {
    const shared = await world('key', (creation) => creation === 2);
    await writeSecretNode(shared, shared.nodes.orderKey, 'the key');
    expect(await readSecretNode(shared, shared.nodes.orderKey)).toBe('the key');
  });

  test('gives up after ten tries if the folder vanishes every time', async () => {
    const shared = await world('endless', () => true);
    await expect(writeSecretNode(shared, shared.nodes.orderKey, 'the key')).rejects.toMatchObject({
      code: 'no-node',
    });
    expect(shared.asked.filter((path) => path === shared.nodes.orderKey)).toHaveLength(10);
  });
});
