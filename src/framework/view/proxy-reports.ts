import type { Finding } from '../../assessment/problems.ts';
import type { Clock } from '../../base/ports.ts';
import { countOf } from '../../base/quantities.ts';
import type { CutOffCause, ProxyReport } from '../../protocol/api/proxy-report.ts';

/* Warns about proxies that cannot reach a cluster that serves. The scheduler's decisions never see this (H1). */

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
]);

export interface HeardReport extends ProxyReport {
  /** The proxy's IP address, or `null` if it is unknown. */
  readonly address: string | null;
  /** Whether the scheduler knew that the cluster serves. If not, the fault is not the proxy's. */
  readonly isServing: boolean;
}

export interface ProxyReports {
  readonly note: (report: HeardReport) => void;
  readonly warnings: () => readonly Finding[];
}

export function createProxyReports(clock: Clock): ProxyReports {
  const cutOff = new Map<
    string,
    { readonly text: string; readonly sinceMs: number; readonly atMs: number }
  >();
  const forgetSilent = (): void => {
    for (const [id, { atMs }] of cutOff) if (clock.monotonicMs() - atMs > EXPIRY_MS) cutOff.delete(id);
  };
  return {
    note: ({ id, cause, address, isServing }) => {
      if (cause === null || !isServing) return void cutOff.delete(id);
      forgetSilent();
      if (!cutOff.has(id) && cutOff.size >= PROXIES_MAX) return;
      const atMs = clock.monotonicMs();
      const text = `${address ?? 'one'} ${CAUSES.get(cause) ?? 'cannot serve'}`;
      cutOff.set(id, { text, sinceMs: cutOff.get(id)?.sinceMs ?? atMs, atMs });
    },
    warnings: () => {
      forgetSilent();
      const lasting = [...cutOff.values()].filter(({ sinceMs, atMs }) => atMs - sinceMs >= LASTING_MS);
      if (lasting.length === 0) return [];
      const texts = [...new Set(lasting.map(({ text }) => text))];
      const named = [...texts.slice(0, NAMED_MAX), ...(texts.length > NAMED_MAX ? ['…'] : [])].join('; ');
      const message = `${countOf(lasting.length, 'proxy', 'proxies')} cannot reach the members, although the scheduler can: ${named}`;
      return [{ code: 'proxy-cut-off', message }];
    },
  };
}
