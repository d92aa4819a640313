import type { Seat } from '../../protocol/record/seat.ts';
import type { TlsRecord } from '../../protocol/record/tls-record.ts';
import { renewalMarkOf, type TrustedAuthority } from '../../protocol/tls/member-tls.ts';
import { timesOf } from '../clocks.ts';
import { type Draft, type Facts, freshStatus, type Pass } from '../pass.ts';
import { boundSeats, storedOn } from './setups.ts';

/* The operator's CA can get a new certificate or chain and keep its key. What it has signed stays valid. */

/** Brings the record in line with the certificates that are stored with the keys. */
export function takeRenewals(pass: Pass, tls: Draft<TlsRecord>): void {
  const isHeard = pass.record.seats.some((seat) => storedOn(pass, seat) !== null);
  // An old copy of the record must first learn from the volumes, and a higher revision would hide that it is old.
  if (!isHeard && boundSeats(pass).length > 0) return;
  for (const named of tls.authorities) {
    const held = pass.seen.authorities?.find(({ id }) => id === named.id);
    if (held?.pki === undefined || held.pki.edition === named.pki?.edition) continue;
    named.pki = { ...held.pki };
    // Each delivery is signed anew, so this brings the chain to every member.
    if (isHeard) tls.revision += 1;
    // A key that came back from an old copy must not shorten what the members trust.
    if (held.notAfterMs < named.notAfterMs) continue;
    if (held.notAfterMs > named.notAfterMs)
      named.renewed = { atMs: timesOf(pass.seen).earliestMs, formerEndMs: named.notAfterMs };
    named.certificate = held.certificate;
    named.notBeforeMs = held.notBeforeMs;
    named.notAfterMs = held.notAfterMs;
  }
}

/** Returns the renewal of the signer if the seat's etcd was started before it. */
export function missedRenewalOf(facts: Facts, seat: Seat): TrustedAuthority['renewed'] {
  const { tls } = facts.record;
  const signer = tls?.authorities.find(({ id }) => id === tls.signer?.id);
  const loaded = freshStatus(facts, seat)?.tls?.running?.trusted ?? [];
  if (signer === undefined || !loaded.includes(signer.id)) return undefined;
  return loaded.includes(renewalMarkOf(signer)) ? undefined : signer.renewed;
}

/** Such an etcd refuses every new connection until it restarts. */
export function trustsEndedCertificate(facts: Facts, seat: Seat): boolean {
  const missed = missedRenewalOf(facts, seat);
  return missed !== undefined && missed.formerEndMs <= timesOf(facts.seen).commonMs;
}
