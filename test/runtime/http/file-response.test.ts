import { randomBytes } from 'node:crypto';
import { mkdtemp, readdir, readlink, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Hono } from 'hono';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { ApiEnvironment } from '../../../src/framework/api/api-routes.ts';
import { fileStream } from '../../../src/runtime/http/file-response.ts';
import { type ApiServer, startApiServer } from '../../../src/runtime/scheduler/api-server.ts';
import { until } from '../../wait.ts';

/** Larger than the socket buffers, so that the server has to wait for its clients. */
const BYTES = randomBytes(24 * 2 ** 20 + 1);

let folder = '';
let file = '';
let server: ApiServer;
let url = '';
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'file-response-'));
  file = join(folder, 'tarball');
  await writeFile(file, BYTES);
  const headers = { 'content-type': 'application/octet-stream', 'content-length': String(BYTES.length) };
  const app = new Hono<ApiEnvironment>().get('/', () => new Response(fileStream(file), { headers }));
  server = await startApiServer(() => app, { listen: '127.0.0.1', port: 0 });
  url = `http://127.0.0.1:${server.port}/`;
});
afterEach(async () => {
  await server.close();
  await rm(folder, { recursive: true });
});

async function isOpen(): Promise<boolean> {
  const links = (await readdir('/proc/self/fd')).map((fd) => readlink(`/proc/self/fd/${fd}`).catch(() => ''));
  return (await Promise.all(links)).includes(file);
}

test('clients that read at different times all get the whole file', async () => {
  for (const response of await Promise.all([fetch(url), fetch(url), fetch(url)])) {
    expect(BYTES.equals(await response.bytes())).toBe(true);
  }
  await until('the file to be closed', 10_000, async () => !(await isOpen()));
});

test('the file is closed when the client leaves', async () => {
  const response = await fetch(url);
  expect(await isOpen()).toBe(true);
  await response.body?.cancel();
  await until('the file to be closed', 10_000, async () => !(await isOpen()));
});

test('the download fails if the file has been deleted', async () => {
  await rm(file);
  const response = await fetch(url);
  expect([response.status, await response.text()]).toEqual([500, expect.stringContaining('ENOENT')]);
});
