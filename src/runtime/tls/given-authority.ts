import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { describeError } from '../../base/errors.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { type Authority, authorityOf } from '../../protocol/tls/authority.ts';
import type { PkiFacts } from '../../protocol/tls/member-tls.ts';
import { TextError } from '../../text/decoded-text.ts';
import { createSystemClock } from '../machine/clock.ts';
import { readSecretText } from '../machine/secret-file.ts';
import { StartError } from '../start-error.ts';
import {
  belowRoot,
  CURVES,
  haveSameKey,
  isRoot,
  type Lineage,
  lineageOf,
  lineageProblem,
  nameOf,
  pkiFactsOf,
} from './lineage.ts';

/** The operator's own CA, as its files have it. */
export interface GivenAuthority extends Authority {
  readonly privateKey: KeyObject;
  readonly lineage: Lineage;
  readonly pki: PkiFacts;
  readonly file: string;
  /** Why nothing new may depend on the files, or `null`. A cluster may already have such a CA. */
  readonly problem: string | null;
}

const [CERTIFICATE_OPTION, KEY_OPTION] = ['--tls-ca-certificate-file', '--tls-ca-key-file'];
const ASK_FOR_ANOTHER =
  'Ask your PKI for an intermediate CA that is made for this cluster. See docs/security.md.';
const RSA_BITS_MIN = 2048;
/** What an order to a member has room for, beside a full list of revocations. */
const CHAIN_BYTES_MAX = 5000;
/** The identifier of signed data, with which the content of a PKCS #7 bundle begins. */
const PKCS7 = Buffer.from('06092a864886f70d010702', 'hex');

const refusal = (message: string, hint: string): StartError =>
  new StartError('ca-unusable', message, { hint });

export const unusableError = (file: string, problem: string): StartError =>
  refusal(`${file} (${CERTIFICATE_OPTION}) cannot be used: ${problem}`, ASK_FOR_ANOTHER);

/**
 * Returns `null` if no CA is named, and in a rehearsal, which must sign nothing that opens the real cluster (rule H8).
 * Rejects with a {@link StartError} if no cluster can have this CA. `proveAuthority` completes the checks.
 */
export async function readGivenAuthority({
  tlsCaCertificateFile: file,
  tlsCaKeyFile,
  rehearseInto,
}: Pick<SchedulerOptions, 'tlsCaCertificateFile' | 'tlsCaKeyFile'> &
  Partial<Pick<SchedulerOptions, 'rehearseInto'>>): Promise<GivenAuthority | null> {
  if (file === null || rehearseInto != null) return null;
  const keyFile = tlsCaKeyFile ?? file;
  const text = await readPem(CERTIFICATE_OPTION, file);
  const certificates = newestFirst(certificatesOf(blocksIn(text), file));
  const privateKey = keyOf(blocksIn(await readPem(KEY_OPTION, keyFile)), keyFile);
  const own = certificates.find((one) => one.checkPrivateKey(privateKey));
  if (own === undefined) {
    const message = `the key in ${keyFile} does not match any certificate in ${file}`;
    throw refusal(message, `Give ${KEY_OPTION} the key for which the CA was issued.`);
  }
  const lineage = lineageOf(own, certificates);
  const obstacle = keyProblem(privateKey) ?? certificateProblem(own, lineage);
  if (obstacle !== null) throw unusableError(file, obstacle);
  const problem = lineageProblem(lineage) ?? gapProblem(lineage, certificates, text);
  return { ...authorityOf(own.toString()), privateKey, lineage, pki: pkiFactsOf(lineage), file, problem };
}

/** A renewal is often appended to the file. One that has not begun yet comes last. */
function newestFirst(certificates: readonly X509Certificate[]): readonly X509Certificate[] {
  const nowMs = createSystemClock().wallMs();
  const rankOf = ({ validFromDate, validToDate }: X509Certificate): number =>
    validFromDate.getTime() <= nowMs ? validToDate.getTime() : 0;
  return certificates.toSorted((one, other) => rankOf(other) - rankOf(one));
}

/** Many PKIs hand out a chain without its root, so only a sign that something is missing counts. */
function gapProblem(lineage: Lineage, all: readonly X509Certificate[], text: string): string | null {
  const top = lineage.at(-1);
  if (top === undefined || isRoot(top)) return null;
  if (text.split('-----BEGIN CERTIFICATE-----').length - 1 > all.length)
    return 'its chain is cut off in the middle of a certificate';
  const hasStrangers = all.some((one) => lineage.every((known) => !haveSameKey(known, one)));
  return hasStrangers ? `its chain is cut off: no certificate in the file has signed ${nameOf(top)}` : null;
}

interface Block {
  readonly label: string;
  readonly body: string;
}

