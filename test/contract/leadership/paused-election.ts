import type { Leadership } from '../../../src/base/ports.ts';
import { createSystemIds } from '../../../src/runtime/machine/ids.ts';
import { createElection } from '../../../src/zookeeper/election.ts';
import { frameworkNodes } from '../../../src/zookeeper/nodes.ts';
import type { ZooKeeper } from '../../../src/zookeeper/port.ts';
import { silentLogger } from '../../silent-logger.ts';
import { clock } from '../../wait.ts';

/** Creates the candidate at `url` for the election in paused-leader.test.ts. */
export function pausedElection(zooKeeper: ZooKeeper, url: string): Leadership {
  return createElection({
    zooKeeper,
    nodes: frameworkNodes('/', 'paused'),
    clock,
    ids: createSystemIds(),
    log: silentLogger,
    url,
  });
}
