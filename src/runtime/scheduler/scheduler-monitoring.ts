import type { Finding } from '../../assessment/problems.ts';
import type { Clock } from '../../base/ports.ts';
import { fetchMetrics } from '../../etcd/metrics.ts';
import { createAgentFilesWatch } from '../../framework/view/agent-files.ts';
import { createHeapWatch } from '../../framework/view/memory-warnings.ts';
import { createProxyReports, type ProxyReports } from '../../framework/view/proxy-reports.ts';
import { createDiskWatch } from '../../framework/view/slow-disks.ts';
import type { Diagnostics } from '../../protocol/api/diagnostics.ts';
import type { NamedFiles } from '../../protocol/api/named-files.ts';
import { securestClientUrlOf, supervisorUrlOf } from '../../protocol/launch.ts';
import { pinOf } from '../../protocol/members-port.ts';
import { oneStartFlagsOf } from '../../protocol/options/option-groups.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { type BackupDisk, diskWarningsOf, watchBackupDisks } from '../archive/backup-disks.ts';
import { collectDiagnostics } from '../diagnostics/own-diagnostics.ts';
import type { Connector } from '../http/connector.ts';
import { createHttpTransport } from '../http/http-transport.ts';
import type { RecentLines } from '../log/recent-lines.ts';
import { openDefaultWarnings } from '../open-defaults.ts';
import type { FileWatch } from './named-files.ts';

/** What the scheduler's process finds out only for operators. No decision depends on it. */
export interface Monitoring {
  warnings(hasLeader: boolean): readonly Finding[];
  files(): NamedFiles | undefined;
  readonly noteProxy: ProxyReports['note'];
  readonly diagnostics: () => Promise<Diagnostics>;
  /** @param record returns `null` while this process is a standby */
  follow(record: () => ClusterRecord | null): void;
  stop(): void;
}

export function createMonitoring(parts: {
  readonly options: SchedulerOptions;
  readonly recentLog: RecentLines;
  readonly connector: Connector;
  readonly fileWatch: FileWatch | null;
  readonly clock: Clock;
}): Monitoring {
  const { options, recentLog, connector, fileWatch, clock } = parts;
  const stop = new AbortController();
  let record = (): ClusterRecord | null => null;
  const seats = (): readonly Seat[] => record()?.seats ?? [];
  const heaps = createHeapWatch(seats);
  const disks = createDiskWatch({
    clock,
    seats,
    readMetrics: async (seat, signal) => {
      const metrics = await fetchMetrics(connector.http, securestClientUrlOf(seat), signal);
      heaps.note(seat, metrics);
      return metrics;
    },
  });
  // It sends nothing secret, and an agent's certificate may be from any CA.
  const asStranger = createHttpTransport({ isInsecure: true });
  const agentFiles = createAgentFilesWatch({ clock, http: asStranger, record: () => record() });
  const proxies = createProxyReports(clock);
  const openDefaults = openDefaultWarnings(options);
  let ofBackupDisks: readonly Finding[] = [];
  const onBackupDisks = (found: readonly BackupDisk[]): void => {
    ofBackupDisks = diskWarningsOf(found);
  };
  return {
    warnings: (hasLeader) => [
      ...disks.warnings(),
      ...heaps.warnings(),
      ...proxies.warnings(),
      ...ofBackupDisks,
      ...openDefaults,
      ...agentFiles.warnings(),
      ...(hasLeader ? leftOverIn(options) : []),
    ],
    files: () => fileWatch?.files(),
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
      record = current;
      void agentFiles.run(stop.signal).finally(asStranger.close);
      void disks.run(stop.signal);
      void fileWatch?.run(stop.signal);
      void watchBackupDisks(options, clock, onBackupDisks, stop.signal);
    },
    stop: () => stop.abort(),
  };
}

function leftOverIn(options: SchedulerOptions): readonly Finding[] {
  const flags = options.rehearseInto === null ? oneStartFlagsOf(options) : [];
  const message = `the cluster serves, and the scheduler still has ${flags.join(' ')}`;
  return flags.length === 0 ? [] : [{ code: 'start-option-left', message }];
}
