import * as z from 'zod';
import { wallMs } from '../identifiers.ts';

/**
 * How far a member is closed. Members of neighbouring stages can talk to each other, so a switch passes through the
 * stages in rounds.
 * - `open`: no TLS.
 * - `clients`: the client port serves both schemes. The peer port is plain, but the member can dial peers with TLS.
 * - `peers`: the client port serves both schemes. The peer port requires TLS.
 * - `closed`: both ports require TLS.
 */
export const TLS_STAGES = ['open', 'clients', 'peers', 'closed'] as const;
export type TlsStage = (typeof TLS_STAGES)[number];

export const authorityId = z.string().min(1).max(100);

/** What the operator's PKI has issued for a CA: its certificate, and the chain above it. */
const pkiFactsSchema = z.object({
  /** Changes with any of those certificates. */
  edition: z.string().min(1).max(64),
  /** When the first of them ends. */
  notAfterMs: wallMs,
  isIntermediate: z.boolean(),
});
export type PkiFacts = z.infer<typeof pkiFactsSchema>;

/** The public part of one of the framework's certificate authorities. */
export const trustedAuthoritySchema = z.object({
  id: authorityId,
  /** In PEM format. */
  certificate: z.string().min(1).max(8192),
  notBeforeMs: wallMs,
  notAfterMs: wallMs,
  /** Whether it is the operator's own. Supervisors up to 0.5 drop this. */
  isGiven: z.literal(true).optional(),
  /** Releases up to 0.6 drop this, and the next. */
  pki: pkiFactsSchema.optional(),
  /** When `certificate` took the place of one with the same key, and when that one ends. */
  renewed: z.object({ atMs: wallMs, formerEndMs: wallMs }).optional(),
});
export type TrustedAuthority = z.infer<typeof trustedAuthoritySchema>;

/** When the first client will refuse what the authority signs. */
export function authorityEndOf({ notAfterMs, pki }: Pick<TrustedAuthority, 'notAfterMs' | 'pki'>): number {
  return Math.min(notAfterMs, pki?.notAfterMs ?? notAfterMs);
}

/** As many as a setup can name. */
export const TRUSTED_MAX = 8;

/**
 * Stands for a renewed certificate in a setup. The supervisors of every release report the list that etcd was started
 * with, so it shows who has yet to load that certificate.
 */
export const renewalMarkOf = ({ id, notAfterMs }: TrustedAuthority): string => `${id}@${notAfterMs}`;

export const withoutMarks = (trusted: readonly string[]): string[] =>
  trusted.filter((entry) => !entry.includes('@'));

/** The settings that etcd reads only when it starts. */
export const tlsSetupSchema = z.object({
  stage: z.enum(TLS_STAGES),
  /** The IDs of the trusted authorities, oldest first, and the marks of their renewals. Empty in the stage `open`. */
  trusted: z.array(authorityId).max(TRUSTED_MAX),
});
export type TlsSetup = z.infer<typeof tlsSetupSchema>;

/** What a member's server, peer and client certificates have in common. */
export const grantSchema = z.object({
  authority: authorityId,
  /** The member's public key, as base64-encoded SPKI DER. */
  publicKey: z.string().min(1).max(1024),
  issuedAtMs: wallMs,
  notAfterMs: wallMs,
});
export type Grant = z.infer<typeof grantSchema>;

/**
 * A member's whole TLS state. The scheduler sends it together with the signed files. The supervisor stores it on the
 * volume and shows it in its status, so the scheduler sees what is left to deliver, and can rebuild a lost record.
 */
export const memberTlsSchema = z.object({
  /** See `TlsRecord.revision`. */
  revision: z.number().int().min(0),
  setup: tlsSetupSchema,
  /** The authorities that `setup` names. */
  authorities: z.array(trustedAuthoritySchema).max(8),
  /** `null` in the stage `open`. */
  grant: grantSchema.nullable(),
  /** The serial numbers of the revoked certificates, sorted. */
  revoked: z.array(z.string().min(1).max(64)).max(1024),
});
export type MemberTls = z.infer<typeof memberTlsSchema>;

/** The `tls` field of a supervisor's status. */
export const tlsStatusSchema = z.object({
  /** The public half of the member's key, as base64-encoded SPKI DER. */
  publicKey: grantSchema.shape.publicKey,
  /** What the volume holds, and what etcd will use at its next start. `null` if nothing was ever delivered. */
  stored: memberTlsSchema.nullable(),
  /** What the current etcd process was started with. `null` if etcd is not running. */
  running: tlsSetupSchema.nullable(),
});
export type TlsStatus = z.infer<typeof tlsStatusSchema>;

/** A seat, or anything else that has a stage. Without `tls`, the stage is `open`. */
export interface Staged {
  readonly tls?: { readonly stage: TlsStage } | undefined;
}

export const stageOf = ({ tls }: Staged): TlsStage => tls?.stage ?? 'open';

export function peerSchemeOf(member: Staged): 'http' | 'https' {
  return stageOf(member) === 'peers' || stageOf(member) === 'closed' ? 'https' : 'http';
}

/** Whether the client port accepts TLS. */
export const servesTls = (member: Staged): boolean => stageOf(member) !== 'open';

/** Whether the client port accepts plain connections. */
export const servesPlain = (member: Staged): boolean => stageOf(member) !== 'closed';
