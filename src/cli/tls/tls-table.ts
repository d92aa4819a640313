import { timeOf } from '../../assessment/archive-status.ts';
import { withoutTones } from '../../assessment/phrase.ts';
import { tlsLines } from '../../assessment/tls-status.ts';
import type { TlsView } from '../../protocol/api/tls-view.ts';
import { alignColumns } from '../common/output.ts';
import { forReader } from '../common/reader.ts';

/** The lines of `etcd-mesos tls status`. */
export function tlsTable(tls: TlsView, nowMs: number): readonly string[] {
  const hasRevoked = tls.issued.some(({ revokedAtMs }) => revokedAtMs !== null);
  return [
    ...tlsLines(tls).map(({ phrase }) => forReader(withoutTones(phrase))),
    ...table(
      ['CA', 'ROLE', 'ENDS', 'KEY'],
      tls.authorities.map(({ id, signs, notAfterMs, hasKey, isGiven }) => [
        id,
        `${signs ? 'signs' : 'trusted'}${isGiven ? ' (yours)' : ''}`,
        timeOf(notAfterMs),
        hasKey === null ? '-' : hasKey ? 'present' : 'lost',
      ]),
    ),
    ...table(
      ['MEMBER', 'STAGE', 'CA', 'RENEWAL', 'ENDS', 'REVOCATIONS'],
      tls.members.map(({ slot, stage, certificate, hasRevocations }) => [
        slot,
        stage ?? '-',
        certificate?.authority ?? '-',
        ...(certificate ? [certificate.renewAtMs, certificate.notAfterMs].map(timeOf) : ['-', '-']),
        hasRevocations ? (hasRevoked ? 'stored' : '-') : 'pending',
      ]),
    ),
    ...table(
      ['NAME', 'KIND', 'STATE', 'CA', 'ENDS', 'SERIAL'],
      tls.issued.map((entry) => [
        entry.name,
        entry.kind,
        stateOf(entry, tls, nowMs),
        entry.authority,
        timeOf(entry.notAfterMs),
        entry.serial,
      ]),
    ),
  ];
}

function stateOf(entry: TlsView['issued'][number], { authorities }: TlsView, nowMs: number): string {
  if (entry.revokedAtMs !== null) return 'revoked';
  if (!authorities.some(({ id }) => id === entry.authority)) return 'old CA';
  return entry.notAfterMs > nowMs ? 'valid' : 'expired';
}

function table(headings: readonly string[], rows: readonly (readonly string[])[]): readonly string[] {
  return rows.length === 0 ? [] : ['', ...alignColumns([headings, ...rows])];
}
