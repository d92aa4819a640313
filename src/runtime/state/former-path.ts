import { describeError } from '../../base/errors.ts';
import { type Logger, StateStoreError } from '../../base/ports.ts';
import { formatZooKeeperUrl } from '../../base/zookeeper-url.ts';
import { flattenFrameworkName } from '../../protocol/identifiers.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { FORMER_PATH_VARIABLE, PACKAGE_ZK_PATH } from '../../protocol/options/package-app.ts';
import { isCode } from '../../zookeeper/errors.ts';
import { frameworkNodes } from '../../zookeeper/nodes.ts';
import type { ZooKeeperSession } from '../../zookeeper/port.ts';
import { awaitSession, connectZooKeeper, validZooKeeperUrl } from './ensembles.ts';
import { readZooKeeperCredentials } from './zookeeper-credentials.ts';

/**
 * Keeps a DC/OS service at the package's former default path in ZooKeeper if its state is there. Cosmos does not store
 * defaults, so an update of the package gives such a service the new path. Rejects with a `SchedulerError` or a
 * `StateStoreError` if ZooKeeper cannot tell.
 */
export async function withFormerPath(
  options: SchedulerOptions,
  environment: Readonly<Record<string, string | undefined>>,
  log: Logger,
  signal: AbortSignal,
): Promise<SchedulerOptions> {
  const formerPath = environment[FORMER_PATH_VARIABLE];
  const url = options.zkState === null ? null : validZooKeeperUrl(options.zkState);
  if (formerPath === undefined || url?.path !== PACKAGE_ZK_PATH) return options;
  const credentials = options.zkAuthFile === null ? null : await readZooKeeperCredentials(options.zkAuthFile);
  const zooKeeper = connectZooKeeper(url.servers, options.zkSessionTimeoutMs, credentials, log);
  try {
    const session = await awaitSession(zooKeeper, options.masterTimeoutMs, signal);
    if (session === null) throw signal.reason;
    const found = await pathWithState(session, [url.path, formerPath], options.frameworkName);
    if (found !== formerPath) return options;
    const zkState = formatZooKeeperUrl({ ...url, path: formerPath });
    log.info('the state stays at the former default path', { url: zkState });
    return { ...options, zkState };
  } finally {
    await zooKeeper.close();
  }
}

/**
 * Returns the first path that holds the framework's record. Without a record, the order key decides, because an adoption
 * needs it, and then the note of an uninstall. Returns `null` if no path has any of them.
 */
export async function pathWithState(
  session: ZooKeeperSession,
  paths: readonly string[],
  frameworkName: string,
): Promise<string | null> {
  for (const node of ['record', 'orderKey', 'uninstalled'] as const) {
    for (const path of paths) {
      if (await exists(session, frameworkNodes(path, flattenFrameworkName(frameworkName))[node])) return path;
    }
  }
  return null;
}

async function exists(session: ZooKeeperSession, node: string): Promise<boolean> {
  try {
    return (await session.stat(node)) !== null;
  } catch (cause) {
    // Newer servers check the ACL here, but only of a node that exists.
    if (isCode(cause, 'no-auth')) return true;
    throw new StateStoreError(
      'unavailable',
      `cannot look for the ZooKeeper node ${node}: ${describeError(cause)}`,
      {
        cause,
        hint: 'Check that a majority of the ZooKeeper servers are running, and start the scheduler again.',
      },
    );
  }
}
