import { Hono } from 'hono';
import { collectDefaultMetrics } from 'prom-client';
import { printable, printableJson } from '../base/printable-text.ts';
import { createRegistry, labelled, type MetricSeries, one } from '../protocol/api/metric-series.ts';
import { hasUsableMember, type ProxyMember, type ProxyStatus } from '../protocol/api/proxy-status.ts';

/** The proxy's metrics. `docs/reference/metrics.md` is generated from this list. */
export const PROXY_SERIES: readonly MetricSeries<ProxyStatus>[] = [
  one('gauge', 'proxy_ready', '1 if a new client would be served.', ({ ready }) => Number(ready)),
  one(
    'gauge',
    'proxy_epoch',
    'The epoch that the proxy follows, or 0 if it is unknown.',
    ({ following }) => following?.epoch ?? 0,
  ),
  one('gauge', 'proxy_warnings', 'Warnings that `proxy status` shows.', ({ warnings }) => warnings.length),
  labelled(
    'gauge',
    'proxy_source_up',
    '1 if the source works, 0 if it fails. Unused sources are omitted.',
    ['source'],
    ({ sources }) =>
      sources
        .filter(({ state }) => state !== 'unused')
        .map(({ name, state }) => [{ source: name }, Number(state === 'ok')]),
  ),
  labelled(
    'gauge',
    'proxy_certificate_expiry_timestamp_seconds',
    'When the proxy’s certificate expires. Omitted if it has none.',
    ['user'],
    ({ tls }) =>
      tls?.certificate == null ? [] : [[{ user: tls.certificate.name }, tls.certificate.notAfterMs / 1000]],
  ),
  member('proxy_member_usable', '1 if the member may get new connections.', ({ usable }) => Number(usable)),
  member('proxy_member_connections', 'Open connections to the member.', ({ connections }) => connections),
  one(
    'gauge',
    'proxy_connections',
    'Open connections to all members.',
    ({ connections }) => connections.open,
  ),
  one(
    'gauge',
    'proxy_connections_waiting',
    'Clients that wait for a usable member.',
    ({ connections }) => connections.waiting,
  ),
  one(
    'counter',
    'proxy_connections_accepted_total',
    'Client connections accepted.',
    ({ connections }) => connections.accepted,
  ),
  one(
    'counter',
    'proxy_connect_failures_total',
    'Failed attempts to connect to a member.',
    ({ connections }) => connections.failed,
  ),
  one(
    'counter',
    'proxy_requests_ended_total',
    'Requests that the proxy has ended, because they may have gone to a lost leader.',
    ({ connections }) => connections.requestsEnded ?? 0,
  ),
  labelled(
    'counter',
    'proxy_connections_ended_total',
    'Connections that the proxy has ended: `old-epoch`, `leader-lost`, `member-failing`, `member-leaving`, `cut-over`, `no-member`, `limit` or `origin`.',
    ['reason'],
    ({ connections }) => Object.entries(connections.ended).map(([reason, count]) => [{ reason }, count]),
  ),
];

function member(
  name: string,
  help: string,
  value: (entry: ProxyMember) => number,
): MetricSeries<ProxyStatus> {
  return labelled('gauge', name, help, ['slot', 'client'], ({ members }) =>
    members.map((entry) => [{ slot: entry.slot ?? '', client: entry.client }, value(entry)]),
  );
}

/** Serves the proxy's health, metrics and status. Nothing can be changed through it. */
export function createProxyApi(status: () => ProxyStatus): Hono {
  const metrics = createRegistry(PROXY_SERIES);
  collectDefaultMetrics({ register: metrics.registry });
  return new Hono()
    .get('/livez', (context) => context.text('ok\n'))
    .get('/readyz', (context) => {
      const { ready, members, warnings } = status();
      if (ready) return context.text('ok\n');

      const result = hasUsableMember({ members }) ? 'clients are not served' : 'no member is usable';
      const lines = [`${result}; see etcd-mesos proxy status`, ...warnings.map(printable)];
      return context.text(`${lines.join('\n')}\n`, 503);
    })
    .get('/metrics', async (context) =>
      context.body(await metrics.render(status()), 200, { 'content-type': metrics.contentType }),
    )
    .get('/v1/status', (context) =>
      context.body(`${printableJson(JSON.stringify(status(), null, 2))}\n`, 200, {
        'content-type': 'application/json',
      }),
    )
    .notFound((context) => context.text('the paths are GET /livez, /readyz, /metrics and /v1/status\n', 404));
}
