import { mkdtemp, rmdir } from 'node:fs/promises';
import { hasCode } from '../../base/errors.ts';
import type { Leadership, Logger, StateStore, UninstallNote } from '../../base/ports.ts';
import { parseZooKeeperUrl, type ZooKeeperUrl } from '../../base/zookeeper-url.ts';
import type { OldNode } from '../../framework/adoption/old-cluster.ts';
import type { MasterSource } from '../../mesos/master-source.ts';
import { flattenFrameworkName } from '../../protocol/identifiers.ts';
import { orderKeyFileIn } from '../../protocol/options/option-defaults.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { type OrderKey, parseOrderKey } from '../../protocol/signature.ts';
import { createElection } from '../../zookeeper/election.ts';
import { createEndpointsNode, type EndpointsNode } from '../../zookeeper/endpoints-node.ts';
import { childPath, frameworkNodes, parentPath } from '../../zookeeper/nodes.ts';
import { forgetFramework } from '../../zookeeper/tree.ts';
import { createSystemClock } from '../machine/clock.ts';
import { createSystemIds } from '../machine/ids.ts';
import { nearestExisting } from '../machine/make-directory.ts';
import type { AuthorityKeys } from '../tls/authorities.ts';
import { authorityKeysIn, keyFilesIn, keyNodesIn } from './authority-keys.ts';
import { awaitSession, createEnsembles, type Ensembles, mastersOf, validZooKeeperUrl } from './ensembles.ts';
import { openFileStateStore, readLogIn, readRecordIn } from './file-state-store.ts';
import { findOldNodes } from './old-nodes.ts';
import { findOrderKeyFile, noteOrderKeyFile, openOrderKey } from './order-key-file.ts';
import { createOrderKeyNode } from './order-key-node.ts';
import type { PlacedOptions } from './sandbox.ts';
import { readSecretNode } from './secret-node.ts';
import { readZooKeeperCredentials } from './zookeeper-credentials.ts';
import { createZooKeeperStateStore, uninstallNoteInZooKeeper } from './zookeeper-state-store.ts';

/** Finds the Mesos masters, and stores the scheduler's persistent state in files or in ZooKeeper. */
export interface SchedulerState {
  readonly store: StateStore;
  readonly uninstallNote: UninstallNote;
  /**
   * Joins the election for the active scheduler. `url` is the base URL of this scheduler's API. `election` is `null` if
   * the state is stored in files, because the file lock allows only one scheduler.
   */
  readonly election: ((url: string) => Leadership) | null;
  /** The ZooKeeper node that holds the cluster's endpoints, or `null` if the state is stored in files. */
  readonly endpointsNode: EndpointsNode | null;
  /**
   * Waits until ZooKeeper is connected or `signal` aborts. Rejects with a `SchedulerError` after `--master-timeout`.
   * Resolves immediately if the state is stored in files.
   */
  connected(signal: AbortSignal): Promise<void>;
  readonly masters: MasterSource;
  /**
   * Finds ZooKeeper nodes left by an older revision of the DC/OS package. Searches both this scheduler's ensemble and
   * the masters' ensemble.
   */
  readonly findOldNodes: () => Promise<readonly OldNode[]>;
  /**
   * Returns the key that signs orders. Only the active scheduler may call this method, because the call can create the
   * key if no cluster record exists. On failure, rejects with a `StartError` or an `OrderKeyError`.
   */
  orderKey(): Promise<OrderKey>;
  /**
   * Lets a standby save a local copy of the signing key, in case ZooKeeper loses the key. Rejects with the same errors
   * as {@link orderKey}.
   */
  rememberOrderKey(): Promise<void>;
  /** Tells the state that Mesos and the members have accepted this scheduler. Never rejects, and is safe to repeat. */
  onAccepted(): Promise<void>;
  /** The keys of the cluster's CAs. They are kept in the same places as the order key. */
  readonly authorityKeys: AuthorityKeys;
  /** Removes the CAs' keys and the remaining ZooKeeper nodes after `store.clear()`. Idempotent. */
  removeRest(): Promise<void>;
  close(): Promise<void>;
}

