// The library needs this before it loads.
import 'reflect-metadata';
import { createPublicKey, type KeyObject, randomUUID, subtle } from 'node:crypto';
import { isIP } from 'node:net';
import * as x509 from '@peculiar/x509';
import {
  authorityIdOf,
  type CertificateRequest,
  madeNameOf,
  serialOf,
  type Validity,
} from '../../protocol/tls/authority.ts';

/* The only module that loads the certificate library. Import it dynamically, because loading takes time and memory. */

/** A CA that can sign. */
export interface Signer {
  readonly privateKey: KeyObject;
  /** In PEM format. */
  readonly certificate: string;
}

const CURVES: Readonly<Record<string, { readonly namedCurve: string; readonly hash: string }>> = {
  prime256v1: { namedCurve: 'P-256', hash: 'SHA-256' },
  secp384r1: { namedCurve: 'P-384', hash: 'SHA-384' },
  secp521r1: { namedCurve: 'P-521', hash: 'SHA-512' },
};

/**
 * Returns a CA certificate for the key of `ca`, signed by `issuer`, or by that key itself if `issuer` is `null`. If `ca`
 * has a certificate, the new one has the same name and key identifier, so either can stand in a chain.
 */
export async function signAuthority(
  ca: Pick<Signer, 'privateKey'> & Partial<Signer>,
  validity: Validity,
  issuer: Signer | null,
): Promise<string> {
  const own = await namesOf(ca);
  const usages = x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign;
  return await signed(issuer ?? ca, {
    ...validity,
    serial: serialOf(randomUUID()),
    subject: own.subject,
    publicKey: spkiOf(ca.privateKey),
    extensions: [
      new x509.BasicConstraintsExtension(true, undefined, true),
      new x509.KeyUsagesExtension(usages, true),
      new x509.SubjectKeyIdentifierExtension(own.keyId),
    ],
  });
}

/** Whether what the CA signs also verifies under another certificate of its key. Go compares names byte by byte. */
export async function isSameIssuer(ca: Signer, certificate: string): Promise<boolean> {
  const one = await namesOf(ca);
  const other = await namesOf({ ...ca, certificate });
  return (
    one.keyId === other.keyId &&
    Buffer.from(one.subject.toArrayBuffer()).equals(Buffer.from(other.subject.toArrayBuffer()))
  );
}

export async function signCertificate(request: CertificateRequest, signer: Signer): Promise<string> {
  const { clientAuth, serverAuth } = x509.ExtendedKeyUsage;
  const both = [serverAuth, clientAuth];
  const usages = { client: [clientAuth], api: [serverAuth], server: both, peer: both };
  const names = [...new Set(request.hosts)]
    .filter(isWellFormed)
    .map((value): x509.JsonGeneralName => ({ type: isIP(value) === 0 ? 'dns' : 'ip', value }));
  const publicKey = new Uint8Array(Buffer.from(request.publicKey, 'base64'));
  return await signed(signer, {
    ...request,
    subject: nameOf(request.commonName, request.hidesName === true ? 'O' : 'CN'),
    publicKey,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension(usages[request.use]),
      ...(names.length === 0 ? [] : [new x509.SubjectAlternativeNameExtension(names)]),
      await x509.SubjectKeyIdentifierExtension.create(publicKey),
    ],
  });
}

/** Returns base64-encoded DER, because etcd 3.6 and later cannot read a list in PEM format. */
export async function signRevocationList(
  serials: readonly string[],
  { notBeforeMs, notAfterMs }: Validity,
  signer: Signer,
): Promise<string> {
  const thisUpdate = new Date(notBeforeMs);
  const list = await x509.X509CrlGenerator.create({
    issuer: (await namesOf(signer)).subject,
    thisUpdate,
    nextUpdate: new Date(notAfterMs),
    entries: [...new Set(serials)].map((serialNumber) => ({
      serialNumber,
      revocationDate: thisUpdate,
      // Without a reason the library writes an empty list of extensions, which RFC 5280 forbids.
      reason: x509.X509CrlReason.privilegeWithdrawn,
    })),
    ...(await signingWith(signer.privateKey)),
  });
  return Buffer.from(list.rawData).toString('base64');
}

interface Content extends Validity {
  readonly serial: string;
  readonly subject: x509.Name;
  readonly publicKey: Uint8Array<ArrayBuffer>;
  readonly extensions: readonly x509.Extension[];
}

async function signed(issuer: Parameters<typeof namesOf>[0], content: Content): Promise<string> {
  const { subject, keyId } = await namesOf(issuer);
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: content.serial,
    subject: content.subject,
    issuer: subject,
    notBefore: new Date(content.notBeforeMs),
    notAfter: new Date(content.notAfterMs),
    publicKey: content.publicKey,
    ...(await signingWith(issuer.privateKey)),
    extensions: [...content.extensions, new x509.AuthorityKeyIdentifierExtension(keyId)],
  });
  return `${certificate.toString('pem')}\n`;
}

/** An agent or a framework may have any name, but clients refuse a whole certificate for one malformed name. */
function isWellFormed(host: string): boolean {
  return isIP(host) === 0 ? /^(\*\.)?[\w-]+(\.[\w-]+)*$/.test(host) : !host.includes('%');
}

/** The explicit string type keeps the library from reading signs in the name as syntax. */
function nameOf(name: string, attribute = 'CN'): x509.Name {
  return new x509.Name([{ [attribute]: [{ utf8String: name }] }]);
}

/** OpenSSL finds an issuer by both, and a PKI may compute the key identifier in any way. */
async function namesOf({ privateKey, certificate }: Pick<Signer, 'privateKey'> & Partial<Signer>) {
  const publicKey = spkiOf(privateKey);
  const parsed = certificate === undefined ? null : new x509.X509Certificate(certificate);
  const { keyId } =
    parsed?.getExtension(x509.SubjectKeyIdentifierExtension) ??
    (await x509.SubjectKeyIdentifierExtension.create(publicKey));
  return { subject: parsed?.subjectName ?? nameOf(madeNameOf(authorityIdOf(publicKey))), keyId };
}

function spkiOf(privateKey: KeyObject): Uint8Array<ArrayBuffer> {
  return new Uint8Array(createPublicKey(privateKey).export({ type: 'spki', format: 'der' }));
}

async function signingWith(privateKey: KeyObject) {
  const curve = CURVES[privateKey.asymmetricKeyDetails?.namedCurve ?? ''];
  const signingAlgorithm = curve
    ? { name: 'ECDSA', ...curve }
    : { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256' };
  const pkcs8 = privateKey.export({ type: 'pkcs8', format: 'der' });
  return {
    signingAlgorithm,
    signingKey: await subtle.importKey('pkcs8', pkcs8, signingAlgorithm, false, ['sign']),
  };
}
