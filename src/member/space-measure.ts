import { startDeadline } from '../base/deadline.ts';
import type { Clock } from '../base/ports.ts';
import { keyPages } from '../etcd/key-pages.ts';
import type { EtcdClient } from '../etcd/port.ts';
import type { PrefixReport } from '../protocol/orders.ts';

/** The number of prefixes reported for each level of the key hierarchy. This also limits memory usage. */
const PREFIXES_MAX = 12;
const DEPTHS = [1, 2, 3] as const;
/** Reported prefixes and keys are truncated to this many characters. */
const TEXT_MAX = 256;
/** A page that takes longer after the time limit is left out, so that the result is not lost. */
const LAST_PAGE_MS_MAX = 2_000;

/**
 * Pages through all keys and values on this member to find the prefixes that hold the most live data. Keys arrive
 * sorted, so each prefix can be totalled before the next one starts. For each prefix depth, only the current total and
 * the largest totals are kept in memory. Concurrent writes may or may not be counted.
 * @param limitMs the time limit, after which a partial result is returned.
 */
export async function measureSpace(
  { clock, client }: { readonly clock: Clock; readonly client: EtcdClient },
  limitMs: number,
  signal: AbortSignal,
): Promise<PrefixReport> {
  const startMs = clock.monotonicMs();
  const groups = DEPTHS.map((depth) => createGroups((key) => prefixOf(key, depth)));
  const total = { keys: 0, bytes: 0 };
  let last: Uint8Array | null = null;
  let complete = false;
  const deadline = startDeadline(clock, limitMs + LAST_PAGE_MS_MAX, signal);
  try {
    for await (const page of keyPages(client, deadline.signal)) {
      for (const { key, bytes } of page.keys) {
        const text = Buffer.from(key).toString('utf8');
        for (const group of groups) group.add(text, bytes);
        total.keys += 1;
        total.bytes += bytes;
        last = key;
      }
      complete = !page.more;
      if (complete || clock.monotonicMs() - startMs >= limitMs) break;
    }
  } catch (error) {
    if (!deadline.passed || last === null) throw error;
  } finally {
    deadline.release();
  }
  const lastKey = last === null || complete ? null : textOf(Buffer.from(last).toString('utf8'));
  return { kind: 'measure-space', ...total, complete, lastKey, prefixes: largestOf(groups) };
}

interface Prefix {
  readonly prefix: string;
  keys: number;
  bytes: number;
}
interface Groups {
  add(key: string, bytes: number): void;
  largest(): readonly Prefix[];
}

function createGroups(groupOf: (key: string) => string | null): Groups {
  let current: Prefix | null = null;
  let largest: Prefix[] = [];
  const close = (): void => {
    if (current === null) return;
    largest.push(current);
    current = null;
    if (largest.length >= 2 * PREFIXES_MAX) largest = trimmed(largest);
  };
  return {
    add(key, bytes) {
      const prefix = groupOf(key);
      if (prefix !== current?.prefix) close();
      if (prefix === null) return;
      current ??= { prefix, keys: 0, bytes: 0 };
      current.keys += 1;
      current.bytes += bytes;
    },
    largest() {
      close();
      return trimmed(largest);
    },
  };
}

function trimmed(prefixes: readonly Prefix[]): Prefix[] {
  return prefixes.toSorted((left, right) => right.bytes - left.bytes).slice(0, PREFIXES_MAX);
}

/**
 * Returns the first `depth` path components of a key, such as `/registry/pods/`. The key's last component is cut at the
 * first digit, so `key-1` and `key-2` both become `key-`. Returns `null` if the key has too few components.
 */
function prefixOf(key: string, depth: number): string | null {
  let end = 0;
  for (let segment = 1; segment <= depth; segment += 1) {
    const slash = key.indexOf('/', Math.max(end, 1));
    if (slash < 0) return segment === depth ? textOf(stemOf(key, end)) : null;
    end = slash + 1;
  }
  return textOf(key.slice(0, end));
}

function stemOf(key: string, from: number): string {
  const digit = key.slice(from).search(/\d/);
  return digit < 0 ? key : key.slice(0, from + digit);
}

function textOf(key: string): string {
  return key.length <= TEXT_MAX ? key : `${key.slice(0, TEXT_MAX)}…`;
}

/** If two prefixes cover the same keys, only the longer prefix is reported. */
function largestOf(groups: readonly Groups[]): PrefixReport['prefixes'] {
  const all = groups.flatMap((group) => group.largest());
  const kept = all.filter(
    (one, index) =>
      !all.some(
        (other, place) =>
          place > index &&
          other.prefix.startsWith(one.prefix) &&
          other.bytes === one.bytes &&
          other.keys === one.keys,
      ),
  );
  return kept.toSorted((left, right) => right.bytes - left.bytes);
}
