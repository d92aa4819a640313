import type { Finding } from '../../assessment/problems.ts';
import { DAY_MS, formatAge } from '../../base/duration.ts';
import { command, option, sentences } from '../../base/message.ts';
import type { TlsRecord } from '../../protocol/record/tls-record.ts';
import {
  AUTHORITY_NOTICE_MS,
  grantValidity,
  lifetimeAtMs,
  validityOf,
} from '../../protocol/tls/authority.ts';
import { CLIENTS_MAX, clientCountOf, EXPIRED_KEPT_MS, newestIssued } from '../../protocol/tls/issued.ts';
import { authorityEndOf } from '../../protocol/tls/member-tls.ts';
import type { SchedulerSnapshot } from './snapshot.ts';

const CLIENT_NOTICE_MS = 30 * DAY_MS;
/** The share of its lifetime after which a certificate should long have been renewed. */
const OVERDUE_SHARE = 2 / 3;

type Source = Pick<SchedulerSnapshot, 'record' | 'observation' | 'atMs' | 'authority'>;

export function tlsWarningsOf(snapshot: Source): readonly Finding[] {
  const { record, atMs, authority } = snapshot;
  if (record?.tls === undefined) return [];
  return [
    ...(authority?.problem == null ? [] : [{ code: 'ca-cannot-sign', message: authority.problem } as const]),
    ...exposureWarnings(authority),
    ...listWarnings(record.tls),
    ...authorityWarnings(record.tls, atMs),
    ...renewalWarnings(snapshot),
    ...clientWarnings(record.tls, atMs),
    ...bundleWarnings(record.tls, atMs),
  ];
}

export function exposureWarnings(authority: Source['authority']): readonly Finding[] {
  return authority?.exposure == null ? [] : [{ code: 'ca-key-exposed', message: authority.exposure }];
}

const FULL_SHARE = 0.8;

function listWarnings({ issued, signer }: TlsRecord): readonly Finding[] {
  const count = clientCountOf(issued, signer?.id);
  if (count < CLIENTS_MAX * FULL_SHARE) return [];
  const message = sentences`${count} of at most ${CLIENTS_MAX} client certificates are listed; issue them with a shorter --lifetime, or run ${command('tls rotate-ca')}`;
  return [{ code: 'certificate-list-full', message }];
}

function authorityWarnings({ authorities, signer }: TlsRecord, nowMs: number): readonly Finding[] {
  const authority = authorities.find(({ id }) => id === signer?.id);
  if (authority === undefined) return [];
  const endMs = authorityEndOf(authority);
  if (endMs - nowMs >= AUTHORITY_NOTICE_MS) return [];
  const what = endMs < authority.notAfterMs ? 'the chain of your own CA' : 'your own CA';
  const message = authority.isGiven
    ? sentences`${what} ${endOf(endMs, nowMs)}; put a renewed one in ${option('--tls-ca-certificate-file')}. If that has a new key, then run ${command('tls rotate-ca')}`
    : sentences`the CA ${endOf(endMs, nowMs)}, and has not been replaced; run ${command('tls rotate-ca')}`;
  return [{ code: 'ca-ending', message }];
}

function renewalWarnings({ record, observation, atMs }: Source): readonly Finding[] {
  return (record?.seats ?? []).flatMap((seat): Finding[] => {
    const grant = observation?.members.get(seat.id)?.status?.tls?.stored?.grant;
    if (grant == null || seat.lost !== null) return [];
    if (atMs < lifetimeAtMs(grantValidity(grant), OVERDUE_SHARE)) return [];
    const message = `the certificate of ${seat.slot} has not been renewed, and ${endOf(grant.notAfterMs, atMs)}`;
    return [{ code: 'renewal-overdue', message, slot: seat.slot }];
  });
}

/** Proxies are left out. They renew their own, and the scheduler cannot tell a late proxy from a removed one. */
function clientWarnings({ issued }: TlsRecord, nowMs: number): readonly Finding[] {
  return newestIssued(issued)
    .filter((entry) => entry.kind === 'client' && nowMs < entry.notAfterMs + EXPIRED_KEPT_MS)
    .filter(
      (entry) => nowMs >= Math.max(entry.notAfterMs - CLIENT_NOTICE_MS, lifetimeAtMs(entry, OVERDUE_SHARE)),
    )
    .map(({ name, notAfterMs }) => ({
      code: 'certificate-ending',
      message: sentences`the certificate of ${name} ${endOf(notAfterMs, nowMs)}; run ${command('tls issue', name)}, or revoke it`,
    }));
}

/** A certificate outlasts the renewal of its CA, but the ca.pem that was written with it does not. */
function bundleWarnings({ issued, authorities }: TlsRecord, nowMs: number): readonly Finding[] {
  return newestIssued(issued).flatMap(({ name, kind, authority, notBeforeMs, notAfterMs }): Finding[] => {
    const renewed = authorities.find(({ id }) => id === authority)?.renewed;
    if (kind !== 'client' || renewed === undefined) return [];
    const { atMs, formerEndMs } = renewed;
    const isAffected = notBeforeMs < validityOf(atMs, 0).notBeforeMs && notAfterMs > formerEndMs;
    if (!isAffected || nowMs < formerEndMs - CLIENT_NOTICE_MS || nowMs >= formerEndMs + EXPIRED_KEPT_MS)
      return [];
    const message = sentences`the ca.pem that ${name} got ${endOf(formerEndMs, nowMs)}; run ${command('tls issue', name)}, or revoke it`;
    return [{ code: 'certificate-ending', message }];
  });
}

function endOf(notAfterMs: number, nowMs: number): string {
  return notAfterMs > nowMs
    ? `ends in ${formatAge(notAfterMs - nowMs)}`
    : `ended ${formatAge(nowMs - notAfterMs)} ago`;
}
