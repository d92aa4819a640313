import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createReadStream } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { pipeline } from 'node:stream/promises';
import { promisify } from 'node:util';
import type { Host } from './hosts.ts';

interface Place {
  readonly host: Host;
  readonly path: string;
}

/** Copies over plain TCP, so only the link limits it. `scp` would also encrypt. */
export async function copyFile(from: Place, to: Place): Promise<void> {
  await using server = createServer().listen(0, from.host.address);
  await once(server, 'listening');
  const { address, port } = server.address() as AddressInfo;

  const send = async (): Promise<void> => {
    const [socket] = await once(server, 'connection');
    await pipeline(createReadStream(from.path, { highWaterMark: 1024 ** 2 }), socket);
  };
  const receive = ['bash', '-c', `cat < /dev/tcp/${address}/${port} > "$0"`, to.path];
  await Promise.all([send(), promisify(execFile)('env', [...to.host.prefix, ...receive])]);
}
