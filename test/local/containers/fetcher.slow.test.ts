import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from 'vitest';
import { fetchUri } from '../../../src/local/containers/fetcher.ts';
import { createHttpTransport } from '../../../src/runtime/http/http-transport.ts';
import { clock } from '../container-world.ts';

const http = createHttpTransport();
let server: Server;
let base = '';
let directory = '';
let sandbox = '';
/** The content does not matter, because the archive is never unpacked. */
const ARCHIVE = 'an archive';

beforeAll(async () => {
  server = createServer((request, response) => {
    if (request.url === '/tool?version=2') response.end('#!/bin/sh\necho tool\n');
    else if (request.url === '/moved') response.writeHead(302, { location: '/tool?version=2' }).end();
    else if (request.url === '/loop') response.writeHead(302, { location: '/loop' }).end();
    else if (request.url === '/silent') response.writeHead(200).write('a');
    else if (request.url === '/package.tgz') response.end(ARCHIVE);
    else response.writeHead(404).end('no such file');
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  base = `http://127.0.0.1:${(server.address() as { port: number }).port}`;
});
afterAll(async () => {
  await http.close();
  server.closeAllConnections();
  await new Promise((resolve) => server.close(resolve));
});
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'etcd-mesos-fetcher-'));
  sandbox = join(directory, 'sandbox');
  mkdirSync(sandbox);
  writeFileSync(join(directory, 'package.tgz'), ARCHIVE);
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

type Uri = Parameters<typeof fetchUri>[0]['uri'];
const bring = (uri: Uri, rest: { bytesMax?: number; deadlineMs?: number } = {}) =>
  fetchUri({ uri, sandbox, http, clock, signal: new AbortController().signal, ...rest });
const mode = (file: string) => (statSync(join(sandbox, file)).mode & 0o777).toString(8);

test('the file name of a downloaded executable omits the query string', async () => {
  await bring({ value: `${base}/tool?version=2`, executable: true });
  expect(execFileSync(join(sandbox, 'tool'), { encoding: 'utf8' })).toBe('tool\n');
  expect(mode('tool')).toBe('755');
});

test('redirects are followed, but a redirect loop fails', async () => {
  await bring({ value: `${base}/moved`, output_file: 'bin/moved' });
  expect(readFileSync(join(sandbox, 'bin/moved'), 'utf8')).toContain('echo tool');
  await expect(bring({ value: `${base}/loop` })).rejects.toMatchObject({ code: 'not-there' });
});

test.for(['http', 'file', 'path'])('an archive fetched via %s is never unpacked', async (kind) => {
  const path = join(directory, 'package.tgz');
  const value = kind === 'http' ? `${base}/package.tgz` : kind === 'file' ? `file://${path}` : path;
  await bring({ value, extract: false });
  expect(readFileSync(join(sandbox, 'package.tgz'), 'utf8')).toBe(ARCHIVE);
  const attempt = bring({ value, output_file: 'other.zip' });
  await expect(attempt).rejects.toMatchObject({ code: 'unpack-failed' });
  expect(existsSync(join(sandbox, 'other.zip'))).toBe(false);
});

test.for([
  ['a 404 response', { value: 'BASE/nothing' }, 'not-there', /returned HTTP 404/],
  ['a missing file', { value: '/no/such/file' }, 'not-there', /could not be fetched/],
  ['a directory', { value: '/tmp' }, 'bad-uri', /not a file/],
  ['another scheme', { value: 'hdfs://host/file' }, 'bad-uri', /or an http:, https: or file: URI/],
  ['no file name', { value: 'BASE/' }, 'bad-uri', /invalid file name/],
  ['a path traversal', { value: 'BASE/tool', output_file: '../x' }, 'bad-uri', /invalid file name/],
  ['an absolute output path', { value: 'BASE/tool', output_file: '/tmp/x' }, 'bad-uri', /invalid file name/],
] as const)('%s is rejected', async ([, uri, code, message]) => {
  const attempt = bring({ ...uri, value: uri.value.replace('BASE', base) });
  await expect(attempt).rejects.toMatchObject({ code, message: expect.stringMatching(message) });
});

test('the size limit and the timeout are enforced', async () => {
  await expect(bring({ value: `${base}/tool?version=2` }, { bytesMax: 5 })).rejects.toMatchObject({
    code: 'too-large',
  });
  await expect(bring({ value: `${base}/silent` }, { deadlineMs: 100 })).rejects.toMatchObject({
    code: 'timeout',
  });
});

test('an aborted fetch rejects with the abort reason', async () => {
  const stop = new AbortController();
  const attempt = fetchUri({ uri: { value: `${base}/silent` }, sandbox, http, clock, signal: stop.signal });
  stop.abort(new Error('no longer wanted'));
  await expect(attempt).rejects.toThrow('no longer wanted');
});
