import { once } from 'node:events';
import type { ILeaseKeepAliveResponse } from 'etcd3';
import { type EtcdAccess, endingWith, etcd3For } from './etcd3-client.ts';

/**
 * The lease of a live drill's keys. Because of it, etcd itself removes the keys of a command that was killed, whatever
 * becomes of the scheduler.
 */
export interface DrillLease {
  /** The decimal ID. */
  readonly id: string;
  /** The following three are safe to repeat. */
  grant(signal: AbortSignal): Promise<void>;
  /** Resolves with `false` if the lease has expired. */
  renew(signal: AbortSignal): Promise<boolean>;
  revoke(signal: AbortSignal): Promise<void>;
  close(): void;
}

export function createDrillLease(access: EtcdAccess, ttlMs: number): DrillLease {
  const etcd = etcd3For(access);
  const leases = etcd.leaseClient;
  let id = '0';
  const exists = async (signal: AbortSignal): Promise<boolean> =>
    Number((await leases.leaseTimeToLive({ ID: id }, endingWith(signal))).TTL) >= 0;
  const renew = async (signal: AbortSignal): Promise<boolean> => {
    // A member that restarts forgets the login, and etcd3 logs in again only for a request that is no stream.
    if (!(await exists(signal))) return false;
    const stream = await leases.leaseKeepAlive(endingWith(signal));
    stream.on('error', () => undefined);
    try {
      stream.write({ ID: id });
      const [{ TTL }] = (await once(stream as never, 'data', { signal })) as [ILeaseKeepAliveResponse];
      return Number(TTL) > 0;
    } finally {
      stream.cancel();
    }
  };
  return {
    get id() {
      return id;
    },
    grant: async (signal) => {
      id = (await leases.leaseGrant({ TTL: Math.ceil(ttlMs / 1000) }, endingWith(signal))).ID;
    },
    renew,
    revoke: async (signal) => {
      if (id !== '0' && (await exists(signal))) await leases.leaseRevoke({ ID: id }, endingWith(signal));
    },
    close: () => etcd.close(),
  };
}
