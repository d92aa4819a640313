import * as z from 'zod';
import { orAborted } from '../base/deadline.ts';
import { describeError } from '../base/errors.ts';
import { hostPort } from '../base/http-address.ts';
import { readHint } from '../base/message.ts';
import type { Clock, Logger } from '../base/ports.ts';
import { isCode, isTransient, ZooKeeperError } from '../zookeeper/errors.ts';
import { childPath } from '../zookeeper/nodes.ts';
import type { ZooKeeper, ZooKeeperSession } from '../zookeeper/port.ts';
import { MesosError } from './errors.ts';
import type { MasterSource } from './master-source.ts';

export interface ZooKeeperMastersOptions {
  readonly zooKeeper: ZooKeeper;
  /** The ZooKeeper path at which the masters elect their leader, usually `/mesos`. */
  readonly path: string;
  /** The masters' URL scheme, which ZooKeeper does not store. Defaults to `http`. */
  readonly scheme?: 'http' | 'https';
  readonly clock: Clock;
  readonly log: Logger;
}

/** How long to wait for ZooKeeper before falling back to the last known leader. */
const SESSION_MS = 5_000;
/** Delay before retrying a failed watch on the masters' election path. */
const RETRY_MS = 500;
/** Maximum attempts to read the leader's node, which may disappear between being listed and being read. */
const READS_MAX = 5;
/** Matches candidate nodes such as `json.info_0000000001`, but not siblings such as `log_replicas`. */
const CANDIDATE = /^json\.info_(\d{10})$/;
/** Matches the protobuf-encoded nodes that Mesos wrote before 0.24. */
const OLD_CANDIDATE = /^info_\d{10}$/;

/** The JSON `MasterInfo` that each master stores in ZooKeeper. Older Mesos versions omit `address`. */
const masterInfoSchema = z.object({
  address: z
    .object({ hostname: z.string().optional(), ip: z.string().optional(), port: z.number() })
    .optional(),
  hostname: z.string().optional(),
  port: z.number().optional(),
});

/** Finds the leading master in ZooKeeper. The leader owns the election node with the lowest sequence number. */
export function createZooKeeperMasters(options: ZooKeeperMastersOptions): MasterSource {
  const { zooKeeper, clock, log } = options;
  /** The last known leading master, used while ZooKeeper is unavailable. */
  let known: Leader | null = null;

  return {
    async next(signal) {
      try {
        known = await readLeader(options, await zooKeeper.session({ signal, waitMs: SESSION_MS }));
      } catch (error) {
        if (signal.aborted)
          throw new MesosError('aborted', 'the search for the master was cancelled', { cause: error });
        if (!(error instanceof ZooKeeperError)) throw error;
        if (known === null || !isTransient(error)) throw notReadable(options.path, error);
        log.warn('cannot read the leading master from zookeeper', {
          reason: error.message,
          last: known.bases[0],
        });
      }
      return known.bases;
    },
    async changed(signal) {
      while (!signal.aborted) {
        try {
          const session = await zooKeeper.session({ signal });
          const { names, changed } = await session.watchChildren(options.path);
          const [leader] = candidatesOf(names);
          if (leader !== undefined && leader !== known?.node) return;
          await orAborted(signal, changed).catch(() => undefined);
        } catch (error) {
          if (!(error instanceof ZooKeeperError)) throw error;
          await clock.sleep(RETRY_MS, signal);
        }
      }
    },
  };
}

interface Leader {
  readonly node: string;
  readonly bases: readonly string[];
}

async function readLeader(
  { path, scheme = 'http' }: ZooKeeperMastersOptions,
  session: ZooKeeperSession,
): Promise<Leader> {
  for (let reads = 0; reads < READS_MAX; reads += 1) {
    const names = await session.children(path).catch((error: unknown) => {
      if (isCode(error, 'no-node')) return [];
      throw error;
    });
    const [node] = candidatesOf(names);
    if (node === undefined) throw noLeader(path, names);
    try {
      const { data } = await session.get(childPath(path, node));
      return { node, bases: basesOf(childPath(path, node), data, scheme) };
    } catch (error) {
      if (!isCode(error, 'no-node')) throw error;
    }
  }
  throw new MesosError('no-master', `the leading master at ${path} in ZooKeeper keeps changing`);
}

function candidatesOf(names: readonly string[]): readonly string[] {
  // Sequence numbers are zero-padded to ten digits, so a string sort orders them correctly.
  return names.filter((name) => CANDIDATE.test(name)).sort();
}

/**
 * Returns a master's base URLs in order of preference. HTTP prefers the IP address, which needs no DNS lookup. HTTPS
 * prefers the host name, because the URL must match the certificate.
 */
function basesOf(path: string, data: Uint8Array, scheme: 'http' | 'https'): readonly string[] {
  let info: z.infer<typeof masterInfoSchema>;
  try {
    info = masterInfoSchema.parse(JSON.parse(Buffer.from(data).toString('utf8')));
  } catch (cause) {
    throw new MesosError('not-mesos', `the node ${path} in ZooKeeper does not belong to a Mesos master`, {
      cause,
    });
  }
  const port = info.address?.port ?? info.port;
  const hostname = info.address?.hostname ?? info.hostname;
  const hosts = [info.address?.ip ?? '', hostname ?? ''].filter((host) => host !== '' && host !== '0.0.0.0');
  const bases = (scheme === 'https' ? hosts.reverse() : hosts)
    .map((host) => URL.parse(`${scheme}://${hostPort(host, port ?? 0)}`))
    .filter((url) => url !== null)
    .map((url) => url.href.replace(/\/$/, ''));
  if (bases.length === 0 || port === undefined) {
    throw new MesosError(
      'not-mesos',
      `the node ${path} in ZooKeeper does not contain the address of a master`,
    );
  }
  return [...new Set(bases)];
}

function noLeader(path: string, names: readonly string[]): MesosError {
  if (names.some((name) => OLD_CANDIDATE.test(name))) {
    return new MesosError(
      'no-master',
      `the masters at ${path} in ZooKeeper run a Mesos version older than 0.24`,
      {
        hint: 'Mesos 1.9 or later is required.',
      },
    );
  }
  return new MesosError('no-master', `there is no leading Mesos master at ${path} in ZooKeeper`, {
    hint: 'Check that the path matches the masters’ own --zk option.',
  });
}

function notReadable(path: string, cause: ZooKeeperError): MesosError {
  return new MesosError(
    'no-master',
    `cannot look up the leading Mesos master at ${path} in ZooKeeper: ${describeError(cause)}`,
    {
      cause,
      hint: readHint(cause),
    },
  );
}
