import type { Probe } from './member-status.ts';

/* etcd applies no write while HashKV scans its database. Rule H6 keeps a long scan away from clients. */

type Size = Pick<Probe, 'dbSizeInUseBytes'>;

/** A scan of this much takes a tenth of a second from the page cache. */
export const LONG_SCAN_BYTES = 128 * 1024 ** 2;
/** The speed of a scan on a busy host with a cold cache. */
const SLOW_BYTES_PER_MS = 5_000;

export function isScanLong(probe: Size | null | undefined): boolean {
  return (probe?.dbSizeInUseBytes ?? 0) >= LONG_SCAN_BYTES;
}

/** Returns the time that work which reads the whole database gets on top of its timeout. The largest one counts. */
export function extraScanMs(...probes: readonly (Size | null | undefined)[]): number {
  const bytes = Math.max(0, ...probes.map((probe) => probe?.dbSizeInUseBytes ?? 0));
  return bytes >= LONG_SCAN_BYTES ? Math.ceil(bytes / SLOW_BYTES_PER_MS) : 0;
}
