import { createPrivateKey, X509Certificate } from 'node:crypto';
import { createKeyPair } from '../../protocol/api/tls.ts';
import {
  type Authority,
  authorityOf,
  type CertificateRequest,
  validityUntil,
} from '../../protocol/tls/authority.ts';
import { certificatesIn } from '../../protocol/tls/certificate-check.ts';
import { keyPem } from '../../protocol/tls/self-signed.ts';
import type { GivenAuthority } from './given-authority.ts';
import { belowRoot, type Lineage, pkiFactsOf, servesAsAnchor, supersedes } from './lineage.ts';
import type { Signer } from './signing.ts';

/*
 * A CA is stored as one text in PEM format: its key, a self-signed certificate of its name and key, and the certificates
 * by which other CAs vouch for it. Everyone trusts the self-signed one. Trusting the operator's root would let in the
 * root's other intermediates, and most clients can trust nothing but a root.
 */

export interface HeldAuthority extends Signer {
  readonly authority: Authority;
  /** From the cluster's earlier CAs. */
  readonly chain: readonly string[];
  /** From the operator's PKI. */
  readonly lineage: Lineage;
  readonly text: string;
}

export const AUTHORITY_LIFETIME_MS: number = 3650 * 86_400_000;
/** A client that has missed this many replacements of the CA still recognizes the servers. */
const CHAIN_MAX = 3;

/** Makes the text of the operator's CA, or of a new one. */
export async function newAuthorityText(
  given: GivenAuthority | null,
  previous: HeldAuthority | undefined,
  nowMs: number,
): Promise<string> {
  const { signAuthority } = await import('./signing.ts');
  const ca = given ?? { privateKey: createPrivateKey(createKeyPair().key) };
  const validity = {
    ...validityUntil(nowMs, AUTHORITY_LIFETIME_MS),
    ...(given && { notAfterMs: given.notAfterMs }),
  };
  const chain = previous ? [await signAuthority(ca, validity, previous), ...previous.chain] : [];
  if (given !== null) return await textOfGiven(given, chain.slice(0, 1));
  return [keyPem(ca.privateKey), await signAuthority(ca, validity, null), ...chain.slice(0, CHAIN_MAX)].join(
    '',
  );
}

/** Returns `null` unless the operator's files have a renewal or a correction of the CA. */
export async function renewedText(held: HeldAuthority, given: GivenAuthority): Promise<string | null> {
  if (given.problem !== null || !given.isGiven || !supersedes(given.lineage, held.lineage)) return null;
  const { isSameIssuer } = await import('./signing.ts');
  if (!(await isSameIssuer(given, held.certificate))) return null;
  // A corrected chain leaves ca.pem as it is.
  const keepsOwn =
    held.authority.notAfterMs === given.notAfterMs &&
    isSignedByScheduler(new X509Certificate(held.certificate));
  return await textOfGiven(given, held.chain, keepsOwn ? held.certificate : undefined);
}

async function textOfGiven(
  given: GivenAuthority,
  chain: readonly string[],
  selfSigned?: string,
): Promise<string> {
  const { signAuthority } = await import('./signing.ts');
  const { privateKey, certificate, lineage, notAfterMs } = given;
  if (servesAsAnchor(new X509Certificate(certificate)))
    return [keyPem(privateKey), certificate, ...chain].join('');
  const own = selfSigned ?? (await signAuthority(given, { notBeforeMs: 0, notAfterMs }, null));
  return [keyPem(privateKey), own, ...chain, ...lineage].join('');
}

/** What a scheduler signs for a CA begins in 1970. */
const isSignedByScheduler = ({ validFromDate }: X509Certificate): boolean => validFromDate.getTime() <= 0;

/** Throws unless `text` holds the key and the certificate of the CA `id`. */
export function parseAuthorityKey(id: string, text: string): HeldAuthority {
  const privateKey = createPrivateKey(text);
  const [own, ...others] = certificatesIn(text);
  if (own === undefined) throw new Error('it holds no certificate');
  const authority = authorityOf(own.toString());
  if (authority.id !== id) throw new Error(`it belongs to the CA ${authority.id}`);
  if (!own.checkPrivateKey(privateKey)) throw new Error('the key does not match the certificate');
  if (!own.verify(own.publicKey)) throw new Error('the certificate is damaged');
  const lineage = [own, ...others].filter((one) => authority.isGiven && !isSignedByScheduler(one));
  return {
    privateKey,
    certificate: authority.certificate,
    authority: { ...authority, ...(lineage.length > 0 && { pki: pkiFactsOf(lineage) }) },
    chain: others.filter((one) => !lineage.includes(one)).map(String),
    lineage,
    text,
  };
}

/** Returns the certificate, followed by its chain. */
export async function signWith(signer: HeldAuthority, request: CertificateRequest): Promise<string> {
  const { signCertificate } = await import('./signing.ts');
  const lineage = belowRoot(signer.lineage);
  // OpenSSL follows only the first of the two ways, and those who trust the operator's root need the second.
  const chain = lineage.length === 0 || request.isInRotation === true ? signer.chain : [];
  const isInternal = request.use === 'peer' || request.isInternal === true;
  return [await signCertificate(request, signer), ...chain, ...(isInternal ? [] : lineage)].join('');
}
