import { jsonOf, readBody } from '../base/body.ts';
import { describeError } from '../base/errors.ts';
import type { HttpTransport } from '../base/ports.ts';
import type { Call } from './auth-calls.ts';
import { statusMethod, type UnaryMethod } from './messages.ts';
import { EtcdError } from './port.ts';
import { decodeFields, encodeFields, textOf } from './protobuf.ts';

/** The maximum size of a `/version` response. A normal response is about 50 bytes. */
const VERSION_BYTES_MAX = 4096;

/** The default action is VALIDATE (0), which only reads. etcd answers with the cluster version. */
const validateDowngradeMethod: UnaryMethod<string, string> = {
  path: '/etcdserverpb.Maintenance/Downgrade',
  encode: (to) => encodeFields([[2, to]]),
  decode: (bytes) => textOf(decodeFields(bytes), 2),
};

export async function fetchClusterVersion(
  transport: HttpTransport,
  url: string,
  signal: AbortSignal,
): Promise<string | null> {
  const response = await transport.request({
    method: 'GET',
    url: new URL('/version', url).href,
    headers: {},
    signal,
  });
  const { text } = await readBody(response.body, VERSION_BYTES_MAX);
  const etcdcluster = (jsonOf(text) as { etcdcluster?: unknown } | undefined)?.etcdcluster;
  return typeof etcdcluster === 'string' && /^\d+\.\d+\.\d+/.test(etcdcluster) ? etcdcluster : null;
}

/**
 * For a port that serves no HTTP, as with `--listen-client-http-urls`, which K3s sets. Only one gRPC answer has the
 * cluster version: that to the question whether a downgrade to the version before it would be valid. So this rejects
 * while the member is newer than its cluster.
 */
export async function askClusterVersion(call: Call, url: string, signal: AbortSignal): Promise<string> {
  const { version } = await call(statusMethod, null, signal);
  const minor = Number(version.split('.')[1]);

  try {
    return await call(validateDowngradeMethod, `3.${minor - 1}`, signal);
  } catch (cause) {
    const reason = minor < 5 ? `etcd ${version} reports this only there` : describeError(cause);
    throw new EtcdError('unavailable', `${url} serves no HTTP, and ${reason}`, { cause });
  }
}
