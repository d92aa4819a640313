import { createHash } from 'node:crypto';
import type { ClusterRecord } from './cluster-record.ts';

/** Stands for the seats and options that a rehearsal tries (rule M8). A seat keeps its ports and its version. */
export function setupDigestOf({ seats, move }: ClusterRecord): string {
  const parts = seats.map(({ id, host, pinned, resources, tls }) => [
    id,
    host,
    pinned.etcd,
    resources,
    tls?.stage,
    tls?.trusted,
  ]);
  // The order of an object's keys changes when the record is read again.
  const sorted = (_key: string, value: unknown): unknown =>
    value?.constructor === Object
      ? Object.entries(value)
          .filter(([, one]) => one !== undefined)
          .toSorted()
      : value;
  const text = JSON.stringify([parts, move?.from], sorted);
  return createHash('sha256').update(text).digest('hex');
}
