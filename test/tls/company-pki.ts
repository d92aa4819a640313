import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';

/* A PKI as a company runs it: made by openssl, with none of our code. */

export const RSA = 'rsa:2048';
export const ecOf = (curve: string): string => `ec -pkeyopt ec_paramgen_curve:${curve}`;

/** A key as LibreSSL has made them by default. */
export const EXPLICIT_CURVE: string = `${ecOf('prime256v1')} -pkeyopt ec_param_enc:explicit`;

export interface PkiFiles {
  readonly certificate: string;
  readonly key: string;
  /** The options that give it to a scheduler. */
  readonly args: readonly string[];
}

interface Wanted {
  readonly digest?: string;
  /** Signs with RSA-PSS, and this length of the salt. */
  readonly pssSalt?: 'digest' | 'max';
  /** Default: self-signed. */
  readonly by?: PkiFiles;
  readonly key?: string;
  /** Keeps the key, the subject and the key identifier of this one. */
  readonly renews?: PkiFiles;
  readonly commonName?: string;
  readonly keyId?: string;
  readonly extensions?: readonly string[];
  readonly fromMs?: number;
  readonly untilMs?: number;
}

export const CA = ['basicConstraints=critical,CA:TRUE', 'keyUsage=critical,keyCertSign,cRLSign'];
const INTERMEDIATE = ['basicConstraints=critical,CA:TRUE,pathlen:0', ...CA.slice(1)];
export const CLIENT = ['basicConstraints=CA:FALSE', 'extendedKeyUsage=clientAuth'];

export const textOf = (...files: readonly string[]): string =>
  files.map((file) => readFileSync(file, 'utf8')).join('');

export function openssl(directory: string, line: string, ...more: readonly string[]): string {
  return execFileSync('openssl', [...line.split(' '), ...more], { cwd: directory, stdio: 'pipe' }).toString();
}

/** Makes a root, or an intermediate if it has an issuer. Its key identifier is not the usual hash. */
export function makePki(directory: string, name: string, wanted: Wanted = {}): PkiFiles {
  const {
    by,
    key: kind = RSA,
    fromMs = Date.now() - 60_000,
    untilMs = Date.now() + 500 * 86_400_000,
  } = wanted;
  const certificate = join(directory, `${name}.crt`);
  const key = wanted.renews?.key ?? join(directory, `${name}.key`);
  const firstName = basename(key, '.key');
  const keying = wanted.renews ? `-new -key ${key}` : `-newkey ${kind} -nodes -keyout ${key}`;
  const config = [
    '[req]\ndistinguished_name=any\nstring_mask=pkix\n[any]\n[ca]\ndefault_ca=own\n[own]',
    `database=${name}.index\nnew_certs_dir=.\nrand_serial=yes\ndefault_md=${wanted.digest ?? 'sha256'}\npolicy=names\npreserve=yes`,
    `[names]\n${['DC', 'C', 'O', 'CN', 'emailAddress'].map((part) => `${part}=optional`).join('\n')}\n[extensions]`,
    `subjectKeyIdentifier=${Buffer.from(wanted.keyId ?? `id of ${firstName}`).toString('hex')}`,
    ...(by === undefined ? [] : ['authorityKeyIdentifier=keyid']),
    ...(wanted.extensions ?? (by === undefined ? CA : INTERMEDIATE)),
  ];
  writeFileSync(join(directory, `${name}.cnf`), config.join('\n'));
  writeFileSync(join(directory, `${name}.index`), '');
  const subject = `/DC=example/C=CZ/O=Příklad, s.r.o./CN=${wanted.commonName ?? firstName}/emailAddress=pki@example.com`;
  openssl(directory, `req -config ${name}.cnf ${keying} -out ${name}.csr -utf8 -subj`, subject);
  const [from, until] = [fromMs, untilMs].map((ms) =>
    new Date(ms).toISOString().replace(/\D/g, '').slice(0, 14),
  );
  const signer =
    by === undefined ? `-selfsign -keyfile ${key}` : `-cert ${by.certificate} -keyfile ${by.key}`;
  const padding = wanted.pssSalt
    ? ` -sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:${wanted.pssSalt}`
    : '';
  const dates = `-startdate ${from}Z -enddate ${until}Z`;
  openssl(
    directory,
    `ca -batch -config ${name}.cnf -extensions extensions ${signer}${padding} ${dates} -in ${name}.csr -out ${certificate}`,
  );
  return filesOf(certificate, key);
}

/** Writes a file with the CA's certificate, followed by these. */
export function withChain(own: PkiFiles, ...above: readonly PkiFiles[]): PkiFiles {
  const file = `${own.certificate}-${randomUUID()}`;
  writeFileSync(file, textOf(...[own, ...above].map(({ certificate }) => certificate)));
  return filesOf(file, own.key);
}

export function filesOf(certificate: string, key: string): PkiFiles {
  return { certificate, key, args: [`--tls-ca-certificate-file=${certificate}`, `--tls-ca-key-file=${key}`] };
}
