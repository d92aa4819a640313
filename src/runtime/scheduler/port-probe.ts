import { request as httpRequest } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { TLSSocket } from 'node:tls';
import { runningClock } from '../../base/running-clock.ts';
import type { PortAnswer } from '../../framework/recovery/recovery-ports.ts';
import { publicKeyText } from '../../protocol/tls/self-signed.ts';
import { createSystemClock } from '../machine/clock.ts';

const PROBE_MS = 1_000;
const OTHER_PROTOCOL = /^(HPE_|ERR_SSL_(WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG))/;

/** See `RecoveryPorts.probe`. Avoids `HttpTransport`, which does not report whether the connection was established. */
export async function probePort(url: string, signal: AbortSignal): Promise<PortAnswer> {
  const { promise, resolve } = Promise.withResolvers<PortAnswer>();
  const options = { agent: false, signal, rejectUnauthorized: false };
  const request = (url.startsWith('https:') ? httpsRequest : httpRequest)(url, options);
  const giveUp = (): void => resolve({ kind: request.socket?.connecting === false ? 'silent' : 'unknown' });
  const settled = new AbortController();
  void runningClock(createSystemClock()).sleep(PROBE_MS, settled.signal).then(giveUp);
  request.on('error', (error) => resolve({ kind: kindOf(error) }));
  request.on('response', ({ statusCode, headersDistinct }) => {
    const clusterId = headersDistinct['x-etcd-cluster-id']?.[0] ?? null;
    if (statusCode === 200) resolve({ kind: 'responds', clusterId });
    else resolve({ kind: statusCode === 404 ? 'foreign' : 'unknown' });
  });
  request.on('socket', (socket) => {
    if (!(socket instanceof TLSSocket)) return void request.end();
    socket.once('secureConnect', () => {
      const key = socket.getPeerX509Certificate()?.publicKey;
      resolve({ kind: 'responds', clusterId: null, publicKey: key === undefined ? '' : publicKeyText(key) });
    });
  });
  try {
    return await promise;
  } finally {
    settled.abort();
    request.destroy();
  }
}

function kindOf(error: NodeJS.ErrnoException): 'refused' | 'foreign' | 'unknown' {
  // If the host name has several addresses, there is one error for each address.
  const errors: NodeJS.ErrnoException[] = error instanceof AggregateError ? error.errors : [error];
  if (errors.every(({ code }) => code === 'ECONNREFUSED')) return 'refused';
  return OTHER_PROTOCOL.test(error.code ?? '') ? 'foreign' : 'unknown';
}