/** Rejects with a `StateStoreError` or a `StartError`. */
export async function openSchedulerState(options: PlacedOptions, log: Logger): Promise<SchedulerState> {
  const credentials = options.zkAuthFile === null ? null : await readZooKeeperCredentials(options.zkAuthFile);
  const ensembles = createEnsembles(options.zkSessionTimeoutMs, credentials, log);
  try {
    const masters = mastersOf(options, ensembles, log);
    const state =
      options.zkState === null
        ? await openStateInFiles(options, log)
        : await openStateInZooKeeper(
            options,
            validZooKeeperUrl(options.zkState),
            ensembles,
            credentials !== null,
            log,
          );
    return {
      ...state,
      masters,
      findOldNodes: async () =>
        await findOldNodes({
          frameworkName: options.frameworkName,
          state: options.zkState === null ? null : validZooKeeperUrl(options.zkState),
          masters: parseZooKeeperUrl(options.masterUrls[0] ?? ''),
          connect: (url) => ensembles.at(url),
        }),
      close: async () => {
        await state.close();
        await ensembles.close();
      },
    };
  } catch (error) {
    await ensembles.close();
    throw error;
  }
}

/** Read-only access to the state, which does not disturb a running scheduler. */
export interface StateReader extends Pick<StateStore, 'read'> {
  /** `null` if no cluster record is stored. */
  recordBytes(): Promise<Uint8Array | null>;
  /** Rejects if there is no readable order key. Never creates one. */
  orderKey(): Promise<OrderKey>;
  /** Rejects if a scheduler could not create the state. The test leaves nothing behind after `close`. */
  proveWritable(): Promise<void>;
  /** `null` if no master is configured. */
  readonly masters: MasterSource | null;
  close(): Promise<void>;
}

export async function openStateToRead(options: SchedulerOptions, log: Logger): Promise<StateReader> {
  const { zkAuthFile, zkState, stateDir, frameworkName, masterUrls } = options;
  const credentials = zkAuthFile === null ? null : await readZooKeeperCredentials(zkAuthFile);
  const ensembles = createEnsembles(options.zkSessionTimeoutMs, credentials, log);
  const inZooKeeper = (address: string) => {
    const url = validZooKeeperUrl(address);
    const nodes = frameworkNodes(url.path, flattenFrameworkName(frameworkName));
    return { zooKeeper: ensembles.at(url), nodes, clock: createSystemClock(), ids: createSystemIds(), log };
  };
  return {
    masters: masterUrls.length === 0 ? null : mastersOf(options, ensembles, log),
    orderKey: async () => {
      const shared = zkState === null || options.orderKeyFile !== null ? null : inZooKeeper(zkState);
      // The state directory has a copy, in case ZooKeeper is down or has lost the key.
      const pem = shared && (await readSecretNode(shared, shared.nodes.orderKey).catch(() => null));
      if (pem !== null) return parseOrderKey(pem);
      return await openOrderKey(await findOrderKeyFile(stateDir, options.orderKeyFile), { mayCreate: false });
    },
    recordBytes: async () => {
      if (zkState === null) return (await readRecordIn(stateDir))?.bytes ?? null;
      const store = createZooKeeperStateStore(inZooKeeper(zkState));
      return (await store.load())?.bytes ?? null;
    },
    read: (kind) =>
      zkState === null
        ? readLogIn(stateDir, kind)
        : createZooKeeperStateStore(inZooKeeper(zkState)).read(kind),
    proveWritable: async () => {
      if (zkState === null) return await rmdir(await mkdtemp(`${await nearestExisting(stateDir)}/.probe-`));
      const { zooKeeper, nodes } = inZooKeeper(zkState);
      const session = await zooKeeper.session();
      let node = nodes.base;
      while ((await session.stat(node)) === null) node = parentPath(node) ?? '/';
      await session.create(childPath(node, 'probe-'), new Uint8Array(), {
        ephemeral: true,
        sequential: true,
      });
    },
    close: () => ensembles.close(),
  };
}

type StoredState = Omit<SchedulerState, 'masters' | 'findOldNodes'>;

