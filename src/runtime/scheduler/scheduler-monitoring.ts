import type { Clock } from '../../base/ports.ts';
import { fetchMetrics } from '../../etcd/metrics.ts';
import { createHeapWatch } from '../../framework/view/memory-warnings.ts';
import { createProxyReports, type ProxyReports } from '../../framework/view/proxy-reports.ts';
import { createDiskWatch, type DiskWatch } from '../../framework/view/slow-disks.ts';
import type { Diagnostics } from '../../protocol/api/diagnostics.ts';
import { securestClientUrlOf, supervisorUrlOf } from '../../protocol/launch.ts';
import { pinOf } from '../../protocol/members-port.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { collectDiagnostics } from '../diagnostics/own-diagnostics.ts';
import type { Connector } from '../http/connector.ts';
import type { RecentLines } from '../log/recent-lines.ts';

/** What the scheduler's process finds out only for operators. No decision depends on it. */
export interface Monitoring extends Pick<DiskWatch, 'warnings'> {
  readonly noteProxy: ProxyReports['note'];
  readonly diagnostics: () => Promise<Diagnostics>;
  /** @param seats returns none while this process is a standby */
  follow(seats: () => readonly Seat[]): void;
  stop(): void;
}

export function createMonitoring(parts: {
  readonly options: SchedulerOptions;
  readonly recentLog: RecentLines;
  readonly connector: Connector;
  readonly clock: Clock;
}): Monitoring {
  const { options, recentLog, connector, clock } = parts;
  const stop = new AbortController();
  let seats = (): readonly Seat[] => [];
  const heaps = createHeapWatch(() => seats());
  const disks = createDiskWatch({
    clock,
    seats: () => seats(),
    readMetrics: async (seat, signal) => {
      const metrics = await fetchMetrics(connector.http, securestClientUrlOf(seat), signal);
      heaps.note(seat, metrics);
      return metrics;
    },
  });
  const proxies = createProxyReports(clock);
  return {
    warnings: () => [...disks.warnings(), ...heaps.warnings(), ...proxies.warnings()],
    noteProxy: proxies.note,
    diagnostics: async () => {
      const members = seats().map((seat) => ({
        slot: seat.slot,
        hostname: seat.hostname,
        url: supervisorUrlOf(seat),
        pin: pinOf(seat),
      }));
      return await collectDiagnostics({ options, logLines: recentLog.list(), members, connector });
    },
    follow(current) {
      seats = current;
      void disks.run(stop.signal);
    },
    stop: () => stop.abort(),
  };
}
