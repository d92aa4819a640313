// The library needs this before it loads.
import 'reflect-metadata';
import { createPublicKey, type KeyObject, randomUUID, subtle } from 'node:crypto';
import { isIP } from 'node:net';
import * as x509 from '@peculiar/x509';
import {
  authorityIdOf,
  type CertificateRequest,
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

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const;

/** Returns a CA certificate for `privateKey`, signed by `issuer`, or by the key itself if `issuer` is `null`. */
export async function signAuthority(
  privateKey: KeyObject,
  validity: Validity,
  issuer: Signer | null,
): Promise<string> {
  const publicKey = spkiOf(privateKey);
  const subject = nameOf(`etcd-mesos CA ${authorityIdOf(publicKey)}`);
  const usages = x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign;
  return await signed(issuer?.privateKey ?? privateKey, {
    ...validity,
    serial: serialOf(randomUUID()),
    subject,
    issuer: issuer === null ? subject : subjectOf(issuer),
    publicKey,
    extensions: [
      new x509.BasicConstraintsExtension(true, undefined, true),
      new x509.KeyUsagesExtension(usages, true),
    ],
  });
}

export async function signCertificate(request: CertificateRequest, signer: Signer): Promise<string> {
  const { clientAuth, serverAuth } = x509.ExtendedKeyUsage;
  const both = [serverAuth, clientAuth];
  const usages = { client: [clientAuth], api: [serverAuth], server: both, peer: both };
  const names = [...new Set(request.hosts)]
    .filter(isWellFormed)
    .map((value): x509.JsonGeneralName => ({ type: isIP(value) === 0 ? 'dns' : 'ip', value }));
  return await signed(signer.privateKey, {
    ...request,
    subject: nameOf(request.commonName, request.hidesName === true ? 'O' : 'CN'),
    issuer: subjectOf(signer),
    publicKey: new Uint8Array(Buffer.from(request.publicKey, 'base64')),
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension(usages[request.use]),
      ...(names.length === 0 ? [] : [new x509.SubjectAlternativeNameExtension(names)]),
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
    issuer: subjectOf(signer),
    thisUpdate,
    nextUpdate: new Date(notAfterMs),
    entries: [...new Set(serials)].map((serialNumber) => ({
      serialNumber,
      revocationDate: thisUpdate,
      // Without a reason the library writes an empty list of extensions, which RFC 5280 forbids.
      reason: x509.X509CrlReason.privilegeWithdrawn,
    })),
    signingAlgorithm: ALGORITHM,
    signingKey: await signingKeyOf(signer.privateKey),
  });
  return Buffer.from(list.rawData).toString('base64');
}

interface Content extends Validity {
  readonly serial: string;
  readonly subject: x509.Name;
  readonly issuer: x509.Name;
  readonly publicKey: Uint8Array<ArrayBuffer>;
  readonly extensions: readonly x509.Extension[];
}

async function signed(issuerKey: KeyObject, content: Content): Promise<string> {
  const { subject, issuer, publicKey } = content;
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: content.serial,
    subject,
    issuer,
    notBefore: new Date(content.notBeforeMs),
    notAfter: new Date(content.notAfterMs),
    publicKey,
    signingAlgorithm: ALGORITHM,
    signingKey: await signingKeyOf(issuerKey),
    extensions: [
      ...content.extensions,
      await x509.SubjectKeyIdentifierExtension.create(publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(spkiOf(issuerKey)),
    ],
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

function subjectOf({ certificate }: Signer): x509.Name {
  return new x509.X509Certificate(certificate).subjectName;
}

function spkiOf(privateKey: KeyObject): Uint8Array<ArrayBuffer> {
  return new Uint8Array(createPublicKey(privateKey).export({ type: 'spki', format: 'der' }));
}

async function signingKeyOf(privateKey: KeyObject): ReturnType<typeof subtle.importKey> {
  const pkcs8 = privateKey.export({ type: 'pkcs8', format: 'der' });
  return await subtle.importKey('pkcs8', pkcs8, ALGORITHM, false, ['sign']);
}
