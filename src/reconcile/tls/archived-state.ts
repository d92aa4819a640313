import { command, joinMessages, sentences } from '../../base/message.ts';
import type { ArchivedTls, TlsRecord } from '../../protocol/record/tls-record.ts';
import type { Situation } from '../../protocol/recovery/outlook.ts';
import { holdersOf, ISSUED_MAX, isBarred } from '../../protocol/tls/issued.ts';
import type { Draft, Pass } from '../pass.ts';
import { canSign, isKeyLost, READING_KEY } from './authorities.ts';
import { newTlsRecord } from './wanted-state.ts';

/* What a scheduler that has lost its state takes from the archive, and what a recovery needs of the CA. */

/** Adds the archived certificates and revocations of the record's CAs. No revocation is ever taken back. */
export function withRecalled(tls: TlsRecord, archived: ArchivedTls, nowMs: number): TlsRecord {
  const isTrusted = (id: string): boolean => tls.authorities.some((one) => one.id === id);
  if (!archived.authorities.some(({ id }) => isTrusted(id))) return tls;
  const listed = new Set(tls.issued.map(({ serial }) => serial));
  const lost = archived.issued.filter(
    (one) => !listed.has(one.serial) && isTrusted(one.authority) && one.notAfterMs > nowMs,
  );
  const inherited = [...new Set([...tls.inheritedRevocations, ...archived.inheritedRevocations])];
  const revoked = new Map(archived.issued.map(({ serial, revokedAtMs }) => [serial, revokedAtMs]));
  const all = [...lost, ...tls.issued].slice(-ISSUED_MAX).map((one) => ({
    ...one,
    revokedAtMs:
      one.revokedAtMs ?? revoked.get(one.serial) ?? (inherited.includes(one.serial) ? nowMs : null),
  }));
  return { ...tls, issued: all, inheritedRevocations: inherited.slice(-ISSUED_MAX) };
}

/**
 * The TLS state of a cluster of which only the archive is left. Nothing proves that the archive has the last
 * revocations, or even the last CA. So its CA is used only if an operator agrees. One that a scheduler has made,
 * and that no client needs, is replaced without asking.
 */
export function tlsFromArchive({ atMs, ...archived }: ArchivedTls): TlsRecord {
  const tls = {
    ...newTlsRecord(false),
    ...structuredClone(archived),
    wantsAuthority: false,
    archivedAtMs: atMs,
  };
  const clients = tls.issued.filter(({ kind }) => kind === 'client');
  if (tls.authorities.every(({ id, isGiven }) => !isGiven && holdersOf(clients, id, atMs).length === 0))
    dropArchivedAuthorities(tls);
  return tls;
}

export function dropArchivedAuthorities(tls: Draft<TlsRecord>): void {
  delete tls.archivedAtMs;
  const barred = tls.issued.filter(isBarred);
  Object.assign(tls, {
    authorities: [],
    signer: null,
    wantsAuthority: true,
    issued: barred,
    inheritedRevocations: [],
  });
}

/** Members read the archive only from a scheduler that has the CA's key, and new members need certificates. */
export function lacksAuthority(pass: Pass): boolean {
  const { record, seen } = pass;
  const id = record.tls?.signer?.id;
  return id !== undefined && seen.archive !== null && seen.authorities !== undefined && !canSign(pass, id);
}

/** Whether only a new CA helps, and no operator has forced one yet. */
export function needsNewAuthority(pass: Pass): boolean {
  const { tls } = pass.record;
  return lacksAuthority(pass) && isKeyLost(pass, tls?.signer?.id) && tls?.change?.locksOut !== true;
}

/** Says why a recovery must stop no member yet, or returns `null`. */
export function tlsObstacle(pass: Pass): Situation | null {
  if (needsNewAuthority(pass)) {
    const message = joinMessages([
      'a recovery needs the key of the CA, which is neither in the scheduler’s state nor in a backup location that can ',
      sentences`be read. Put it back, or run ${command('tls rotate-ca --force')}`,
    ]);
    return { state: 'stuck', message };
  }
  if (lacksAuthority(pass)) {
    const isReplaced = pass.record.tls?.change?.locksOut === true;
    return { state: 'waiting', message: isReplaced ? 'waiting for the new CA' : READING_KEY };
  }
  const atMs = pass.record.tls?.archivedAtMs;
  if (atMs === undefined) return null;
  const message = joinMessages([
    `only the archive knows the CA, and its last change there is from ${new Date(atMs).toISOString()}. `,
    sentences`A recovery keeps that CA. Repeat any later ${command('tls revoke NAME')} first, or run ${command('tls rotate-ca')} for a new CA`,
  ]);
  return { state: 'asking', message };
}
