import type { Finding } from '../../assessment/problems.ts';
import type { Clock } from '../../base/ports.ts';
import { countOf } from '../../base/quantities.ts';
import type { CutOffCause, ProxyReport } from '../../protocol/api/proxy-report.ts';

/* Warns about proxies that fail in front of a cluster that serves. The scheduler's decisions never see this (H1). */

/** Longer than a proxy remembers one failed connection, and than it takes to find the members of a new epoch. */
const LASTING_MS = 20_000;
/** A proxy that watches ZooKeeper reports only every 10 seconds. */
const EXPIRY_MS = 35_000;
const PROXIES_MAX = 256;
const NAMED_MAX = 3;

const CAUSES: ReadonlyMap<string, string> = new Map<CutOffCause, string>([
  ['no-token', 'has no --proxy-token-file'],
  ['no-certificate', 'has no valid certificate'],
  ['no-member', 'finds no usable member'],
  ['client-ports', 'cannot connect to the client ports'],
  ['other-origin', 'has a --move-from that this cluster did not come from'],
  ['other-cluster', 'keeps to another cluster of this name, until etcd-mesos start is run on its host'],
  ['no-socket', 'cannot listen at its socket'],
]);

export interface HeardReport extends ProxyReport {
  /** The etcd user of a proxy that is locked out. */
  readonly user?: string | null;
  /** The proxy's IP address, or `null` if it is unknown. */
  readonly address: string | null;
  /** Whether the scheduler knew that the cluster serves. If not, the fault is not the proxy's. */
  readonly isServing: boolean;
}

export interface ProxyReports {
  readonly note: (report: HeardReport) => void;
  readonly warnings: () => readonly Finding[];
}

/** A proxy whose clients are not served. */
interface Failing {
  readonly isLockedOut: boolean;
  readonly text: string;
  readonly sinceMs: number;
  readonly atMs: number;
}

export function createProxyReports(clock: Clock): ProxyReports {
  const failing = new Map<string, Failing>();
  const forgetSilent = (): void => {
    for (const [id, { atMs }] of failing) if (clock.monotonicMs() - atMs > EXPIRY_MS) failing.delete(id);
  };
  return {
    note: ({ id, cause, user, address, isServing }) => {
      if (cause === null || !isServing) return void failing.delete(id);
      forgetSilent();
      if (!failing.has(id) && failing.size >= PROXIES_MAX) return;

      const atMs = clock.monotonicMs();
      const isLockedOut = cause === ('locked-out' satisfies CutOffCause);
      const what = isLockedOut ? `acts as ${user ?? 'such a user'}` : (CAUSES.get(cause) ?? 'cannot serve');
      const text = `${address ?? 'one'} ${what}`;
      failing.set(id, { isLockedOut, text, sinceMs: failing.get(id)?.sinceMs ?? atMs, atMs });
    },
    warnings: () => {
      forgetSilent();
      const all = [...failing.values()];
      // etcd itself has confirmed a lockout, so that does not have to last.
      const lockedOut = all.filter(({ isLockedOut }) => isLockedOut);
      const cutOff = all.filter((one) => !one.isLockedOut && one.atMs - one.sinceMs >= LASTING_MS);

      return [
        ...findingsOf('proxy-locked-out', lockedOut, 'cannot serve, for lack of an etcd user with a role'),
        ...findingsOf('proxy-cut-off', cutOff, 'cannot serve, although the members do'),
      ];
    },
  };
}

function findingsOf(
  code: Finding['code'],
  proxies: readonly Failing[],
  predicate: string,
): readonly Finding[] {
  if (proxies.length === 0) return [];

  const texts = [...new Set(proxies.map(({ text }) => text))];
  const named = [...texts.slice(0, NAMED_MAX), ...(texts.length > NAMED_MAX ? ['…'] : [])].join('; ');
  return [{ code, message: `${countOf(proxies.length, 'proxy', 'proxies')} ${predicate}: ${named}` }];
}
