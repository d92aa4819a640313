import * as z from 'zod';
import { orAborted } from '../base/deadline.ts';
import type { Clock, Ids, Leadership, LeadershipTerm, Logger } from '../base/ports.ts';
import { isCode, isTransient, ZooKeeperError } from './errors.ts';
import { childPath, type FrameworkNodes, sequenceOf } from './nodes.ts';
import type { ZooKeeper, ZooKeeperSession } from './port.ts';
import { createNode, removeIfEmpty } from './tree.ts';

export interface ElectionOptions {
  readonly zooKeeper: ZooKeeper;
  readonly nodes: FrameworkNodes;
  readonly clock: Clock;
  readonly ids: Ids;
  readonly log: Logger;
  /** The base URL of this scheduler's API. Standbys forward requests there while this scheduler is active. */
  readonly url: string;
}

/**
 * The active scheduler steps down when one third of its session timeout remains. This safety margin covers one
 * heartbeat interval, plus the time that a ZooKeeper follower needs to forward the heartbeat to the ZooKeeper leader.
 * Forwarding takes at most a quarter of the session timeout (half of ZooKeeper's `tickTime`).
 */
const MARGIN_DIVISOR = 3;
/** Delay between retries while the client reconnects. */
const RETRY_MS = 200;
/** The maximum number of attempts to remove this scheduler's election node. */
const WITHDRAWALS_MAX = 50;

const candidateSchema = z.object({ url: z.string().max(2_000) });

/**
 * Elects the active scheduler using ephemeral sequential nodes. The candidate with the lowest sequence number wins. The
 * other candidates each watch the preceding node and the winner's node. Each node name includes the candidate ID, so
 * that a candidate can find its node even if the response to its create request was lost.
 */
export function createElection(options: ElectionOptions): Leadership {
  const { zooKeeper, clock, log } = options;
  const candidate: Candidate = { ...options, id: options.ids.uuid(), leaderUrl: null };
  return {
    async lead(signal) {
      let session: ZooKeeperSession | null = null;
      for (;;) {
        try {
          session = await zooKeeper.session({ signal });
          const path = await becomeFirst(candidate, session, signal);
          const term = startTerm(candidate, session, path);
          if (term !== null) return term;
        } catch (error) {
          // If the caller has aborted, delete the election node so that this scheduler cannot be elected later.
          if (signal.aborted && session !== null) void withdraw(candidate, session);
          if (!isTransient(error)) throw error;
          log.debug('the scheduler election is waiting for ZooKeeper', { reason: error.message });
        }
        await clock.sleep(RETRY_MS, signal);
      }
    },
    leaderUrl: () => candidate.leaderUrl,
  };
}

interface Candidate extends ElectionOptions {
  readonly id: string;
  leaderUrl: string | null;
}

/** Joins the election and waits until this scheduler's node has the lowest sequence number. Returns the node's path. */
async function becomeFirst(
  candidate: Candidate,
  session: ZooKeeperSession,
  signal: AbortSignal,
): Promise<string> {
  const folder = candidate.nodes.election;
  for (;;) {
    if (signal.aborted) throw new ZooKeeperError('aborted', 'cancelled while waiting to be elected');
    const names = await namesInOrder(session, folder);
    const mine = await ownName(candidate, session, names);
    if (mine === null) {
      await enter(candidate, session);
      continue;
    }
    const position = names.indexOf(mine);
    const [first = mine] = names;
    if (position === 0) return childPath(folder, mine);
    await noteLeader(candidate, session, childPath(folder, first));
    const ahead = new Set([first, names[position - 1] as string]);
    const watched = await Promise.all(
      [...ahead].map(async (name) => await session.watchStat(childPath(folder, name))),
    );
    if (watched.some(({ stat }) => stat === null)) continue;
    const changed = Promise.race(watched.map((node) => node.changed));
    await orAborted(AbortSignal.any([signal, session.ended]), changed).catch(() => undefined);
  }
}

async function namesInOrder(session: ZooKeeperSession, folder: string): Promise<readonly string[]> {
  try {
    const names = await session.children(folder);
    return names.toSorted((left, right) => (sequenceOf(left) < sequenceOf(right) ? -1 : 1));
  } catch (error) {
    if (isCode(error, 'no-node')) return [];
    throw error;
  }
}

