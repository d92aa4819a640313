import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { createSystemIds } from '../../../src/runtime/machine/ids.ts';
import { createElection } from '../../../src/zookeeper/election.ts';
import { isTransient } from '../../../src/zookeeper/errors.ts';
import { frameworkNodes } from '../../../src/zookeeper/nodes.ts';
import type { ZooKeeper } from '../../../src/zookeeper/port.ts';
import { lacksZooKeeper } from '../../needs.ts';
import { silentLogger } from '../../silent-logger.ts';
import { clock, until } from '../../wait.ts';
import { startZooKeeperEnsemble, type ZooKeeperEnsemble } from '../../zookeeper-server.ts';
import { connectTo } from './real.ts';

/** The timeout is long so that delays on a busy machine do not expire the session. */
const SESSION_TIMEOUT_MS = 40_000;
const PROGRESS_TIMEOUT_MS = 30_000;

describe.skipIf(lacksZooKeeper())('an ensemble of three', () => {
  let ensemble: ZooKeeperEnsemble;
  let zooKeeper: ZooKeeper;
  beforeAll(async () => {
    ensemble = await startZooKeeperEnsemble();
    const ports = ensemble.servers.map(({ port }) => port);
    zooKeeper = connectTo(ports, { sessionTimeoutMs: SESSION_TIMEOUT_MS });
  });
  afterAll(async () => {
    await zooKeeper.close();
    await ensemble.dispose();
  });

  it('keeps the session, the scheduler’s term and all writes after losing its leader or its quorum', async () => {
    const session = await zooKeeper.session();
    const leadership = createElection({
      zooKeeper,
      nodes: frameworkNodes('/', 'cluster'),
      clock,
      ids: createSystemIds(),
      log: silentLogger,
      url: 'http://127.0.0.1:1',
    });
    const term = await leadership.lead(new AbortController().signal);
    const counting = count(zooKeeper);
    try {
      await counting.awaitProgress();

      const leader = await ensemble.leader();
      await leader.stop();
      await counting.awaitProgress();
      await leader.start();
      expect((await ensemble.leader()).port).not.toBe(leader.port);

      const [one, other] = ensemble.servers;
      await Promise.all([one?.stop(), other?.stop()]);
      // The remaining server answers reads until it notices that it has lost its quorum.
      await until('reads to fail', PROGRESS_TIMEOUT_MS, () =>
        zooKeeper
          .session({ waitMs: 500 })
          .then((current) => current.get('/'))
          .then(() => false, isTransient),
      );
      await Promise.all([one?.start(), other?.start()]);
      await counting.awaitProgress();

      expect((await zooKeeper.session()).id).toBe(session.id);
      expect(term.holds()).toBe(true);
    } finally {
      await counting.end();
    }
  });
});

/** Keeps incrementing a counter in a node until `end` is called. */
function count(zooKeeper: ZooKeeper): { awaitProgress(): Promise<void>; end(): Promise<void> } {
  const path = '/count';
  let written = 0;
  let over = false;
  const increment = async (): Promise<void> => {
    const session = await zooKeeper.session({ waitMs: 1_000 });
    const { data, stat } = await session.get(path);
    const found = Number(Buffer.from(data).toString('utf8'));
    // The counter may be higher than expected, because a write can succeed even if its response is lost.
    if (found < written) throw new Error(`wrote ${written} but read back ${found}`);
    await session.set(path, Buffer.from(String(found + 1)), stat.version);
    written = found + 1;
  };
  const run = async (): Promise<void> => {
    await (await zooKeeper.session()).create(path, Buffer.from('0'));
    while (!over) {
      try {
        await increment();
      } catch (error) {
        if (!isTransient(error)) throw error;
        await clock.sleep(20);
      }
    }
  };
  const running = run();
  // Avoid an unhandled rejection. The methods below rethrow the error.
  running.catch(() => undefined);
  return {
    awaitProgress: async () => {
      const before = written;
      await Promise.race([
        running,
        until('writes continue', PROGRESS_TIMEOUT_MS, () => written > before + 10),
      ]);
    },
    end: async () => {
      over = true;
      await running;
    },
  };
}
