import path from 'node:path';
import { CodedError, describeError, hasCode } from '../../base/errors.ts';
import { joinMessages, option, sentences } from '../../base/message.ts';
import { type Logger, StateStoreError } from '../../base/ports.ts';
import { replaceFile } from '../../member/durable-file.ts';
import { createOrderKey, type OrderKey, parseOrderKey } from '../../protocol/signature.ts';
import { isCode, isTransient, ZooKeeperError } from '../../zookeeper/errors.ts';
import type { FrameworkNodes } from '../../zookeeper/nodes.ts';
import { makeDirectory } from '../machine/make-directory.ts';
import { readTextFile } from '../machine/text-file.ts';
import { StartError } from '../start-error.ts';
import { readSecretNode, type SecretNodes, writeSecretNode } from './secret-node.ts';

/**
 * Keeps the order-signing key in a ZooKeeper node that all schedulers share. Each scheduler also keeps a copy in memory
 * and in a file, so that the node can be recreated after data loss in ZooKeeper.
 *
 * Transient failures reject with a `StateStoreError` (`unavailable`). Other failures reject with an `OrderKeyError` or
 * a {@link StartError} (`order-key-missing` or `state-unusable`).
 */
export interface OrderKeyNode {
  /**
   * Returns the key that signs orders. If a cluster record exists, the key in ZooKeeper takes precedence. Otherwise the
   * local copy takes precedence, because running members may still trust it. If there is neither a record nor a key, a
   * new key is generated. Call {@link store} to save the returned key.
   */
  open(hasRecord: boolean): Promise<OrderKey>;
  /** Writes the key returned by `open` to ZooKeeper. Call this before saving the first cluster record. */
  store(): Promise<void>;
  /** Saves a local copy of the key from ZooKeeper. Call this only if a cluster record exists. */
  remember(): Promise<void>;
}

export interface OrderKeyNodeOptions extends SecretNodes {
  readonly copyFile: string;
  /** If so, `copyFile` is never written. */
  readonly isInSandbox?: boolean;
  readonly log: Logger;
}

export function createOrderKeyNode(options: OrderKeyNodeOptions): OrderKeyNode {
  const { nodes, copyFile, log } = options;
  let copy: string | null = null;
  let opened: string | null = null;
  let hasWarned = false;

  const read = async (): Promise<string | null> => await readSecretNode(options, nodes.orderKey);
  const write = async (pem: string): Promise<void> => {
    await writeSecretNode(options, nodes.orderKey, pem);
    log.info('order key stored in zookeeper', { node: nodes.orderKey });
  };
  const makeCopies = async (pem: string): Promise<void> => {
    parseOrderKey(pem);
    if (copy === pem) return;
    copy = pem;
    if (!options.isInSandbox) await writeCopy(copyFile, pem, log);
  };
  /** Reads the key from ZooKeeper. If the key's node is missing, recreates the node from the local copy. */
  const readOrRestore = async (): Promise<string> => {
    const stored = await read();
    if (stored !== null) return stored;
    const known = copy ?? (await readCopy(copyFile));
    if (known === null) throw missing(nodes);
    parseOrderKey(known);
    await write(known);
    return known;
  };
  const warnOnce = (): void => {
    if (nodes.isProtected || hasWarned) return;
    hasWarned = true;
    log.warn('anyone can read the order key in zookeeper', {
      node: nodes.orderKey,
      hint: 'anyone with this key can control the members; set --zk-auth-file to protect it',
    });
  };

  return {
    open: async (hasRecord) =>
      await withStateErrors(async () => {
        warnOnce();
        if (hasRecord) {
          opened = await readOrRestore();
          await makeCopies(opened);
        } else {
          opened = copy ?? (await readCopy(copyFile)) ?? (await read()) ?? createOrderKey().pem;
        }
        return parseOrderKey(opened);
      }),
    store: async () =>
      await withStateErrors(async () => {
        if (opened === null) return;
        if ((await read()) !== opened) await write(opened);
        await makeCopies(opened);
      }),
    remember: async () =>
      await withStateErrors(async () => {
        const stored = await read();
        if (stored !== null) await makeCopies(stored);
      }),
  };
}

async function withStateErrors<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof ZooKeeperError)) throw error;
    if (isTransient(error)) {
      const message = `cannot access the order key in ZooKeeper: ${describeError(error)}`;
      throw new StateStoreError('unavailable', message, { cause: error });
    }
    throw new StartError(
      'state-unusable',
      `the order key in ZooKeeper cannot be used: ${describeError(error)}`,
      {
        cause: error,
        hint: isCode(error, 'no-auth')
          ? sentences`Access to the node was denied. Set ${option('--zk-auth-file')} to a file with the correct credentials.`
          : 'Check the ZooKeeper addresses, and that a majority of the servers are running.',
      },
    );
  }
}

function missing(nodes: FrameworkNodes): StartError {
  return new StartError(
    'order-key-missing',
    `the existing cluster's order key ${nodes.orderKey} is missing from ZooKeeper`,
    {
      hint: joinMessages([
        sentences`The members only accept orders that are signed with this key. Set ${option('--order-key-file')} to a copy of it. `,
        'If the key is lost, delete the cluster record from ZooKeeper, start again, and follow the message.',
      ]),
    },
  );
}

/** Reads the local fallback copy of the key. Returns `null` if the file is missing or damaged. */
async function readCopy(file: string): Promise<string | null> {
  try {
    const pem = await readTextFile(file);
    parseOrderKey(pem);
    return pem;
  } catch (cause) {
    if (cause instanceof CodedError || hasCode(cause, 'ENOENT') || hasCode(cause, 'ENOTDIR')) return null;
    throw new StartError('state-unusable', `the order key ${file} cannot be read: ${describeError(cause)}`, {
      cause,
      hint: 'Running members may trust only this key. Make the file readable, or move it away.',
    });
  }
}

/** Saves a local copy of the key. A failure is logged and does not prevent the scheduler from starting. */
async function writeCopy(file: string, pem: string, log: Logger): Promise<void> {
  try {
    if ((await readCopy(file)) === pem) return;
    await makeDirectory(path.dirname(file), { mode: 0o700 });
    await replaceFile(file, Buffer.from(pem, 'utf8'));
  } catch (error) {
    log.warn('failed to save a copy of the order key', { file, error });
  }
}
