import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { onTestFinished } from 'vitest';

/** Starts a web server that ends with the test. */
export async function listening(handler: RequestListener): Promise<{ host: string; close: () => void }> {
  const server = createServer(handler).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const close = (): void => server.close().closeAllConnections();
  onTestFinished(close);
  return { host: `127.0.0.1:${(server.address() as AddressInfo).port}`, close };
}

/** Writes an executable file that is deleted with its directory after the test. */
export async function fileWith(content: string | Buffer): Promise<string> {
  const directory = await mkdtemp(`${tmpdir()}/etcd-mesos-unit-`);
  onTestFinished(async () => await rm(directory, { recursive: true }));
  await writeFile(`${directory}/file`, content, { mode: 0o700 });
  return `${directory}/file`;
}
