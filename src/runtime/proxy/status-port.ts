import { STATUS_PORT } from '../../protocol/api/proxy-status.ts';
import type { AddressOptions } from './client-addresses.ts';
import { DEFAULT_LISTEN } from './client-listeners.ts';
import { earlierFilesOf, statusNotePathOf, writeNote } from './proxy-files.ts';

/*
 * The port of a proxy's status, unless one is typed. A proxy starts before a static pod does, so with a port of etcd's it
 * would keep that host's etcd down after a reboot. One that has run before keeps its port for its monitoring (rule D2).
 */

type PortOptions = Pick<AddressOptions, 'listen'>;

/** kubeadm's etcd has 2379 to 2381, and that of K3s and RKE2 also 2382. Their temporary one has ports 20 higher. */
const PORTS_OF_ETCD: ReadonlySet<number> = new Set([
  2379, 2380, 2381, 2382, 2399, 2400, 2401, 2402, 4001, 7001,
]);

/** The port of a new proxy, and then that of a proxy that was first started by release 0.10 or earlier, if it differs. */
export function statusPortsOf({ listen }: PortOptions): readonly [number, ...number[]] {
  const clientPort = listen?.find((address) => 'port' in address)?.port ?? DEFAULT_LISTEN.port;
  const port = clientPort === 0 ? 0 : clientPort + 2;
  return PORTS_OF_ETCD.has(port) ? [STATUS_PORT, port] : [port];
}

/**
 * Returns the port, and notes the choice for later starts. Call it before anything else is written to the data directory.
 * @param isMovePending whether the old etcd of a move may have to start on this host
 */
export async function settleStatusPort(options: AddressOptions, isMovePending: boolean): Promise<number> {
  const [port, formerPort = port] = statusPortsOf(options);
  const note = statusNotePathOf(options);
  const earlier = await earlierFilesOf(options);
  if (earlier.length > 0 && !earlier.includes(note) && !isMovePending) return formerPort;

  // A proxy serves without its data directory.
  await writeNote(note).catch(() => undefined);
  return port;
}
