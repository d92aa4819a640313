import type { Clock } from '../../src/base/ports.ts';
import type { ServedFile } from '../../src/member/recovery/data-file-server.ts';
import { type Members, MembersError, STATUS_WAIT_MS_MAX } from '../../src/protocol/members-port.ts';
import { type SignedOrder, signedOrderSchema } from '../../src/protocol/orders.ts';
import type { Network } from './network.ts';
import type { SimMember } from './sim-member.ts';

export interface SimMembersOptions {
  readonly clock: Clock;
  readonly network: Network;
  /** The supervisors of all hosts. */
  readonly members: ReadonlySet<SimMember>;
  /** The host of the client. */
  readonly fromHost: string;
  /** Called for every order that was carried out. */
  readonly onDone?: (task: string, order: SignedOrder) => void;
}

/** The connect timeout of the real transport. */
const CONNECT_MS = 5_000;

/**
 * Creates a supervisor client on the simulated network. Once sent, a request arrives even if the sender aborts it.
 * While message faults are enabled, requests and responses may be duplicated, delayed or lost.
 */
export function createSimMembers(options: SimMembersOptions): Members {
  const { clock, network, members, fromHost } = options;
  const memberAt = (url: string, { hostname, port }: URL): SimMember => {
    for (const member of members) {
      const matchesUrl = member.host === hostname && String(member.launch.ports.supervisor) === port;
      if (matchesUrl && member.listening) return member;
    }
    throw new MembersError('unreachable', `${url}: connection refused`);
  };

  const request = async <T>(
    url: string,
    signal: AbortSignal,
    call: (member: SimMember) => Promise<T>,
  ): Promise<T> => {
    const address = new URL(url);
    const { hostname } = address;
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    const connected = new Set<SimMember>();
    let isOver = false;
    const onAbort = () => reject(new MembersError('aborted', `${url}: the request was aborted`));
    const onDisconnect = () => reject(new MembersError('unreachable', `${url}: the connection broke`));

    const exchange = async (arrivesInMs: number): Promise<void> => {
      await clock.sleep(arrivesInMs);
      if (!network.reachable(fromHost, hostname)) {
        await clock.sleep(CONNECT_MS, signal);
        throw new MembersError('unreachable', `${url}: no connection within ${CONNECT_MS} ms`);
      }
      const member = memberAt(url, address);
      if (!isOver) {
        connected.add(member);
        member.onExit.add(onDisconnect);
      }
      const value = await call(member);
      const [answeredInMs] = network.arrivalsOf(member.host, fromHost);
      if (answeredInMs === undefined) return;
      await clock.sleep(answeredInMs);
      if (network.reachable(member.host, fromHost)) resolve(value);
    };
    signal.addEventListener('abort', onAbort);
    if (signal.aborted) onAbort();
    else
      for (const arrivesInMs of network.arrivalsOf(fromHost, hostname)) exchange(arrivesInMs).catch(reject);
    try {
      return await promise;
    } finally {
      isOver = true;
      signal.removeEventListener('abort', onAbort);
      for (const member of connected) member.onExit.delete(onDisconnect);
    }
  };

  return {
    async *dataFile(url, wanted, signal) {
      yield* await request(url, signal, async (member) => {
        try {
          return await readServed(await member.dataFile(wanted));
        } catch (cause) {
          throw new MembersError('malformed', `${url} did not send the data file`, { cause });
        }
      });
    },
    status: async (url, wait, signal) => {
      const { after, waitMs } = wait ?? { after: 0, waitMs: 0 };
      if (!(Number.isInteger(after) && waitMs >= 0 && waitMs <= STATUS_WAIT_MS_MAX)) {
        throw new MembersError('malformed', `${url}: invalid long poll (waitMs=${waitMs}, after=${after})`);
      }
      return await request(url, signal, async (member) => {
        return { ...(await member.status(wait, signal)), wallMs: clock.wallMs() };
      });
    },
    order: async (url, order, signal) =>
      await request(url, signal, async (member) => {
        const parsed = signedOrderSchema.safeParse(order);
        if (!parsed.success) throw new MembersError('malformed', `${url}: ${parsed.error.message}`);
        const receipt = await member.order(parsed.data);
        if (receipt.outcome === 'done') options.onDone?.(member.launch.task, parsed.data);
        return receipt;
      }),
  };
}

/** Reads a whole file, so that it can cross the simulated network as one message. */
async function readServed(file: ServedFile): Promise<readonly Uint8Array[]> {
  try {
    const chunks: Uint8Array[] = [];
    for await (const chunk of file.chunks) chunks.push(Buffer.from(chunk));
    file.cancelled.throwIfAborted();
    return chunks;
  } finally {
    file.release();
  }
}
