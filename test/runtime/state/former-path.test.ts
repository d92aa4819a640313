import { expect, test } from 'vitest';
import { resolveOptions } from '../../../src/protocol/options/option-sources.ts';
import { pathWithState, withFormerPath } from '../../../src/runtime/state/former-path.ts';
import { ZooKeeperError } from '../../../src/zookeeper/errors.ts';
import { OPEN_ACL, type ZooKeeperSession } from '../../../src/zookeeper/port.ts';
import { ensureNode } from '../../../src/zookeeper/tree.ts';
import { silentLogger } from '../../silent-logger.ts';
import { createMemoryZooKeeper } from '../../sim/memory-zookeeper.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';
import { freePorts } from '../../wait.ts';

const PATHS = ['/new', '/old'];

async function sessionWith(nodes: readonly string[]): Promise<ZooKeeperSession> {
  const server = createMemoryZooKeeper(createVirtualClock({ settleTurns: 3 }));
  const session = await server.client({ timeoutMs: 10_000 }).zooKeeper.session();
  for (const node of nodes) await ensureNode(session, node, { base: node, acl: OPEN_ACL });
  return session;
}

test.for([
  [['/old/team__etcd/record'], '/old'],
  [['/old/team__etcd/order-key'], '/old'],
  [['/old/team__etcd/record', '/new/team__etcd/order-key'], '/old'],
  [['/old/team__etcd/order-key', '/new/team__etcd/record'], '/new'],
  [['/old/team__etcd/record', '/new/team__etcd/record'], '/new'],
  [['/old/team__etcd/election', '/old/other/record', '/old/nodes'], null],
] as const)('with the nodes %j, the state is in %s', async ([nodes, path]) => {
  expect(await pathWithState(await sessionWith(nodes), PATHS, '/team/etcd')).toBe(path);
});

test('a lost connection is not mistaken for a missing record', async () => {
  const session = {
    ...(await sessionWith([])),
    stat: () => Promise.reject(new ZooKeeperError('connection-lost', 'lost')),
  };
  await expect(pathWithState(session, PATHS, 'etcd')).rejects.toMatchObject({ code: 'unavailable' });
});

test('only the package’s default path is in doubt, and then the scheduler does not start without an answer', async () => {
  const [port] = await freePorts(1);
  const choose = async (path: string, environment: Readonly<Record<string, string>>) => {
    const argv = [
      '--master=127.0.0.1:1',
      '--master-timeout=1s',
      `--zk-framework-persist=zk://127.0.0.1:${port}${path}`,
    ];
    const { options } = resolveOptions({ argv, environment: {}, file: null });
    return (await withFormerPath(options, environment, silentLogger, new AbortController().signal)).zkState;
  };
  expect(await choose('/etcd-mesos', {})).toBe(`zk://127.0.0.1:${port}/etcd-mesos`);
  expect(await choose('/mine', { FORMER_ZK_PATH: '/etcd' })).toBe(`zk://127.0.0.1:${port}/mine`);
  await expect(choose('/etcd-mesos', { FORMER_ZK_PATH: '/etcd' })).rejects.toMatchObject({
    code: 'no-master',
  });
});