async function readPem(option: string, file: string): Promise<string> {
  const text = await readSecretText(option, file).catch((error: unknown) => {
    if (!(error instanceof StartError && error.cause instanceof TextError)) throw error;
    const hint =
      'Convert it with `openssl x509 -inform der`, `openssl pkey -inform der` or `openssl pkcs12 -nodes`.';
    throw refusal(`${file} (${option}) is not in PEM format, but perhaps in DER or PKCS #12`, hint);
  });
  // In a JSON string, line breaks are escaped.
  if (blocksIn(text).some(({ body }) => /^\\[rn]/.test(body))) {
    const hint = 'Extract the PEM text with `cfssljson -bare ca`, or with `jq -r`.';
    throw refusal(`${file} (${option}) is not in PEM format, but in JSON`, hint);
  }
  return text;
}

/** Tools and mail programs put text between the blocks, and indent or wrap them. */
function blocksIn(text: string): readonly Block[] {
  const blocks = text.matchAll(/-----BEGIN ([A-Z0-9 ]+)-----((?:(?!-----)[\s\S])*)-----END \1-----/g);
  return Array.from(blocks, ([, label = '', body = '']) => ({ label, body }));
}

function certificatesOf(blocks: readonly Block[], file: string): readonly X509Certificate[] {
  const hint = `${CERTIFICATE_OPTION} needs the CA’s certificate in PEM format, and may hold its chain and key too.`;
  const found = blocks.filter(({ label }) => label === 'CERTIFICATE');
  const isBundle = ({ body }: Block): boolean => Buffer.from(body, 'base64').subarray(0, 20).includes(PKCS7);
  if ((found.length === 0 ? blocks : found).some(isBundle))
    throw refusal(`${file} is a PKCS #7 bundle`, 'Convert it with `openssl pkcs7 -print_certs -in FILE`.');
  if (found.length === 0) throw refusal(`${file} has no complete BEGIN CERTIFICATE block`, hint);
  try {
    const certificates = found.map(({ body }) => new X509Certificate(Buffer.from(body, 'base64')));
    // Node.js parses a key only when it is asked for.
    for (const { publicKey } of certificates) publicKey.export({ type: 'spki', format: 'der' });
    return certificates;
  } catch (error) {
    throw refusal(`a certificate in ${file} is damaged: ${describeError(error)}`, hint);
  }
}

const KEY_TYPES: Readonly<Record<string, 'pkcs8' | 'pkcs1' | 'sec1'>> = {
  'PRIVATE KEY': 'pkcs8',
  'RSA PRIVATE KEY': 'pkcs1',
  'EC PRIVATE KEY': 'sec1',
};

function keyOf(blocks: readonly Block[], file: string): KeyObject {
  const hint = `${KEY_OPTION} needs the CA’s key in PEM format.`;
  const { label = '', body = '' } = blocks.find((block) => block.label.endsWith('PRIVATE KEY')) ?? {};
  if (label.startsWith('ENCRYPTED') || body.includes(',ENCRYPTED')) {
    const message = `the key in ${file} is encrypted, and a scheduler cannot ask for a passphrase`;
    throw refusal(message, 'Decrypt it with `openssl pkey -in KEY -out PLAIN`, and keep the result private.');
  }
  const type = KEY_TYPES[label];
  if (type === undefined) throw refusal(`${file} has no complete BEGIN PRIVATE KEY block`, hint);
  try {
    return createPrivateKey({ key: Buffer.from(body, 'base64'), format: 'der', type });
  } catch (error) {
    throw refusal(`the key in ${file} is damaged: ${describeError(error)}`, hint);
  }
}

function keyProblem({ asymmetricKeyType: type, asymmetricKeyDetails: details }: KeyObject): string | null {
  const { modulusLength: bits = 0, namedCurve } = details ?? {};
  if (type === 'rsa' ? bits >= RSA_BITS_MIN : CURVES.includes(namedCurve)) return null;
  const found = namedCurve ?? (type === 'rsa' ? `RSA of ${bits} bits` : type);
  return `its key is ${found}, but must be RSA of at least ${RSA_BITS_MIN} bits, or ECDSA with P-256, P-384 or P-521`;
}

function certificateProblem(own: X509Certificate, lineage: Lineage): string | null {
  if (!own.ca) return 'the certificate is no CA: it lacks CA:TRUE, or its key usage lacks keyCertSign';
  if (!own.subject) return 'its subject is empty';
  const bytes = [...new Set([own, ...belowRoot(lineage)])].reduce((sum, { raw }) => sum + raw.length, 0);
  return bytes <= CHAIN_BYTES_MAX
    ? null
    : `its chain below the root has ${bytes} bytes, of at most ${CHAIN_BYTES_MAX}`;
}
