import { randomUUID } from 'node:crypto';
import { describeError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { ClientIdentity } from '../../etcd/port.ts';
import { createWake } from '../../framework/loop.ts';
import { createKeyPair } from '../../protocol/api/tls.ts';
import type { TlsRecord } from '../../protocol/record/tls-record.ts';
import {
  type Authorities,
  type Authority,
  bundleOf,
  type CertificateRequest,
  MEMBER_NAME,
  ROOT_USER,
  renewalAtMs,
  serialOf,
  type Validity,
  validityOf,
  validityUntil,
} from '../../protocol/tls/authority.ts';
import { throwawaySigner } from './authorities.ts';

/** The certificates of a scheduler process. Their key exists only in memory. Each renewal gives new objects. */
export interface OwnIdentities {
  /** For the members' client ports, as etcd's user `root`. `null` while no CA can sign. */
  readonly client: () => ClientIdentity | null;
  /** For the API. `null` if the cluster does not use TLS. */
  readonly api: () => ApiIdentity | null;
  /** Passes on the TLS state of the newest cluster record. */
  readonly follow: (tls: TlsRecord | undefined) => void;
  /** Resolves when the first certificates exist, and renews them until `signal` aborts. */
  start(hosts: readonly string[], signal: AbortSignal): Promise<void>;
}

export interface ApiIdentity {
  readonly key: string;
  readonly cert: string;
  /** `null` if no CA can sign. Nobody can then verify the certificate, but the Admin Router does not try. */
  readonly ca: string | null;
  /** The ID of the CA that signs new certificates. */
  readonly signer: string | null;
}

export interface OwnIdentitiesOptions {
  readonly authorities: Authorities;
  readonly isRequired: boolean;
  readonly lifetimeMs: number;
  readonly clock: Clock;
  readonly log: Logger;
}

interface Signed extends Validity {
  /** Changes when the certificates must be signed again for another reason than their age. */
  readonly basis: string;
  readonly client: ClientIdentity | null;
  readonly api: ApiIdentity;
}

const RETRY_MS = 1_000;

export function createOwnIdentities(options: OwnIdentitiesOptions): OwnIdentities {
  const { authorities, clock, log } = options;
  const wake = createWake(clock);
  let tls: TlsRecord | undefined;
  let signed: Signed | null = null;

  /** Returns the time until the next check. */
  const renew = async (hosts: readonly string[]): Promise<number> => {
    const wanted = tls;
    if (wanted === undefined && !options.isRequired) {
      signed = null;
      return Number.POSITIVE_INFINITY;
    }
    const authority = await usableAuthority(authorities, wanted);
    const basis = `${authority} ${basisOf(wanted)} ${authorities.held().map(editionOf).join()}`;
    const nowMs = clock.wallMs();
    if (signed?.basis !== basis || nowMs >= renewalAtMs(signed) || nowMs < signed.notBeforeMs) {
      signed = { basis, ...(await signBoth(options, wanted, authority, hosts)) };
    }
    const isKeyMissing = wanted?.signer != null && authority !== wanted.signer.id;
    const isBehind = wanted?.authorities.some((one) => one.id === authority && !holds(authorities, one));
    return Math.min(
      renewalAtMs(signed) - nowMs,
      isKeyMissing || isBehind ? RETRY_MS : Number.POSITIVE_INFINITY,
    );
  };
  const attempt = async (hosts: readonly string[]): Promise<number> =>
    await renew(hosts).catch((error: unknown) => {
      log.warn('failed to renew the scheduler’s own certificates', { error: describeError(error) });
      return RETRY_MS;
    });
  const keepRenewing = async (
    hosts: readonly string[],
    firstMs: number,
    signal: AbortSignal,
  ): Promise<void> => {
    await wake.next(firstMs, signal);
    while (!signal.aborted) await wake.next(await attempt(hosts), signal);
  };

  return {
    client: () => signed?.client ?? null,
    api: () => signed?.api ?? null,
    follow(next) {
      if (basisOf(next) !== basisOf(tls)) wake.mark();
      tls = next;
    },
    async start(hosts, signal) {
      void keepRenewing(hosts, await attempt(hosts), signal);
    },
  };
}

const editionOf = ({ id, pki }: Authority): string => `${id} ${pki?.edition}`;

/** Whether the key is held, with the certificates that the record knows. */
function holds(authorities: Authorities, { id, pki }: Authority): boolean {
  return authorities
    .held()
    .some((held) => held.id === id && (pki === undefined || held.pki?.edition === pki.edition));
}

function basisOf(tls: TlsRecord | undefined): string {
  return tls === undefined ? '' : [`signer ${tls.signer?.id}`, ...tls.authorities.map(editionOf)].join();
}

/** Loads the keys of the trusted CAs. Returns the signer, or its successor if the signer's key is lost. */
async function usableAuthority(authorities: Authorities, tls: TlsRecord | undefined): Promise<string | null> {
  const isHeld = (id: string): boolean => authorities.held().some((held) => held.id === id);
  const trusted = tls?.authorities ?? [];
  // The active scheduler reports a lost key.
  await Promise.allSettled(
    trusted.filter((one) => !holds(authorities, one)).map(async ({ id }) => await authorities.load(id)),
  );
  const usable = trusted.map(({ id }) => id).filter(isHeld);
  return usable.find((id) => id === tls?.signer?.id) ?? usable.at(-1) ?? null;
}

async function signBoth(
  { authorities, clock, lifetimeMs }: OwnIdentitiesOptions,
  tls: TlsRecord | undefined,
  authority: string | null,
  hosts: readonly string[],
): Promise<Omit<Signed, 'basis'>> {
  const { key, publicKey } = createKeyPair();
  const validity = validityOf(clock.wallMs(), lifetimeMs);
  const dates = validityUntil(clock.wallMs(), lifetimeMs);
  const common = { authority: authority ?? '', publicKey, ...dates };
  const serial = serialOf(randomUUID());
  const server: CertificateRequest = { ...common, serial, use: 'api', commonName: MEMBER_NAME, hosts };
  if (authority === null || tls === undefined) {
    const { signCertificate } = await import('./signing.ts');
    const cert = await signCertificate(server, await throwawaySigner(validity));
    return { ...validity, client: null, api: { key, cert, ca: null, signer: null } };
  }
  const ca = bundleOf(tls.authorities);
  const client = { ...common, serial: serialOf(randomUUID()), commonName: ROOT_USER, hosts: [] };
  return {
    ...validity,
    client: { key, cert: await authorities.sign({ ...client, use: 'client', isInternal: true }), ca },
    api: {
      key,
      cert: await authorities.sign({ ...server, isInRotation: tls.authorities.length > 1 }),
      ca,
      signer: tls.signer?.id ?? null,
    },
  };
}
