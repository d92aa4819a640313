import { request as httpRequest } from 'node:http';
import { request as httpsRequest } from 'node:https';
import type { PortAnswer } from '../../framework/recovery/recovery-ports.ts';

const PROBE_MS = 1_000;

/** See `RecoveryPorts.probe`. Avoids `HttpTransport`, which does not report whether the connection was established. */
export async function probePort(url: string, signal: AbortSignal): Promise<PortAnswer> {
  const { promise, resolve } = Promise.withResolvers<PortAnswer>();
  const request = (url.startsWith('https:') ? httpsRequest : httpRequest)(url, { agent: false, signal });
  const giveUp = (): void => resolve({ kind: request.socket?.connecting === false ? 'silent' : 'unknown' });
  // If this process was busy, a response may be waiting unread. `setImmediate` lets Node.js read the response before
  // `giveUp` runs.
  const timer = setTimeout(() => setImmediate(giveUp), PROBE_MS);
  request.on('error', (error) => resolve({ kind: kindOf(error) }));
  request.on('response', ({ statusCode, headersDistinct }) => {
    const clusterId = headersDistinct['x-etcd-cluster-id']?.[0] ?? null;
    if (statusCode === 200) resolve({ kind: 'responds', clusterId });
    else resolve({ kind: statusCode === 404 ? 'foreign' : 'unknown' });
  });
  request.end();
  try {
    return await promise;
  } finally {
    clearTimeout(timer);
    request.destroy();
  }
}

function kindOf(error: NodeJS.ErrnoException): 'refused' | 'foreign' | 'unknown' {
  // If the host name has several addresses, there is one error for each address.
  const errors: NodeJS.ErrnoException[] = error instanceof AggregateError ? error.errors : [error];
  if (errors.every(({ code }) => code === 'ECONNREFUSED')) return 'refused';
  return error.code?.startsWith('HPE_') === true ? 'foreign' : 'unknown';
}
