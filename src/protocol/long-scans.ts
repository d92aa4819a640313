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

/** Returns the time that a scan gets on top of its order's timeout. */
export function extraScanMs(probe: Size | null): number {
  return probe !== null && isScanLong(probe) ? Math.ceil(probe.dbSizeInUseBytes / SLOW_BYTES_PER_MS) : 0;
}
