import { backoffMs } from '../../base/backoff.ts';
import { DeadlineError, orAborted, startDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import { option, readHint, sentences } from '../../base/message.ts';
import {
  type Clock,
  type Ids,
  LOG_ENTRIES_MAX,
  LOG_ENTRY_BYTES_MAX,
  LOG_KINDS,
  type Logger,
  type LogKind,
  type StateStore,
  StateStoreError,
  type UninstallNote,
} from '../../base/ports.ts';
import { RECORD_BYTES_MAX } from '../../protocol/record/stored-record.ts';
import { isCode, isTransient, ZooKeeperError } from '../../zookeeper/errors.ts';
import { childPath, type FrameworkNodes, protectedWhile, sequenceOf } from '../../zookeeper/nodes.ts';
import type { ZooKeeper, ZooKeeperSession } from '../../zookeeper/port.ts';
import { createNode, ensureNode, isOpenToAll, removeTree, restrictTree } from '../../zookeeper/tree.ts';
import { decodeStateFile, decodeUninstallNote, encodeStateFile } from './state-header.ts';

export interface ZooKeeperStateStoreOptions {
  readonly zooKeeper: ZooKeeper;
  readonly nodes: FrameworkNodes;
  readonly clock: Clock;
  readonly ids: Ids;
  readonly log: Logger;
}

export interface ZooKeeperStateStore extends StateStore {
  /** The framework's nodes, with the ACL that a new one without a secret gets at present. */
  readonly nodes: FrameworkNodes;
  /** Tells the store that Mesos and the members have accepted this scheduler. Never rejects, and is safe to repeat. */
  onAccepted(): Promise<void>;
}

/** A log may exceed {@link LOG_ENTRIES_MAX} by this many entries before its oldest entries are removed. */
const LOG_SLACK_ENTRIES = 20;
const PARALLEL_READS = 32;
/** Time limit for an operation, including retries. */
const DEADLINE_MS = 15_000;
const RETRIES_MAX = 5;
/** The delay before the first retry. The delay doubles with each retry. */
const RETRY_FIRST_MS = 50;
const RETRY_MAX_MS = 10_000;
/** The record node has one child, named with this prefix and a UUID. A new UUID shows that the record was recreated. */
const LIFE_PREFIX = 'life-';

/**
 * Stores the cluster record in ZooKeeper:
 *
 *     <base>/record                   the record, with a checksum
 *     <base>/record/life-<uuid>       a marker that is created and removed together with the record
 *     <base>/logs/<kind>/<number>     a log entry
 *
 * A record version combines the marker's name with the record node's ZooKeeper version. Each save checks both in one
 * transaction, so the save fails if the record was deleted and recreated in the meantime.
 *
 * If credentials are configured, the first save restricts access to the nodes that are unprotected. An open record stays
 * open until Mesos and the members have accepted the scheduler. So one that refuses the cluster, or is refused, cannot
 * lock out the cluster's own (rule D4).
 */
export function createZooKeeperStateStore(given: ZooKeeperStateStoreOptions): ZooKeeperStateStore {
  let mustRestrict = given.nodes.isProtected;
  let isFoundOpen = false;
  let isAccepted = false;

  const nodes = protectedWhile(given.nodes, () => isAccepted || !isFoundOpen);
  const options = { ...given, nodes };

  const restrictIfDue = async (): Promise<void> => {
    if (!mustRestrict || !nodes.isProtected) return;

    await restrictNodes(options);
    mustRestrict = false;
  };

  return {
    nodes,
    onAccepted: async () => {
      if (isAccepted) return;

      isAccepted = true;
      await restrictIfDue().catch((error: unknown) =>
        options.log.warn('the zookeeper nodes stay unprotected until the next save', { error }),
      );
    },
    load: () => inSession(options, isTransient, (session) => loadRecord(session, nodes.record)),
    save: async (bytes, expectedVersion) => {
      if (bytes.byteLength > RECORD_BYTES_MAX) throw tooLarge(bytes.byteLength);

      if (mustRestrict)
        isFoundOpen = await inSession(options, isTransient, (session) => isOpenToAll(session, nodes.record));
      await restrictIfDue();

      return await inSession(options, isSafeToRetry, async (session) =>
        expectedVersion === null
          ? await createRecord(session, options, bytes)
          : await replaceRecord(session, nodes.record, bytes, expectedVersion),
      );
    },
    append: async (kind, entry) => {
      const text = JSON.stringify(entry);
      if (Buffer.byteLength(text) > LOG_ENTRY_BYTES_MAX) throw tooLarge(Buffer.byteLength(text));
      await inSession(options, isSafeToRetry, (session) => appendEntry(session, options, kind, text));
    },
    read: (kind) =>
      inSession(options, isTransient, (session) => readEntries(session, logFolder(nodes, kind))),
    clear: () =>
      inSession(options, isTransient, async (session) => {
        // Remove the cluster record last, so that a crash cannot leave logs behind without their record.
        for (const kind of LOG_KINDS) await removeTree(session, logFolder(nodes, kind));
        await removeTree(session, nodes.logs);
        await removeRecord(session, nodes.record);
      }),
  };
}

async function restrictNodes(options: ZooKeeperStateStoreOptions): Promise<void> {
  const open = await inSession(options, isTransient, (session) => restrictTree(session, options.nodes));
  if (open.length === 0) return;

  options.log.warn('found unprotected zookeeper nodes and restricted their ACLs', {
    count: open.length,
    nodes: open.slice(0, 10),
  });
}

/** Keeps the note in the node `<base>/uninstalled`. Every operation is safe to repeat. */
export function uninstallNoteInZooKeeper(options: ZooKeeperStateStoreOptions): UninstallNote {
  const { nodes } = options;
  const path = nodes.uninstalled;
  return {
    place: path,
    load: () =>
      inSession(options, isTransient, async (session) => {
        try {
          return decodeUninstallNote((await session.get(path)).data, path);
        } catch (error) {
          if (isCode(error, 'no-node')) return null;
          throw error;
        }
      }),
    save: (bytes) =>
      inSession(options, isTransient, async (session) => {
        const data = encodeStateFile({ version: 1, bytes });
        try {
          await createNode(session, path, nodes, { data });
        } catch (error) {
          if (!isCode(error, 'node-exists')) throw error;
          await session.set(path, data, null);
        }
      }),
    remove: () => inSession(options, isTransient, (session) => removeTree(session, path)),
  };
}

const logFolder = (nodes: FrameworkNodes, kind: LogKind): string => childPath(nodes.logs, kind);

// --- the record --------------------------------------------------------------------------------------------------

async function loadRecord(
  session: ZooKeeperSession,
  path: string,
): Promise<{ bytes: Uint8Array; version: string } | null> {
  try {
    // Read the `life-*` marker before the data. If the record is recreated between the two reads, the returned version
    // contains the old marker. The next save then fails instead of overwriting the new record.
    const [life, ...others] = await livesOf(session, path);
    const { data, stat } = await session.get(path);
    if (life === undefined || others.length > 0)
      throw corrupt(
        path,
        `expected one child node named life-*, but found ${others.length + (life === undefined ? 0 : 1)}`,
      );
    return { bytes: decodeStateFile(data, path).bytes, version: `${life}.${stat.version}` };
  } catch (error) {
    if (isCode(error, 'no-node')) return null;
    throw error;
  }
}

async function createRecord(
  session: ZooKeeperSession,
  { nodes, ids }: ZooKeeperStateStoreOptions,
  bytes: Uint8Array,
): Promise<string> {
  const { acl } = nodes;
  const life = `${LIFE_PREFIX}${ids.uuid()}`;
  await ensureNode(session, nodes.base, nodes);
  try {
    await session.multi([
      { kind: 'create', path: nodes.record, data: encodeStateFile({ version: 1, bytes }), acl },
      { kind: 'create', path: childPath(nodes.record, life), data: new Uint8Array(), acl },
    ]);
  } catch (error) {
    if (isCode(error, 'node-exists')) throw conflict(nodes.record, null, error);
    throw error;
  }
  return `${life}.0`;
}

async function replaceRecord(
  session: ZooKeeperSession,
  path: string,
  bytes: Uint8Array,
  expectedVersion: string,
): Promise<string> {
  const [, life, number] = /^(life-[0-9a-f-]{1,64})\.(\d{1,10})$/.exec(expectedVersion) ?? [];
  if (life === undefined) throw conflict(path, expectedVersion);
  const version = Number(number);
  try {
    await session.multi([
      { kind: 'check', path: childPath(path, life), version: null },
      { kind: 'set', path, data: encodeStateFile({ version: version + 2, bytes }), version },
    ]);
  } catch (error) {
    if (isCode(error, 'no-node', 'bad-version')) throw conflict(path, expectedVersion, error);
    throw error;
  }
  return `${life}.${version + 1}`;
}

async function removeRecord(session: ZooKeeperSession, path: string): Promise<void> {
  try {
    const lives = await livesOf(session, path);
    await session.multi([
      ...lives.map((life) => ({ kind: 'remove' as const, path: childPath(path, life), version: null })),
      { kind: 'remove', path, version: null },
    ]);
  } catch (error) {
    if (!isCode(error, 'no-node')) throw error;
  }
}

async function livesOf(session: ZooKeeperSession, path: string): Promise<readonly string[]> {
  return (await session.children(path)).filter((name) => name.startsWith(LIFE_PREFIX));
}

// --- the logs ----------------------------------------------------------------------------------------------------

async function appendEntry(
  session: ZooKeeperSession,
  { nodes }: ZooKeeperStateStoreOptions,
  kind: LogKind,
  text: string,
): Promise<void> {
  const folder = logFolder(nodes, kind);
  const data = encodeStateFile({ version: 1, bytes: Buffer.from(text, 'utf8') });
  await createNode(session, childPath(folder, 'entry-'), nodes, { data, sequential: true });
  const names = await entryNames(session, folder).catch(() => []);
  if (names.length <= LOG_ENTRIES_MAX + LOG_SLACK_ENTRIES) return;
  for (const name of names.slice(0, -LOG_ENTRIES_MAX)) {
    // A failed deletion is harmless. The new entry is already stored, and the next append retries the cleanup.
    await session.remove(childPath(folder, name), null).catch(() => undefined);
  }
}

async function readEntries(session: ZooKeeperSession, folder: string): Promise<readonly string[]> {
  const names = (await entryNames(session, folder)).slice(-LOG_ENTRIES_MAX);
  const entries: string[] = [];
  for (let at = 0; at < names.length; at += PARALLEL_READS) {
    const batch = names.slice(at, at + PARALLEL_READS);
    entries.push(
      ...(await Promise.all(batch.map((name) => readEntry(session, childPath(folder, name))))).flat(),
    );
  }
  return entries;
}

/** Returns an empty array if the entry is damaged or has been removed. */
async function readEntry(session: ZooKeeperSession, path: string): Promise<readonly string[]> {
  try {
    const { data } = await session.get(path);
    const entry: unknown = JSON.parse(Buffer.from(decodeStateFile(data, path).bytes).toString('utf8'));
    return typeof entry === 'string' ? [entry] : [];
  } catch (error) {
    if (isCode(error, 'no-node') || error instanceof StateStoreError) return [];
    throw error;
  }
}

/** Returns the entry names, oldest first. */
async function entryNames(session: ZooKeeperSession, folder: string): Promise<readonly string[]> {
  try {
    const names = await session.children(folder);
    return names.toSorted((left, right) => (sequenceOf(left) < sequenceOf(right) ? -1 : 1));
  } catch (error) {
    if (isCode(error, 'no-node')) return [];
    throw error;
  }
}

// --- sessions and errors -----------------------------------------------------------------------------------------

/** Whether a failed write definitely had no effect and is therefore safe to retry. */
function isSafeToRetry(error: unknown): boolean {
  return isTransient(error) && error.code !== 'connection-lost';
}

/** Calls `work` with a connected session, and retries if `canRetry` returns true for the error. */
async function inSession<T>(
  { zooKeeper, nodes, clock }: Pick<ZooKeeperStateStoreOptions, 'zooKeeper' | 'nodes' | 'clock'>,
  canRetry: (error: unknown) => boolean,
  work: (session: ZooKeeperSession) => Promise<T>,
): Promise<T> {
  const deadline = startDeadline(clock, DEADLINE_MS, NEVER);
  const { signal } = deadline;
  try {
    for (let tries = 0; ; tries += 1) {
      try {
        return await orAborted(signal, zooKeeper.session({ signal }).then(work));
      } catch (error) {
        if (tries >= RETRIES_MAX || signal.aborted || !canRetry(error)) throw error;
        await clock.sleep(backoffMs(tries + 1, RETRY_FIRST_MS, RETRY_MAX_MS), signal);
      }
    }
  } catch (error) {
    throw stateStoreError(nodes.base, error);
  } finally {
    deadline.release();
  }
}
const NEVER = new AbortController().signal;

function stateStoreError(path: string, error: unknown): unknown {
  if (!(error instanceof ZooKeeperError)) {
    return error instanceof DeadlineError
      ? new StateStoreError(
          'unavailable',
          `a ZooKeeper request for ${path} got no response within ${DEADLINE_MS / 1000} s`,
        )
      : error;
  }
  const message = `the ZooKeeper node ${path} cannot be used: ${describeError(error)}`;
  if (isCode(error, 'no-auth', 'auth-failed')) {
    return new StateStoreError('unreadable', message, {
      cause: error,
      hint: sentences`Access to the nodes was denied. Set ${option('--zk-auth-file')} to a file with the correct credentials.`,
    });
  }
  return new StateStoreError('unavailable', message, {
    cause: error,
    hint: readHint(error) ?? 'Check the ZooKeeper addresses, and that a majority of the servers are running.',
  });
}

function conflict(path: string, expected: string | null, cause?: unknown): StateStoreError {
  const name = expected === null ? 'no record' : `version ${expected}`;
  return new StateStoreError('conflict', `${path} has changed since it was last read (expected ${name})`, {
    cause,
  });
}

function corrupt(path: string, problem: string): StateStoreError {
  return new StateStoreError('corrupt', `the node ${path} is damaged: ${problem}`, {
    hint: sentences`Remove the node and its children, then start with ${option('--bootstrap', 'adopt')}. Keep the members running.`,
  });
}

function tooLarge(sizeBytes: number): StateStoreError {
  return new StateStoreError(
    'too-large',
    `cannot store ${sizeBytes} bytes in ZooKeeper: the value is too large`,
  );
}
