import * as z from 'zod';
import { DAY_MS } from '../../base/duration.ts';
import { operatorName, wallMs } from '../identifiers.ts';
import { RESERVED_PREFIX } from './authority.ts';
import { authorityId } from './member-tls.ts';

/** As many as a member's revocation list can hold. */
export const ISSUED_MAX = 1024;
/** The clients' share of the list for one CA. The rest is left for proxies, for commands and for the next CA. */
export const CLIENTS_MAX = 640;
export const CLIENT_LIFETIME_MS: number = 365 * DAY_MS;
/** A certificate stays listed, and revoked, this long after its end, because clocks differ. */
export const EXPIRED_KEPT_MS: number = 7 * DAY_MS;

/** A client certificate that the cluster has handed out. */
const issuedSchema = z.strictObject({
  /** The common name, which etcd takes as the user. */
  name: z.string().min(1).max(64),
  /**
   * All proxies that use one token share one entry and one serial number, also across renewals. etcd revokes by serial
   * number, so one line in the revocation list ends them all, however often proxies come and go. The entry
   * becomes `former-proxy` when revoked proxies are readmitted. A `transient` certificate serves one run of a
   * command, so its end troubles nobody.
   */
  kind: z.enum(['client', 'proxy', 'former-proxy', 'transient']),
  serial: z.string().regex(/^[0-9a-f]{32}$/),
  /** The CA and the dates are those of the newest certificate. */
  authority: authorityId,
  notBeforeMs: wallMs,
  notAfterMs: wallMs,
  by: operatorName,
  revokedAtMs: wallMs.nullable(),
});
export type Issued = z.infer<typeof issuedSchema>;

/** Oldest first. */
export const issuedListSchema = z.array(issuedSchema).max(ISSUED_MAX);

/** The content of the revocation list, sorted. */
export function revokedSerials(issued: readonly Issued[]): string[] {
  return issued
    .filter(({ revokedAtMs }) => revokedAtMs !== null)
    .map(({ serial }) => serial)
    .sort();
}

export function clientCountOf(issued: readonly Issued[], authority: string | undefined): number {
  return issued.filter((one) => one.kind === 'client' && one.authority === authority).length;
}

/** Whether the entry keeps proxies from getting a certificate. */
export function isBarred({ kind, revokedAtMs }: Issued): boolean {
  return kind === 'proxy' && revokedAtMs !== null;
}

/** The entries that a revocation of this name or serial number covers, including those that are revoked already. */
export function selectForRevocation<T extends Pick<Issued, 'name' | 'serial'> & { readonly kind: string }>(
  issued: readonly T[],
  name: string,
  includesProxies: boolean,
): readonly T[] {
  const named = issued.filter((one) => one.name === name || one.serial === name.toLowerCase());

  // An operator's own certificate may have the name of the proxies' token. Ending it must not stop their clients.
  const isShared = named.some(({ kind }) => kind === 'client' || kind === 'transient');
  return includesProxies || !isShared ? named : named.filter(({ kind }) => kind !== 'proxy');
}

/** The newest certificate that is neither revoked nor transient, for each name and kind. */
export function newestIssued<T extends Pick<Issued, 'name' | 'revokedAtMs'> & { readonly kind: string }>(
  issued: readonly T[],
): readonly T[] {
  const inForce = issued.filter(({ kind, revokedAtMs }) => revokedAtMs === null && kind !== 'transient');
  return [...new Map(inForce.map((entry) => [`${entry.kind} ${entry.name}`, entry])).values()];
}

/** The names that would be locked out if the members stopped trusting a CA now. */
export function holdersOf(issued: readonly Issued[], authority: string, nowMs: number): readonly string[] {
  return newestIssued(issued)
    .filter((entry) => entry.authority === authority && entry.notAfterMs > nowMs)
    .map(({ name }) => name);
}

/** Says why no client can have this name, or returns `null`. */
export function clientNameProblem(name: string): string | null {
  if (!/^[A-Za-z0-9][\w.@:-]{0,63}$/.test(name)) {
    return 'a name has 1 to 64 letters, digits and the signs . _ - @ : and starts with a letter or digit';
  }
  return name.toLowerCase().startsWith(RESERVED_PREFIX)
    ? `names that start with ${RESERVED_PREFIX} are reserved for the members`
    : null;
}
