import { readBody } from '../base/body.ts';
import type { HttpTransport } from '../base/ports.ts';
import { EtcdError } from './port.ts';

/** A normal response has about 200 kB. */
const METRICS_BYTES_MAX = 4 * 1024 * 1024;

/** Returns etcd's metrics in the Prometheus text format. They need no user, and contain no keys. */
export async function fetchMetrics(
  http: HttpTransport,
  clientUrl: string,
  signal: AbortSignal,
): Promise<string> {
  const url = `${clientUrl}/metrics`;
  const { status, body } = await http.request({ method: 'GET', url, headers: {}, signal });
  const { text, isComplete } = await readBody(body, METRICS_BYTES_MAX);
  if (status === 200 && isComplete) return text;
  throw new EtcdError(
    'protocol',
    `${url} responded with ${isComplete ? `status ${status}` : 'too much text'}`,
  );
}
