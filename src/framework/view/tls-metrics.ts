import { labelled, type MetricSeries, one, type Sample } from '../../protocol/api/metric-series.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { newestIssued } from '../../protocol/tls/issued.ts';

export const TLS_SERIES: readonly MetricSeries<PublishedView>[] = [
  one('gauge', 'tls_serves_plain', '1 while any member serves clients without TLS.', ({ tls }) =>
    Number(tls?.servesPlain ?? true),
  ),
  labelled(
    'gauge',
    'tls_ca_expiry_timestamp_seconds',
    'Unix time at which a trusted CA ends.',
    ['ca'],
    ({ tls }) => (tls?.authorities ?? []).map(({ id, notAfterMs }) => [{ ca: id }, notAfterMs / 1000]),
  ),
  labelled('gauge', 'tls_ca_has_key', '1 if the scheduler has the key of a trusted CA.', ['ca'], ({ tls }) =>
    (tls?.authorities ?? []).flatMap(({ id, hasKey }): Sample[] =>
      hasKey === null ? [] : [[{ ca: id }, Number(hasKey)]],
    ),
  ),
  labelled(
    'gauge',
    'tls_member_expiry_timestamp_seconds',
    'Unix time at which a member’s certificates end.',
    ['slot'],
    ({ tls }) =>
      (tls?.members ?? []).flatMap(({ slot, certificate }): Sample[] =>
        certificate === null ? [] : [[{ slot }, certificate.notAfterMs / 1000]],
      ),
  ),
  labelled(
    'gauge',
    'tls_client_expiry_timestamp_seconds',
    'Unix time at which the newest certificate of a client or proxy ends, unless it is revoked.',
    ['name', 'kind'],
    ({ tls }) =>
      newestIssued(tls?.issued ?? []).map(({ name, kind, notAfterMs }) => [
        { name, kind },
        notAfterMs / 1000,
      ]),
  ),
];
