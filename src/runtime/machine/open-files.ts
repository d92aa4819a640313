import { readFileSync } from 'node:fs';
import type { Logger } from '../../base/ports.ts';

/** The descriptors that a process keeps for its own files and for the connections that it opens itself. */
const OWN_FILES = 100;
/** A client's socket, and the socket or the file from which the client is served. */
const FILES_PER_CONNECTION = 2;
const CONNECTIONS_MIN = 4;

/**
 * Returns how many files this process and its children may each have open, or infinity if the system does not tell.
 * Node.js has already raised the soft limit to the hard limit.
 */
export function readOpenFilesLimit(): number {
  try {
    const limits = readFileSync('/proc/self/limits', 'latin1');
    return Number(/^Max open files +(\d+)/m.exec(limits)?.[1] ?? Number.POSITIVE_INFINITY);
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}

/** Returns how many connections a server can accept before its process runs out of files. Warns if fewer than `wanted`. */
export function fitConnections(wanted: number, openFilesMax: number, log: Logger): number {
  const possible = Math.max(CONNECTIONS_MIN, Math.floor((openFilesMax - OWN_FILES) / FILES_PER_CONNECTION));
  if (possible >= wanted) return wanted;
  log.warn('the limit of open files is low, so fewer connections are accepted', {
    openFilesMax,
    connectionsMax: possible,
    hint: `For ${wanted} connections, raise the hard limit (ulimit -Hn, LimitNOFILE) to ${OWN_FILES + wanted * FILES_PER_CONNECTION}.`,
  });
  return possible;
}
