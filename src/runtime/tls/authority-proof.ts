import { randomUUID } from 'node:crypto';
import { tmpdir } from 'node:os';
import { duplexPair } from 'node:stream';
import { connect, createServer } from 'node:tls';
import { describeError } from '../../base/errors.ts';
import type { ClientIdentity } from '../../etcd/port.ts';
import { createKeyPair } from '../../protocol/api/tls.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import {
  type Authority,
  LOOPBACK_HOSTS,
  MEMBER_NAME,
  serialOf,
  validityOf,
} from '../../protocol/tls/authority.ts';
import type { EtcdVerdict } from '../../protocol/tls/certificate-check.ts';
import { findExecutable } from '../machine/executables.ts';
import { newAuthorityText, parseAuthorityKey, signWith } from './authority-text.ts';
import { fieldsOf } from './certificate-fields.ts';
import { tryWithEtcd } from './etcd-trial.ts';
import type { GivenAuthority } from './given-authority.ts';
import { belowRoot, isRoot, type Lineage, nameOf, servesAsAnchor } from './lineage.ts';

export interface ProvenAuthority extends GivenAuthority {
  /** Why no etcd has judged a CA that has no known problem, or `null`. */
  readonly whyUntried: string | null;
}

interface Circumstances extends Pick<SchedulerOptions, 'etcdBinary'> {
  readonly nowMs: number;
  /** The cluster's CA that has the same key. */
  readonly present?: Authority | undefined;
}

/** Adds the problems that the files alone do not show. */
export async function proveAuthority(
  given: GivenAuthority,
  circumstances: Circumstances,
): Promise<ProvenAuthority> {
  const { etcdBinary, nowMs, present } = circumstances;
  const problem = given.problem ?? datesProblem(given, nowMs) ?? (await renewalProblem(given, present));
  if (problem !== null) return { ...given, problem, whyUntried: null };
  try {
    const identity = await testIdentityOf(given, nowMs);
    await shakeHands(identity);
    const verdict = await askEtcd(identity, etcdBinary);
    return {
      ...given,
      problem: verdict.kind === 'refused' ? `etcd refuses what it signs: ${verdict.why}` : null,
      whyUntried: verdict.kind === 'unknown' ? verdict.why : null,
    };
  } catch (error) {
    return {
      ...given,
      problem: `a test certificate does not work: ${describeError(error)}`,
      whyUntried: null,
    };
  }
}

/**
 * Says why a client that trusts only the operator's root would refuse the members, or returns `null`. That is no
 * problem of the CA, because the cluster and the clients with `ca.pem` do not walk this chain.
 */
export async function whyRootFails(
  given: GivenAuthority,
  { etcdBinary, nowMs }: Circumstances,
): Promise<string | null> {
  const root = given.lineage.find(isRoot);
  if (root === undefined || (root === given.lineage[0] && servesAsAnchor(root))) return null;

  const identity = { ...(await testIdentityOf(given, nowMs)), ca: root.toString() };
  const ofOpenSsl = await shakeHands(identity).then(() => null, describeError);
  if (ofOpenSsl !== null) return `OpenSSL says: ${ofOpenSsl}`;

  const known = goProblem(given.lineage);
  if (known !== null) return known;

  const verdict = await askEtcd(identity, etcdBinary);
  return verdict.kind === 'refused' ? `Go says: ${verdict.why}` : null;
}

/** This host's etcd may be older than a client, or be missing. */
function goProblem(lineage: Lineage): string | null {
  for (const [depth, certificate] of belowRoot(lineage).entries()) {
    const { hasUnusualPss, policyNeededFrom } = fieldsOf(certificate);
    if (hasUnusualPss)
      return `${nameOf(certificate)} is signed with RSA-PSS, where Go needs one SHA-2 hash, and a salt of its length (-sigopt rsa_pss_saltlen:digest)`;
    if (policyNeededFrom <= depth + 1)
      return `${nameOf(certificate)} requires a certificate policy, and the members’ certificates have none`;
  }
  return null;
}

function datesProblem({ lineage }: GivenAuthority, nowMs: number): string | null {
  const now = new Date(nowMs);
  const invalid = lineage.find(({ validFromDate, validToDate }) => now < validFromDate || now >= validToDate);
  if (invalid === undefined) return null;
  const why =
    now < invalid.validFromDate
      ? `is not valid before ${invalid.validFromDate.toISOString()}`
      : `expired at ${invalid.validToDate.toISOString()}`;
  return `${nameOf(invalid)} ${why}, and this host’s clock says ${now.toISOString()}`;
}

async function renewalProblem(given: GivenAuthority, present: Authority | undefined): Promise<string | null> {
  const { isSameIssuer } = await import('./signing.ts');
  if (present === undefined || (await isSameIssuer(given, present.certificate))) return null;
  return 'it has the key of the cluster’s CA, but another subject or key identifier, so it would lock out every client';
}

/** Its key never leaves this process. */
async function testIdentityOf(given: GivenAuthority, nowMs: number): Promise<ClientIdentity> {
  const signer = parseAuthorityKey(given.id, await newAuthorityText(given, undefined, nowMs));
  const { key, publicKey } = createKeyPair();
  const cert = await signWith(signer, {
    authority: given.id,
    use: 'server',
    commonName: MEMBER_NAME,
    hosts: LOOPBACK_HOSTS,
    publicKey,
    serial: serialOf(randomUUID()),
    ...validityOf(nowMs, 600_000),
  });
  return { key, cert, ca: signer.certificate };
}

/** Schedulers, supervisors and proxies use OpenSSL, which refuses other things than Go does. */
async function shakeHands(identity: ClientIdentity): Promise<void> {
  const [near, far] = duplexPair();
  const server = createServer({ ...identity, requestCert: true, rejectUnauthorized: false });
  const client = connect({ ...identity, socket: near, servername: 'localhost' });
  try {
    await new Promise((resolve, reject) => {
      client.on('error', reject);
      server.on('tlsClientError', reject);
      server.on('secureConnection', ({ authorized, authorizationError }) =>
        authorized ? resolve(null) : reject(authorizationError),
      );
      server.emit('connection', far);
    });
  } finally {
    client.destroy();
    far.destroy();
  }
}

/** Members may get their etcd from an image or a tarball. Any etcd on this host is then better than none. */
async function askEtcd(identity: ClientIdentity, etcdBinary: string | null): Promise<EtcdVerdict> {
  const program = await findExecutable(etcdBinary ?? 'etcd');
  if (program === null) return { kind: 'unknown', why: 'this host has no etcd' };
  return await tryWithEtcd({ program, env: {}, parent: tmpdir() }, identity);
}
