import { describeError } from '../../base/errors.ts';
import { type ProxyStatus, proxyStatusSchema } from '../../protocol/api/proxy-status.ts';
import { urlOf } from '../../protocol/launch.ts';
import { ProxyError } from '../../proxy/proxy-error.ts';
import { readJson } from '../../proxy/read-json.ts';
import { createHttpTransport } from '../http/http-transport.ts';
import { type AddressOptions, clientAddressesOf } from './client-addresses.ts';
import { listenUrlOf } from './client-listeners.ts';
import type { ProxyRoleOptions } from './proxy-role.ts';
import { statusPortsOf } from './status-port.ts';

const RESPONSE_MS_MAX = 5_000;

/** Rejects with a {@link ProxyError}. */
export async function readProxyStatus(base: string): Promise<ProxyStatus> {
  const transport = createHttpTransport();
  const signal = AbortSignal.timeout(RESPONSE_MS_MAX);
  try {
    return await readJson(transport, { method: 'GET', url: `${base}/v1/status`, signal }, proxyStatusSchema);
  } catch (cause) {
    const why = signal.aborted ? `no response within ${RESPONSE_MS_MAX / 1000} s` : describeError(cause);
    throw new ProxyError('unreachable', `cannot read the status of the proxy at ${base}: ${why}`, {
      cause,
      hint: 'Set --proxy to the statusUrl that the proxy logs at startup. It is not the client port.',
    });
  } finally {
    await transport.close();
  }
}

/** Where the proxy with these options may serve its status. Its data directory would tell which, but is private. */
export function statusUrlsOf(options: ProxyRoleOptions): readonly string[] {
  if (options.statusAddress !== null) return [urlOf(options.statusAddress)];

  return statusPortsOf(options).map((port) => urlOf({ host: '127.0.0.1', port }));
}

/** If two proxies answer, prefers the one that has the client addresses of these options. Rejects like the first URL. */
export async function findProxyStatus(
  urls: readonly string[],
  options: AddressOptions,
): Promise<ProxyStatus> {
  const results = await Promise.allSettled(urls.map(readProxyStatus));
  const found = results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
  const own = clientAddressesOf(options).map(listenUrlOf);

  const status = found.find(({ listen }) => listen.some((url) => own.includes(url))) ?? found[0];
  if (status !== undefined) return status;
  throw results.find((result) => result.status === 'rejected')?.reason;
}
