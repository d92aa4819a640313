import type { Etcd3, IRequestOp } from 'etcd3';
import { clock, runUntilStopped, until } from '../wait.ts';
import type { Member } from './member.ts';
import { WAIT_MS_MAX } from './server.ts';

/** A write that etcd has acknowledged. */
export interface Write {
  readonly revision: number;
  readonly key: string;
  /** `null` for a deletion. */
  readonly value: string | null;
}

const KEYS = 11;
const PAUSE_MS = 100;
const LEASE_SECONDS = 3_600;

/** A client that writes through the running members in turn, and notes each acknowledged write. */
export class Ledger {
  #writes: Write[] = [];
  #attempts = 0;
  readonly #members: readonly Member[];

  constructor(members: readonly Member[]) {
    this.#members = members;
  }

  get writes(): readonly Write[] {
    return [...this.#writes];
  }

  /** Call this when etcd itself no longer has the revisions. */
  clear(): void {
    this.#writes = [];
  }

  /** Makes at least this many revisions. */
  async write(count: number): Promise<void> {
    for (let done = 0; done < count; done += 1) await until('a write', WAIT_MS_MAX, () => this.#writeOnce());
  }

  async writeDuring(work: () => Promise<void>): Promise<void> {
    const stop = runUntilStopped(async (signal) => {
      while (!signal.aborted) {
        await this.write(1);
        await clock.sleep(PAUSE_MS, signal);
      }
    });

    try {
      await work();
    } finally {
      await stop();
    }
  }

  async #writeOnce(): Promise<boolean> {
    this.#attempts += 1;
    const running = this.#members.filter(({ isRunning }) => isRunning);
    const member = running[this.#attempts % running.length];
    if (member === undefined) return false;

    const writes = await transact(member.client, this.#attempts);
    this.#writes.push(...writes);
    return true;
  }
}

/** Puts a value that is never repeated. Some puts have a lease, and some share their revision with a deletion. */
async function transact(client: Etcd3, attempt: number): Promise<readonly Write[]> {
  const key = `/ledger/${attempt % KEYS}`;
  const value = `attempt ${attempt}`;
  const lease = attempt % 7 === 0 ? (await client.leaseClient.leaseGrant({ TTL: LEASE_SECONDS })).ID : 0;

  const changes: Omit<Write, 'revision'>[] = [{ key, value }];
  const success: IRequestOp[] = [
    { request_put: { key: Buffer.from(key), value: Buffer.from(value), lease } },
  ];
  if (attempt % 3 === 0) {
    const deleted = `/ledger/${(attempt - 2) % KEYS}`;
    changes.push({ key: deleted, value: null });
    success.push({ request_delete_range: { key: Buffer.from(deleted) } });
  }

  const { header } = await client.kv.txn({ success });
  return changes.map((change) => ({ ...change, revision: Number(header.revision) }));
}
