import { createHash, type X509Certificate } from 'node:crypto';
import { API_SERVER_NAME } from '../../protocol/api/api-trust.ts';
import { MESOS_DOMAIN, VIP_DOMAIN } from '../../protocol/dns-names.ts';
import type { PkiFacts } from '../../protocol/tls/member-tls.ts';
import { publicKeyText } from '../../protocol/tls/self-signed.ts';
import { fieldsOf, type NameConstraint } from './certificate-fields.ts';

/** The certificate of the operator's CA, followed by its issuers up to the root, as far as they are known. */
export type Lineage = readonly X509Certificate[];

export const CURVES: readonly unknown[] = ['prime256v1', 'secp384r1', 'secp521r1'];
const SERVER_AND_CLIENT = ['1.3.6.1.5.5.7.3.1', '1.3.6.1.5.5.7.3.2'];
const ANY_USE = '2.5.29.37.0';

export const isRoot = (certificate: X509Certificate): boolean => certificate.verify(certificate.publicKey);

export const haveSameKey = (one: X509Certificate, other: X509Certificate): boolean =>
  publicKeyText(one.publicKey) === publicKeyText(other.publicKey);

/** What a server sends after its own certificate. */
export const belowRoot = (lineage: Lineage): Lineage => lineage.filter((one) => !isRoot(one));

export const nameOf = ({ subject = '' }: X509Certificate): string => `“${subject.replaceAll('\n', ', ')}”`;

/** Node.js calls the extended key usage `keyUsage`. */
const allowsBothUses = ({ keyUsage }: X509Certificate): boolean =>
  SERVER_AND_CLIENT.every((use) => keyUsage?.includes(use) !== false);

/**
 * Whether the certificate itself can be ca.pem. One that limits the path length could not vouch for its successor, and
 * OpenSSL does not honour `anyExtendedKeyUsage`.
 */
export function servesAsAnchor(certificate: X509Certificate): boolean {
  return (
    isRoot(certificate) && allowsBothUses(certificate) && !Number.isFinite(fieldsOf(certificate).pathLength)
  );
}

/** @param all in the order of preference */
export function lineageOf(own: X509Certificate, all: readonly X509Certificate[]): Lineage {
  const lineage = [own];
  for (let last = own; !isRoot(last); ) {
    const signers = all.filter((one) => !lineage.includes(one) && last.verify(one.publicKey));
    const issuer = signers.find((one) => last.checkIssued(one)) ?? signers[0];
    if (issuer === undefined) break;
    lineage.push(issuer);
    last = issuer;
  }
  return lineage;
}

export function pkiFactsOf(lineage: Lineage): PkiFacts {
  return {
    edition: createHash('sha256').update(lineage.join('')).digest('hex').slice(0, 16),
    notAfterMs: Math.min(...lineage.map(({ validToDate }) => validToDate.getTime())),
    isIntermediate: belowRoot(lineage).length > 0,
  };
}

/** Whether `other` has a renewal of one of the certificates. */
export function isOutdated(lineage: Lineage, other: Lineage): boolean {
  const renews = (next: X509Certificate, old: X509Certificate): boolean =>
    haveSameKey(next, old) && next.validToDate > old.validToDate && next.validFromDate >= old.validFromDate;
  return lineage.some((old) => other.some((next) => renews(next, old)));
}

/** Whether a sound lineage should replace the present one. A standby's older file must not undo a renewal. */
export function supersedes(lineage: Lineage, present: Lineage): boolean {
  if (lineageProblem(present) !== null) return true;
  const hasNews = lineage.some(({ raw }) => present.every((known) => !known.raw.equals(raw)));
  return hasNews && !isOutdated(lineage, present);
}

/** Says why etcd, or a client that trusts the root, would refuse what the CA signs. Ignores the dates. */
export function lineageProblem(lineage: Lineage): string | null {
  for (const [depth, certificate] of lineage.entries()) {
    const reachesEtcd = depth === 0 || !isRoot(certificate);
    const problem =
      (reachesEtcd ? formProblem(certificate) : null) ?? issuerProblem(certificate, lineage.slice(0, depth));
    if (problem !== null) return `${nameOf(certificate)} ${problem}`;
  }
  return null;
}

/** The forms that Go is known to refuse. A scheduler may have no etcd to ask, or an older one than its members will get. */
function formProblem(certificate: X509Certificate): string | null {
  const { hasExplicitCurve, hasCompressedPoint, hasKnownSignature, hasNegativeSerial } =
    fieldsOf(certificate);
  const curve = certificate.publicKey.asymmetricKeyDetails?.namedCurve;
  if (hasExplicitCurve)
    return 'has explicit curve parameters, but etcd reads only named curves (openssl ec -param_enc named_curve)';
  if (curve !== undefined && !CURVES.includes(curve))
    return `has a key on the curve ${curve}, but etcd needs P-256, P-384 or P-521`;
  if (hasCompressedPoint)
    return 'has a compressed public key, which etcd cannot read (openssl ec -conv_form uncompressed)';
  // Nobody verifies the signature of a root.
  if (!hasKnownSignature && !isRoot(certificate))
    return 'has a signature that Go clients refuse; have it signed with SHA-256, SHA-384 or SHA-512';
  return hasNegativeSerial ? 'has a negative serial number, which etcd cannot read' : null;
}

function issuerProblem(certificate: X509Certificate, below: Lineage): string | null {
  const { hasExtensions, hasUnknownCriticalExtension, pathLength, nameConstraints } = fieldsOf(certificate);
  // A root of X.509 version 1 cannot say that it is a CA.
  if (!certificate.ca && (hasExtensions || !isRoot(certificate)))
    return 'is no CA: it lacks CA:TRUE, or its key usage lacks keyCertSign';
  if (below.at(-1)?.checkIssued(certificate) === false)
    return 'has another name or key identifier than the certificate below it expects';
  const depth = below.filter(({ subject, issuer }) => subject !== issuer).length;
  if (depth > pathLength) return `limits the path length to ${pathLength}, but the chain needs ${depth}`;
  if (!allowsBothUses(certificate) && !certificate.keyUsage?.includes(ANY_USE))
    return 'has an extended key usage, which must allow both serverAuth and clientAuth';
  if (!nameConstraints.every(isHarmless))
    return 'has name constraints, but members need certificates for localhost and for the names of Mesos';
  return hasUnknownCriticalExtension ? 'has a critical extension that clients do not know' : null;
}

function isHarmless({ type, isExclusion, name }: NameConstraint): boolean {
  if (type !== 'dns') return type !== 'other';
  const domain = name.toLowerCase().replace(/^\./, '');
  const overlaps = (ours: string): boolean =>
    `.${ours}`.endsWith(`.${domain}`) || domain.endsWith(`.${ours}`);
  return (
    isExclusion && domain !== '' && !['localhost', MESOS_DOMAIN, VIP_DOMAIN, API_SERVER_NAME].some(overlaps)
  );
}
