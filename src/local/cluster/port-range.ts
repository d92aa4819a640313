import { rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { hasCode } from '../../base/errors.ts';
import type { Random } from '../../base/ports.ts';
import { ownerOf, writeOwner } from '../containers/process-table.ts';
import { LocalMesosError } from '../processes/local-error.ts';

/** This range is above the well-known ports and below Linux's ephemeral ports (32768 and up). */
const FIRST_PORT = 15_000;
const LAST_PORT = 31_999;
const TRIES_MAX = 200;

export interface PortRange {
  readonly begin: number;
  readonly end: number;
  release(): void;
}

/**
 * Finds a range of free ports on 127.0.0.1. Until this process exits, lock files prevent other local clusters from
 * using the range. Rejects with code `no-free-ports` if no range is available.
 */
export async function claimPortRange(count: number, random: Random): Promise<PortRange> {
  const rangeCount = Math.floor((LAST_PORT - FIRST_PORT + 1) / count);
  for (let attempt = 0; attempt < TRIES_MAX; attempt += 1) {
    const begin = FIRST_PORT + Math.floor(random.next() * rangeCount) * count;
    const found = await claimPorts(begin, begin + count - 1);
    if (found !== null) return found;
  }
  throw noFreePorts(count);
}

/** Reserves the given port range. Returns `null` if any port in the range is in use or already reserved. */
export async function claimPorts(begin: number, end: number): Promise<PortRange | null> {
  // Lock every block that the range touches, to prevent overlaps.
  const lockFiles = range(blockOf(begin), blockOf(end)).map(claimFile);
  const claimed: string[] = [];
  const release = () => {
    for (const path of claimed) rmSync(path, { force: true });
  };
  const isOurs = lockFiles.every((path) => claim(path) && claimed.push(path) > 0);
  if (isOurs && (await areFree(range(begin, end)))) return { begin, end, release };
  release();
  return null;
}

/**
 * Finds a free port. Ephemeral ports are avoided because an outgoing connection could take such a port while the server
 * is restarting. So are the ranges that a local cluster has claimed. Rejects with code `no-free-ports` if no port is
 * available.
 */
export async function findFreePort(random: Random): Promise<number> {
  for (let attempt = 0; attempt < TRIES_MAX; attempt += 1) {
    const port = FIRST_PORT + Math.floor(random.next() * (LAST_PORT - FIRST_PORT + 1));
    const isClaimed = ownerOf(claimFile(blockOf(port))) !== null;
    if (!isClaimed && (await isPortFree(port))) return port;
  }
  throw noFreePorts(1);
}

async function areFree(ports: readonly number[]): Promise<boolean> {
  for (const port of ports) if (!(await isPortFree(port))) return false;
  return true;
}

export function isPortFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });
}

/** Each lock file covers a block of 100 ports. */
const blockOf = (port: number): number => Math.floor(port / 100);

/** Returns a lock file path in the system's temporary directory, so that the lock applies to all users. */
const claimFile = (hundred: number): string => join(tmpdir(), `etcd-mesos-local-ports-${hundred}`);

function claim(path: string): boolean {
  for (let attempt = 0; attempt < 2; attempt += 1) {
    try {
      writeOwner(path, { flag: 'wx' });
      return true;
    } catch (error) {
      if (ownerOf(path) !== null || !tryRemove(path)) return false;
      if (!hasCode(error, 'EEXIST')) throw error;
    }
  }
  return false;
}

/** Returns `false` if the file cannot be removed, for example because another user owns it. */
function tryRemove(path: string): boolean {
  try {
    rmSync(path, { force: true });
    return true;
  } catch {
    return false;
  }
}

function range(begin: number, end: number): number[] {
  return Array.from({ length: end - begin + 1 }, (_, index) => begin + index);
}

function noFreePorts(count: number): LocalMesosError {
  const message = `could not find ${count} consecutive free ports in ${FIRST_PORT}-${LAST_PORT} (${TRIES_MAX} tries)`;
  return new LocalMesosError('no-free-ports', message, {
    hint: 'stop the processes that listen on these ports, or specify the ports to use',
  });
}