/**
 * Finds this scheduler's election node. Also deletes the scheduler's nodes from earlier sessions, because those nodes
 * would delay the election.
 */
async function ownName(
  { id, nodes }: Candidate,
  session: ZooKeeperSession,
  names: readonly string[],
): Promise<string | null> {
  let own: string | null = null;
  for (const name of names.filter((each) => each.startsWith(id))) {
    const path = childPath(nodes.election, name);
    const stat = await session.stat(path);
    if (stat?.owner === session.id && own === null) own = name;
    else if (stat !== null) await removeIfEmpty(session, path);
  }
  return own;
}

async function enter({ id, url, nodes }: Candidate, session: ZooKeeperSession): Promise<void> {
  const data = Buffer.from(JSON.stringify({ id, url }), 'utf8');
  await createNode(session, childPath(nodes.election, `${id}-`), nodes, {
    data,
    ephemeral: true,
    sequential: true,
  });
}

/** Records the active scheduler's URL. Keeps the previous URL if the node is missing or malformed. */
async function noteLeader(candidate: Candidate, session: ZooKeeperSession, path: string): Promise<void> {
  try {
    const { data } = await session.get(path);
    const parsed = candidateSchema.safeParse(JSON.parse(Buffer.from(data).toString('utf8')));
    if (parsed.success) candidate.leaderUrl = parsed.data.url;
  } catch (error) {
    if (!(error instanceof SyntaxError) && !isCode(error, 'no-node')) throw error;
  }
}

/** Starts this scheduler's term. Returns `null` if the ZooKeeper session may already have expired. */
function startTerm(candidate: Candidate, session: ZooKeeperSession, path: string): LeadershipTerm | null {
  const { clock, log } = candidate;
  const over = new AbortController();
  const limitMs = (): number => session.certainUntilMs() - session.timeoutMs / MARGIN_DIVISOR;
  const end = (reason: string): void => {
    if (over.signal.aborted) return;
    candidate.leaderUrl = null;
    log.warn('leadership ended', { node: path, reason });
    over.abort(new ZooKeeperError('session-ended', `this scheduler is no longer active: ${reason}`));
  };
  const holds = (): boolean => {
    if (clock.monotonicMs() >= limitMs()) end('the ZooKeeper session may have expired');
    return !over.signal.aborted;
  };
  if (session.ended.aborted || clock.monotonicMs() >= limitMs()) return null;

  const watchClock = async (): Promise<void> => {
    while (holds()) await clock.sleep(Math.max(1, Math.ceil(limitMs() - clock.monotonicMs())), over.signal);
  };
  const watchNode = async (): Promise<void> => {
    while (!over.signal.aborted) {
      try {
        const { stat, changed } = await session.watchStat(path);
        if (stat?.owner !== session.id) end('the election node in ZooKeeper was deleted');
        await orAborted(over.signal, changed).catch(() => undefined);
      } catch {
        if (session.ended.aborted) end('the ZooKeeper session has ended');
        // Retrying is safe, because `watchClock` makes this scheduler step down before its session can expire.
        await clock.sleep(RETRY_MS, over.signal);
      }
    }
  };
  session.ended.addEventListener('abort', () => end('the ZooKeeper session has ended'), {
    once: true,
    signal: over.signal,
  });
  candidate.leaderUrl = candidate.url;
  log.info('leadership acquired', { node: path, session: session.id });
  void watchClock();
  void watchNode();
  return {
    over: over.signal,
    holds,
    resign: async () => {
      end('it resigned');
      await withdraw(candidate, session);
    },
  };
}

/** Removes this scheduler's election node without waiting for the session to close. Never rejects. */
async function withdraw({ id, nodes, clock }: Candidate, session: ZooKeeperSession): Promise<void> {
  for (let tries = 0; tries < WITHDRAWALS_MAX && !session.ended.aborted; tries += 1) {
    try {
      const names = await namesInOrder(session, nodes.election);
      for (const name of names.filter((each) => each.startsWith(id))) {
        await removeIfEmpty(session, childPath(nodes.election, name));
      }

      // Folders that only this login may use would lock out the cluster's own scheduler, if this one has refused it.
      if (nodes.isProtected)
        for (const folder of [nodes.election, nodes.base]) await removeIfEmpty(session, folder);
      return;
    } catch (error) {
      if (isCode(error, 'no-auth')) return;
      await clock.sleep(RETRY_MS, session.ended);
    }
  }
}
