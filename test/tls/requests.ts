import { request as httpRequest } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { text } from 'node:stream/consumers';
import type { ClientIdentity, KvClient } from '../../src/etcd/port.ts';
import { createKvClient } from '../real-etcd/kv-client.ts';
import { clock } from '../wait.ts';

const RESPONSE_MS_MAX = 10_000;

/** A client of a port on 127.0.0.1. It uses TLS if it has a `ca`. */
export type Caller = Partial<ClientIdentity>;

/** Sends one HTTP request on a new connection. The status is 0 if the server ends the connection instead. */
export async function ask(
  port: number,
  { key, cert, ca }: Caller,
  path: string,
  body?: unknown,
): Promise<{ readonly status: number; readonly text: string }> {
  const signal = AbortSignal.timeout(RESPONSE_MS_MAX);
  const method = body === undefined ? 'GET' : 'POST';
  const headers = { 'content-type': 'application/json' };
  // The server is not verified, so that only the server can be the one that refuses.
  const options = {
    host: '127.0.0.1',
    port,
    path,
    method,
    headers,
    signal,
    agent: false,
    rejectUnauthorized: false,
  };
  return await new Promise((resolve, reject) => {
    const request = ca === undefined ? httpRequest(options) : httpsRequest({ ...options, key, cert });
    request.on('error', (error) =>
      signal.aborted ? reject(error) : resolve({ status: 0, text: error.message }),
    );
    request.on('response', (response) => {
      text(response).then((read) => resolve({ status: response.statusCode ?? 0, text: read }), reject);
    });
    request.end(JSON.stringify(body));
  });
}

/** Runs a gRPC call on a new connection. Returns `null` if it fails. */
export async function call<T>(
  port: number,
  { key = '', cert = '', ca }: Caller,
  work: (client: KvClient, signal: AbortSignal) => Promise<T>,
): Promise<T | null> {
  const identity = { key, cert, ca: ca ?? '' };
  const url = `${ca === undefined ? 'http' : 'https'}://127.0.0.1:${port}`;
  const client = createKvClient({ url, identity: () => identity }, clock);
  try {
    return await work(client, AbortSignal.timeout(RESPONSE_MS_MAX));
  } catch {
    return null;
  } finally {
    client.close();
  }
}

export async function canWrite(port: number, caller: Caller, key = 'key'): Promise<boolean> {
  return (
    (await call(port, caller, async (client, signal) => await client.put(key, 'value', signal))) !== null
  );
}
