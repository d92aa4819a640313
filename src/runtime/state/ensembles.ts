import { assert } from '../../base/assert.ts';
import { describeError } from '../../base/errors.ts';
import { option, sentences } from '../../base/message.ts';
import type { Logger } from '../../base/ports.ts';
import { isZooKeeperUrl, parseZooKeeperUrl, type ZooKeeperUrl } from '../../base/zookeeper-url.ts';
import { SchedulerError } from '../../framework/scheduler-error.ts';
import { createFixedMasterSource, type MasterSource } from '../../mesos/master-source.ts';
import { createZooKeeperMasters } from '../../mesos/zookeeper-masters.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { createZooKeeper } from '../../zookeeper/client.ts';
import { isCode } from '../../zookeeper/errors.ts';
import {
  type DigestCredentials,
  SESSION_WAIT_MS,
  type ZooKeeper,
  type ZooKeeperSession,
} from '../../zookeeper/port.ts';
import { createSystemClock } from '../machine/clock.ts';
import { createSystemRandom } from '../machine/random.ts';
import { createSockets } from '../machine/sockets.ts';

/** Opens one session per ZooKeeper ensemble, even if several options refer to the same ensemble. */
export interface Ensembles {
  at(url: ZooKeeperUrl): ZooKeeper;
  close(): Promise<void>;
}

export function createEnsembles(
  sessionTimeoutMs: number,
  credentials: DigestCredentials | null,
  log: Logger,
): Ensembles {
  const open = new Map<string, ZooKeeper>();
  return {
    at: ({ servers }) => {
      const name = servers
        .map(({ host, port }) => `${host}:${port}`)
        .toSorted()
        .join(',');
      const zooKeeper = open.get(name) ?? connectZooKeeper(servers, sessionTimeoutMs, credentials, log);
      open.set(name, zooKeeper);
      return zooKeeper;
    },
    close: async () => {
      await Promise.all([...open.values()].map(async (zooKeeper) => await zooKeeper.close()));
    },
  };
}

export function connectZooKeeper(
  servers: ZooKeeperUrl['servers'],
  sessionTimeoutMs: number,
  credentials: DigestCredentials | null,
  log: Logger,
): ZooKeeper {
  return createZooKeeper({
    sockets: createSockets(),
    clock: createSystemClock(),
    random: createSystemRandom(),
    log: log.child({ part: 'zookeeper' }),
    servers,
    sessionTimeoutMs,
    credentials,
  });
}

/**
 * Waits for the first session. Returns `null` if `signal` aborts.
 * @param timeoutMs the time after which this rejects with a `SchedulerError`, or 0 to wait forever
 */
export async function awaitSession(
  zooKeeper: ZooKeeper,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<ZooKeeperSession | null> {
  for (;;) {
    try {
      return await zooKeeper.session({ signal, waitMs: timeoutMs || SESSION_WAIT_MS });
    } catch (cause) {
      if (isCode(cause, 'aborted')) return null;
      if (!isCode(cause, 'not-connected')) throw cause;
      if (timeoutMs === 0) continue;
      throw new SchedulerError(
        'no-master',
        `cannot determine which scheduler is active: ${describeError(cause)}`,
        {
          cause,
          hint: sentences`Check ${option('--zk-framework-persist')}, or raise ${option('--master-timeout')}.`,
        },
      );
    }
  }
}

export function mastersOf(
  { masterUrls, masterCaFile }: Pick<SchedulerOptions, 'masterUrls' | 'masterCaFile'>,
  ensembles: Ensembles,
  log: Logger,
): MasterSource {
  const [first = ''] = masterUrls;
  if (!isZooKeeperUrl(first)) return createFixedMasterSource(masterUrls.join(','));
  const url = validZooKeeperUrl(first);
  return createZooKeeperMasters({
    zooKeeper: ensembles.at(url),
    path: url.path,
    // Masters do not publish their URL scheme in ZooKeeper, so assume HTTPS if --master-ca-file is set.
    scheme: masterCaFile === null ? 'http' : 'https',
    clock: createSystemClock(),
    log: log.child({ part: 'masters' }),
  });
}

export function validZooKeeperUrl(url: string): ZooKeeperUrl {
  const parts = parseZooKeeperUrl(url);
  assert(parts !== null, 'zk:// addresses must have been validated during option parsing');
  return parts;
}
