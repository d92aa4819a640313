import { expect, it } from 'vitest';
import { parseZooKeeperUrl } from '../../../src/base/zookeeper-url.ts';
import { findOldNodes } from '../../../src/runtime/state/old-nodes.ts';
import { CREATOR_ACL, OPEN_ACL } from '../../../src/zookeeper/port.ts';
import { ensureNode } from '../../../src/zookeeper/tree.ts';
import { createMemoryZooKeeper } from '../../sim/memory-zookeeper.ts';
import { createVirtualClock } from '../../sim/virtual-clock.ts';

async function search(
  paths: readonly string[],
  { frameworkName = 'etcd', acl = OPEN_ACL, isCut = false } = {},
) {
  const clock = createVirtualClock({ settleTurns: 3 });
  const server = createMemoryZooKeeper(clock);
  const owner = server.client({ timeoutMs: 10_000, credentials: { user: 'old', password: 'secret' } });
  const session = await owner.zooKeeper.session();
  for (const path of paths) {
    await ensureNode(session, path, { base: path, acl });
    await session.set(path, Buffer.from('id-1'), null);
  }
  const reader = server.client({ timeoutMs: 10_000 });
  if (isCut) reader.cut();
  const urls = { state: parseZooKeeperUrl('zk://zk/custom'), masters: parseZooKeeperUrl('zk://zk/mesos') };
  return await clock.during(
    findOldNodes({ frameworkName, ...urls, connect: () => reader.zooKeeper }),
    60_000,
  );
}

it.each(['/etcd/etcd_framework_id', '/custom/etcd_framework_id'])(
  'reads the framework ID in %s',
  async (path) => {
    expect(await search([path])).toEqual([
      { url: `zk://zk:2181${path}`, revision: '0 or 1', frameworkId: 'id-1' },
    ]);
  },
);

it('finds revision 2 of a service in a folder', async () => {
  expect(await search(['/dcos-service-dev__etcd/FrameworkID'], { frameworkName: '/dev/etcd' })).toMatchObject(
    [{ revision: '2' }],
  );
});

it('ignores other names, and what an uninstall of revision 2 leaves behind', async () => {
  expect(await search(['/etcd/other_framework_id', '/dcos-service-etcd/lock'])).toEqual([]);
});

it('reports a node that it may not read', async () => {
  expect(await search(['/etcd/etcd_framework_id'], { acl: CREATOR_ACL })).toMatchObject([
    { frameworkId: null },
  ]);
});

it('does not mistake an unreachable ZooKeeper for an empty one', async () => {
  await expect(search([], { isCut: true })).rejects.toMatchObject({ code: 'unavailable' });
});