async function openStateInFiles(
  { stateDir, orderKeyFile, isInSandbox = false }: PlacedOptions,
  log: Logger,
): Promise<StoredState> {
  const store = await openFileStateStore(stateDir);
  if (store.warning !== null) log.warn('state directory', { warning: store.warning });
  const keyFile = orderKeyFile ?? orderKeyFileIn(stateDir);
  let noted: Promise<void> | undefined;
  const authorityKeys = authorityKeysIn({ ...keyFilesIn(stateDir, orderKeyFile), isInSandbox }, [], log);
  return {
    store: {
      ...store,
      save: async (bytes, expectedVersion) => {
        // Only a scheduler that accepts the cluster saves (rule D4). A full disk must not keep it from that.
        noted ??= noteOrderKeyFile(stateDir, keyFile).catch((error: unknown) =>
          log.warn('state directory', { error }),
        );
        await noted;

        return await store.save(bytes, expectedVersion);
      },
    },
    uninstallNote: store.uninstallNote,
    authorityKeys,
    election: null,
    endpointsNode: null,
    connected: () => Promise.resolve(),
    rememberOrderKey: () => Promise.resolve(),
    onAccepted: () => Promise.resolve(),
    orderKey: async () => await openOrderKey(keyFile, { mayCreate: (await store.load()) === null }),
    removeRest: async () => await authorityKeys.keepOnly([]),
    close: () => store.close(),
  };
}

async function openStateInZooKeeper(
  { frameworkName, stateDir, orderKeyFile, masterTimeoutMs, isInSandbox = false }: PlacedOptions,
  url: ZooKeeperUrl,
  ensembles: Ensembles,
  isProtected: boolean,
  log: Logger,
): Promise<StoredState> {
  const zooKeeper = ensembles.at(url);
  const nodes = frameworkNodes(url.path, flattenFrameworkName(frameworkName), isProtected);
  const ids = createSystemIds();
  const clock = createSystemClock();
  const shared = { zooKeeper, nodes, clock, ids, log: log.child({ part: 'zookeeper' }) };
  const store = createZooKeeperStateStore(shared);
  const keyNode = createOrderKeyNode({ ...shared, copyFile: orderKeyFileIn(stateDir), isInSandbox });
  const fromFile = orderKeyFile !== null;
  const sealingKey = fromFile ? async () => await openOrderKey(orderKeyFile, { mayCreate: false }) : null;
  const authorityKeys = authorityKeysIn(
    keyNodesIn(shared, sealingKey),
    [{ ...keyFilesIn(stateDir, orderKeyFile), isInSandbox }],
    log,
  );
  return {
    authorityKeys,
    uninstallNote: uninstallNoteInZooKeeper(shared),
    store: {
      ...store,
      save: async (bytes, expectedVersion) => {
        // Store the signing key before saving the first cluster record. Members cannot be managed without this key.
        if (expectedVersion === null && !fromFile) await keyNode.store();
        return await store.save(bytes, expectedVersion);
      },
    },
    election: (ownUrl) => createElection({ ...shared, url: ownUrl }),
    endpointsNode: createEndpointsNode({ zooKeeper, nodes: store.nodes }),
    onAccepted: store.onAccepted,
    connected: async (signal) => {
      if (masterTimeoutMs > 0) await awaitSession(zooKeeper, masterTimeoutMs, signal);
      if (signal.aborted) return;

      // A standby would learn of a wrong login only from the election, which cannot say what to do about it.
      await store.load().catch((error: unknown) => {
        if (hasCode(error, 'unreadable')) throw error;
      });
    },
    rememberOrderKey: async () => {
      if (!fromFile) await keyNode.remember();
    },
    orderKey: async () => {
      const hasRecord = (await store.load()) !== null;
      return fromFile
        ? await openOrderKey(orderKeyFile, { mayCreate: !hasRecord })
        : await keyNode.open(hasRecord);
    },
    removeRest: async () => {
      await authorityKeys.keepOnly([]);
      await forgetFramework(await zooKeeper.session(), nodes);
    },
    close: () => Promise.resolve(),
  };
}
