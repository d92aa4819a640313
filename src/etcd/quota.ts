import type { HttpTransport } from '../base/ports.ts';
import { statusMethod, type UnaryMethod } from './messages.ts';
import { fetchMetrics } from './metrics.ts';
import { decodeFields, uint64Of } from './protobuf.ts';

/* Finds the `--quota-backend-bytes` of an etcd that we have not started. */

export const ETCD_QUOTA_DEFAULT_BYTES = 2 * 2 ** 30;

/** The status has the quota since etcd 3.6. */
export const quotaMethod: UnaryMethod<null, { readonly quotaBytes: number | null }> = {
  ...statusMethod,
  decode: (bytes) => ({ quotaBytes: asQuota(Number(BigInt.asIntN(64, uint64Of(decodeFields(bytes), 12)))) }),
};

export async function fetchQuotaMetric(
  http: HttpTransport,
  url: string,
  signal: AbortSignal,
): Promise<number | null> {
  const metrics = await fetchMetrics(http, url, signal);
  return asQuota(Number(/^etcd_server_quota_backend_bytes (\S+)$/m.exec(metrics)?.[1]));
}

/** A negative value switches the quota off. */
function asQuota(reported: number): number | null {
  if (reported < 0) return Number.POSITIVE_INFINITY;
  return reported > 0 ? reported : null;
}
