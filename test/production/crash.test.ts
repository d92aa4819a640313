import { join } from 'node:path';
import { describe } from 'vitest';
import { parseRecord } from '../../src/protocol/record/stored-record.ts';
import { createSystemClock } from '../../src/runtime/machine/clock.ts';
import { createSystemIds } from '../../src/runtime/machine/ids.ts';
import { openZooKeeperStateStore } from '../../src/runtime/state/zookeeper-state-store.ts';
import { frameworkNodes } from '../../src/zookeeper/nodes.ts';
import { connectTo } from '../contract/zookeeper/real.ts';
import { crashTrial } from '../e2e/crash-trial.ts';
import { lacksZooKeeper } from '../needs.ts';
import { silentLogger } from '../silent-logger.ts';
import { startZooKeeper } from '../zookeeper-server.ts';

/** The shortest allowed session timeout. After each crash, the next scheduler waits this long to become active. */
const SESSION_MS = 2_000;

/** The same test as `test/e2e/crash.test.ts`, with the state in ZooKeeper instead of a file. */
describe.skipIf(lacksZooKeeper())('with ZooKeeper', () => {
  crashTrial(async (directory) => {
    const server = await startZooKeeper();
    const zooKeeper = connectTo([server.port]);
    const nodes = frameworkNodes('/etcd-mesos', 'etcd');
    const clock = createSystemClock();
    const ids = createSystemIds();
    const shared = { zooKeeper, nodes, clock, ids, log: silentLogger };
    const store = await openZooKeeperStateStore(shared);
    return {
      args: [
        ...['--zk-framework-persist', `zk://${server.address}/etcd-mesos`],
        ...['--zk-session-timeout', `${SESSION_MS}ms`, '--state-dir', join(directory, 'state')],
      ],
      record: async () => {
        const stored = await store.load();
        if (stored === null) throw new Error('no record is stored');
        return parseRecord(stored.bytes);
      },
      close: async () => {
        await zooKeeper.close();
        await server.dispose();
      },
    };
  });
});
