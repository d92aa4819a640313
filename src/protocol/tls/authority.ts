import { createHash, X509Certificate } from 'node:crypto';
import { CodedError } from '../../base/errors.ts';
import { command, joinMessages, optionName, sentences } from '../../base/message.ts';
import type { Grant, TrustedAuthority } from './member-tls.ts';

/** Common names that start like this belong to the framework. No client gets one. */
export const RESERVED_PREFIX = 'etcd-mesos';
/** The only common name that the peer port accepts. */
export const PEER_NAME: string = `${RESERVED_PREFIX}-peer`;
/** The common name of server certificates. It must not be an etcd user. */
export const MEMBER_NAME: string = `${RESERVED_PREFIX}-server`;
/** The etcd user that has all rights. */
export const ROOT_USER = 'root';

export const LOOPBACK_HOSTS: readonly string[] = ['127.0.0.1', '::1', 'localhost'];

/** Certificates are valid from this long before they were signed, because clocks differ. */
export const BACKDATE_MS = 3_600_000;

/** Operators hear of a CA's end this long before it. A PKI, and the clients' new certificates, can take months. */
export const AUTHORITY_NOTICE_MS: number = 180 * 86_400_000;

/** The public part of a certificate authority (CA). */
export type Authority = TrustedAuthority;

export interface CertificateRequest {
  /** The ID of the CA that signs. */
  readonly authority: string;
  /** A `client` certificate cannot serve, and an `api` certificate can only serve. etcd needs both of the others. */
  readonly use: 'server' | 'peer' | 'client' | 'api';
  readonly commonName: string;
  /** Whether to put the name where etcd does not take it for a user. Its JSON API refuses other certificates. */
  readonly hidesName?: boolean | undefined;
  /** Whether clients may still trust only the CA before. */
  readonly isInRotation?: boolean;
  /** Whether only members will see it. It then lacks the operator's chain, so that no change of that can harm it. */
  readonly isInternal?: boolean;
  /** DNS names and IP addresses. */
  readonly hosts: readonly string[];
  /** Base64-encoded SPKI DER of a P-256 key. */
  readonly publicKey: string;
  readonly serial: string;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

/**
 * The CAs whose private keys this scheduler holds. The cluster record says which of them count. Methods reject with an
 * {@link AuthorityError}.
 */
export interface Authorities {
  /** How strangers can read the keys where they are stored, or `null`. */
  readonly exposure: () => string | null;
  /** Whether the keys are stored in more than one place. */
  readonly hasCopies?: boolean | undefined;
  /** Absent unless the order key is in a file. */
  readonly packing?: KeyPacking | undefined;
  /** The CAs that were created or loaded, oldest first. */
  held(): readonly Authority[];
  /**
   * Reads a CA's key, and restores any lost copy of it. Rejects with `ca-key-missing` if no intact copy exists.
   */
  load(id: string): Promise<void>;
  /** Stores the renewed certificate or corrected chain of a held CA, if the operator's files have one. */
  readonly renew?: (() => Promise<void>) | undefined;
  /**
   * Creates a CA, or takes the operator's, and stores its key durably. If `previous` is held, it signs the new CA too.
   * Clients that trust only `previous` then accept the new CA's servers.
   */
  create(previous: string | null): Promise<Authority>;
  /** Deletes the keys of all other CAs. */
  keepOnly(ids: readonly string[]): Promise<void>;
  /** Returns the certificate in PEM format, followed by its chain. */
  sign(request: CertificateRequest): Promise<string>;
  /**
   * Returns a revocation list as base64-encoded DER. etcd applies it to the certificates of every CA, and ignores its
   * signature. So this also works if the CA's key is lost.
   */
  revocationList(authority: string, serials: readonly string[]): Promise<string>;
}

/** Encrypts CA keys with the order key, together with a note. */
export interface KeyPacking {
  /** The file of the order key, for messages. */
  readonly keyFile: string;
  /** Whether the order key is outside the state directory, and so can outlast it. */
  readonly isKeyApart: boolean;
  /** Leaves out the keys that are not held. */
  pack(ids: readonly string[], note: string): Uint8Array;
  /** Stores the keys among `ids`, and returns the note. Returns `null` if the bytes are damaged or of another order key. */
  unpack(bytes: Uint8Array, ids: readonly string[]): Promise<string | null>;
}

/** The key of a CA is not at hand. */
export class AuthorityError extends CodedError<
  /** No intact copy of a CA's key exists. */
  | 'ca-key-missing'
  /** The place of the keys cannot be read or written at the moment. */
  | 'ca-store-unavailable'
> {}

export function missingKeyError(id: string, detail: string): AuthorityError {
  return new AuthorityError('ca-key-missing', `the key of the CA ${id} is lost: ${detail}`, {
    hint: joinMessages([
      sentences`Put a copy of ca-${id}.pem into ${optionName('--state-dir')}. If there is none, run ${command('tls rotate-ca')}, `,
      'and give every client the new ca.pem and a new certificate.',
    ]),
  });
}

/** Throws if `certificate` is not a certificate in PEM format. */
export function authorityOf(certificate: string): Authority {
  const { publicKey, subject, validFromDate, validToDate } = new X509Certificate(certificate);
  const id = authorityIdOf(publicKey.export({ type: 'spki', format: 'der' }));
  return {
    id,
    ...(subject !== `CN=${madeNameOf(id)}` && { isGiven: true }),
    certificate,
    notBeforeMs: validFromDate.getTime(),
    notAfterMs: validToDate.getTime(),
  };
}

/** The name of a CA that a scheduler has made. Any other is the operator's. */
export const madeNameOf = (id: string): string => `${RESERVED_PREFIX} CA ${id}`;

/** A CA's ID is the start of the hash of its public key. */
export function authorityIdOf(spki: Uint8Array): string {
  return createHash('sha256').update(spki).digest('hex').slice(0, 16);
}

/** The content of `ca.pem`. */
export function bundleOf(authorities: readonly Authority[]): string {
  return authorities.map(({ certificate }) => certificate).join('');
}

/** The first digit is fixed, so that the number is positive and keeps its length in DER. */
export function serialOf(uuid: string): string {
  return `4${uuid.replaceAll('-', '').slice(1)}`;
}

export interface Validity {
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

/** The dates of a certificate that is signed now. Certificates count in whole seconds. */
export function validityOf(nowMs: number, lifetimeMs: number): Validity {
  const wholeMs = Math.floor(nowMs / 1000) * 1000;
  return { notBeforeMs: wholeMs - BACKDATE_MS, notAfterMs: wholeMs + Math.ceil(lifetimeMs / 1000) * 1000 };
}

/**
 * The dates of a CA, or of a certificate whose key never leaves the scheduler's memory. They are signed before a second
 * clock is known, so they begin before any time that a clock may show.
 */
export function validityUntil(nowMs: number, lifetimeMs: number): Validity {
  return { ...validityOf(nowMs, lifetimeMs), notBeforeMs: 0 };
}

export function grantValidity({ issuedAtMs, notAfterMs }: Grant): Validity {
  return validityOf(issuedAtMs, notAfterMs - issuedAtMs);
}

/** The time at which `share` of a certificate's lifetime has passed. */
export function lifetimeAtMs({ notBeforeMs, notAfterMs }: Validity, share: number): number {
  const signedMs = notBeforeMs + BACKDATE_MS;
  return signedMs + Math.round((notAfterMs - signedMs) * share);
}

/** A certificate is renewed after a third of its lifetime. */
export function renewalAtMs(validity: Validity): number {
  return lifetimeAtMs(validity, 1 / 3);
}
