import { backoffMs } from '../../base/backoff.ts';
import { orAborted, withDeadline } from '../../base/deadline.ts';
import { countOf } from '../../base/quantities.ts';
import type { MemberAddress } from '../members/address.ts';
import { pickMember } from '../members/routing.ts';
import type { Discovery } from './sources.ts';

/* DNS and the master's state are used only while neither ZooKeeper nor the scheduler provides a view. */

interface Fallback {
  readonly name: 'dns' | 'master';
  readonly find: ((signal: AbortSignal) => Promise<readonly MemberAddress[]>) | null;
  readonly isWanted: () => boolean;
  /**
   * The interval between lookups. While no member is usable, the interval starts at {@link FIRST_RETRY_MS} and grows to
   * this value.
   */
  readonly everyMs: number;
}

const TICK_MS = 250;
const FIRST_RETRY_MS = 1_000;
const LOOKUP_MS_MAX = 30_000;
const DNS_EVERY_MS = 2_000;
const MASTER_EVERY_MS = 30_000;

/** The proxy stops using DNS once it has received a view, because DNS records lag behind and have no version. */
export async function pollDns(discovery: Discovery, signal: AbortSignal): Promise<void> {
  const isWanted = (): boolean => discovery.table.known.view === null;
  await poll(discovery, { name: 'dns', find: discovery.findInDns, isWanted, everyMs: DNS_EVERY_MS }, signal);
}

export async function pollMaster(discovery: Discovery, signal: AbortSignal): Promise<void> {
  const find = discovery.master?.findMembers ?? null;
  await poll(discovery, { name: 'master', find, isWanted: () => true, everyMs: MASTER_EVERY_MS }, signal);
}

async function poll(
  { clock, table, board }: Discovery,
  { name, find, isWanted, everyMs }: Fallback,
  signal: AbortSignal,
): Promise<void> {
  if (find === null) return board.noteUnused(name);
  await orAborted(signal, board.tried('zookeeper', 'scheduler')).catch(() => undefined);
  let askedAtMs = Number.NEGATIVE_INFINITY;
  let retries = 0;
  while (!signal.aborted) {
    const isServing = pickMember(table.routing(), new Set()) !== null;
    if (isServing) retries = 0;
    const pauseMs = isServing ? everyMs : backoffMs(retries + 1, FIRST_RETRY_MS, everyMs);
    if (board.isOk('zookeeper') || board.isOk('scheduler') || !isWanted()) board.noteUnused(name);
    else if (clock.monotonicMs() - askedAtMs >= pauseMs) {
      try {
        const found = await withDeadline(clock, LOOKUP_MS_MAX, signal, find);
        if (isWanted()) table.offerAddresses(name, found);
        board.noteOk(name, countOf(found.length, 'member'));
      } catch (error) {
        if (!signal.aborted) board.noteFailure(name, error);
      }
      askedAtMs = clock.monotonicMs();
      retries += 1;
    }
    await clock.sleep(TICK_MS, signal);
  }
}
