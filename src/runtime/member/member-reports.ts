import type { Clock, HttpTransport } from '../../base/ports.ts';
import { fetchMetrics } from '../../etcd/metrics.ts';
import type { MemberReports } from '../../member/http-server.ts';
import { type Launch, securestClientUrlOf } from '../../protocol/launch.ts';
import type { MemberStatus } from '../../protocol/member-status.ts';
import { type MemberLogs, shareableEtcdLog, shareableOwnLog } from '../../protocol/shareable-log.ts';
import { createRecentLines, type RecentLines } from '../log/recent-lines.ts';
import { sharedRead } from '../machine/shared-read.ts';

const LOG_LINES = 300;
const METRICS_MS_MAX = 5_000;

type RecentLogs = Readonly<Record<keyof MemberLogs, RecentLines>>;

export function createRecentLogs(): RecentLogs {
  return { supervisor: createRecentLines(LOG_LINES), etcd: createRecentLines(LOG_LINES) };
}

export function createMemberReports(parts: {
  readonly launch: Launch;
  readonly clock: Clock;
  readonly status: () => MemberStatus;
  readonly http: () => Promise<HttpTransport>;
  readonly recent: RecentLogs;
}): MemberReports {
  const { launch, clock, status, http, recent } = parts;
  const read = async (): Promise<string> => {
    const url = securestClientUrlOf({
      ...launch,
      host: '127.0.0.1',
      tls: status().tls?.running ?? undefined,
    });
    return await fetchMetrics(await http(), url, AbortSignal.timeout(METRICS_MS_MAX));
  };
  return {
    // Anyone may ask, so etcd gets only one request at a time.
    metrics: sharedRead(clock, read, METRICS_MS_MAX),
    logs: () => ({
      supervisor: shareableOwnLog(recent.supervisor.list()),
      etcd: shareableEtcdLog(recent.etcd.list()),
    }),
  };
}
