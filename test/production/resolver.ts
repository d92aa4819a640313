import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type DnsServer, startDnsServer } from './dns-server.ts';
import type { DnsRecords } from './mesos-dns.ts';

/*
 * Runs programs against a test DNS server. Programs read the server address from `/etc/resolv.conf` and always use port
 * 53, so each program runs in its own mount namespace with a replacement `resolv.conf`.
 */

/** Whether this process may create a mount namespace and listen on port 53. */
export async function canUseNameServer(): Promise<boolean> {
  try {
    execFileSync('unshare', ['-m', 'true'], { stdio: 'ignore' });
    const server = await startNameServer(() => ({ a: new Map(), srv: new Map() }));
    await server.close();
    return true;
  } catch {
    return false;
  }
}

/** Starts a name server on port 53 of a random loopback address that is most likely free. */
export async function startNameServer(records: () => DnsRecords): Promise<DnsServer> {
  const address = `127.${randomInt(64, 128)}.${randomInt(1, 255)}.${randomInt(1, 255)}`;
  return await startDnsServer({ address, port: 53, records });
}

/** Starts a program that uses the given DNS server. The wrapper calls `exec`, so signals reach the program. */
export function spawnWithNameServer(
  server: DnsServer,
  directory: string,
  command: readonly [string, ...string[]],
): ChildProcess {
  const file = join(directory, 'resolv.conf');
  writeFileSync(file, `nameserver ${server.address}\n`);
  const script = 'mount --bind "$1" /etc/resolv.conf && shift && exec "$@"';
  return spawn('unshare', ['-m', 'sh', '-c', script, 'sh', file, ...command], {
    stdio: ['ignore', 'pipe', 'pipe'],
    // Force the pure Go resolver, regardless of how the program was built.
    env: { ...process.env, ETCDCTL_API: '3', GODEBUG: 'netdns=go' },
  });
}

/** Runs a program to completion and returns its stdout. Throws an error containing stderr if it fails. */
export async function runWithNameServer(
  server: DnsServer,
  directory: string,
  command: readonly [string, ...string[]],
): Promise<string> {
  const child = spawnWithNameServer(server, directory, command);
  let out = '';
  let errorOutput = '';
  child.stdout?.on('data', (chunk: Buffer) => {
    out += chunk.toString();
  });
  child.stderr?.on('data', (chunk: Buffer) => {
    errorOutput += chunk.toString();
  });
  const code = await new Promise<number | null>((resolve) => child.once('close', resolve));
  if (code !== 0) throw new Error(`${command.join(' ')} exited with ${code}: ${errorOutput}`);
  return out;
}
