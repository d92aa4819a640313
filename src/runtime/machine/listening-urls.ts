import { readdir, readFile, readlink } from 'node:fs/promises';
import { endianness } from 'node:os';

/** The state of a listening socket in /proc/net/tcp. */
const LISTEN = '0A';
const LOOPBACK_OF_WILDCARD: Readonly<Record<string, string>> = { '0.0.0.0': '127.0.0.1', '[::]': '[::1]' };

/** Returns an HTTP URL for each TCP socket on which the process listens. The process must belong to this user. */
export async function listeningUrls(pid: number): Promise<readonly string[]> {
  const descriptors = await readdir(`/proc/${pid}/fd`);
  // Ignore read errors. The process may close a descriptor at any moment, and the tcp6 table is missing without IPv6.
  const open = await Promise.all(descriptors.map((fd) => readlink(`/proc/${pid}/fd/${fd}`).catch(() => '')));
  const tables = await Promise.all(
    ['tcp', 'tcp6'].map((name) => readFile(`/proc/${pid}/net/${name}`, 'latin1').catch(() => '')),
  );
  return tables
    .flatMap((table) => table.split('\n'))
    .flatMap((row) => {
      const columns = row.trim().split(/ +/);
      const [address = '', state, inode] = [columns[1], columns[3], columns[9]];
      return state === LISTEN && open.includes(`socket:[${inode}]`) ? [urlOfSocket(address)] : [];
    });
}

/** @param address `host:port` in hex. The host consists of 32-bit words in the machine's byte order. */
function urlOfSocket(address: string): string {
  const [words = '', port = ''] = address.split(':');
  const bytes = Buffer.from(words, 'hex');
  if (endianness() === 'LE') bytes.swap32();
  const host = bytes.length === 4 ? bytes.join('.') : `[${bytes.toString('hex').match(/.{4}/g)?.join(':')}]`;
  const { hostname } = new URL(`http://${host}`);
  return `http://${LOOPBACK_OF_WILDCARD[hostname] ?? hostname}:${Number.parseInt(port, 16)}`;
}
