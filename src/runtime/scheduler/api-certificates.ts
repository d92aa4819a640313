import { createPrivateKey, X509Certificate } from 'node:crypto';
import { createSecureContext, type TlsOptions } from 'node:tls';
import { describeError } from '../../base/errors.ts';
import { option, sentences } from '../../base/message.ts';
import type { Clock } from '../../base/ports.ts';
import type { TrustSource } from '../../framework/api/api-trust.ts';
import { API_SERVER_NAME } from '../../protocol/api/api-trust.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import type { HttpTransportOptions } from '../http/http-transport.ts';
import { readSecretText } from '../machine/secret-file.ts';
import { sharedRead } from '../machine/shared-read.ts';
import { StartError } from '../start-error.ts';

/** The API's certificate from the cluster's CA, in PEM. After a renewal it is a new object. */
export interface ClusterIdentity {
  readonly key: string;
  readonly cert: string;
  /** All trusted CAs, or `null` if no CA is usable and the certificate is self-signed. */
  readonly ca: string | null;
  readonly signer: string | null;
}

/** The certificates of the API: the cluster's, the operator's own, or both. */
export interface ApiCertificates {
  /** Returns the same object until a certificate changes, or `null` if the API has no HTTPS. */
  readonly tlsOptions: () => TlsOptions | null;
  readonly trust: TrustSource;
  /** How a standby verifies the active scheduler, or `null` if it cannot. */
  peerTrust(): HttpTransportOptions | null;
  /** Whether the cluster has a CA or is about to get one. */
  isClosed(): boolean;
  /** Reads the operator's files again. Keeps the last usable pair, because they are replaced one by one. Never rejects. */
  refresh(): Promise<void>;
  problems(): readonly string[];
}

const EXPIRY_WARNING_MS = 14 * 86_400_000;

/** Rejects with a {@link StartError} if the operator's files cannot be used. */
export async function openApiCertificates(
  { apiCertificateFile, apiKeyFile }: Pick<SchedulerOptions, 'apiCertificateFile' | 'apiKeyFile'>,
  identity: () => ClusterIdentity | null,
  clock: Clock,
): Promise<ApiCertificates> {
  let own: OwnCertificate | null = null;
  const load = async (): Promise<void> => {
    if (apiCertificateFile !== null)
      own = await readOwn(apiCertificateFile, apiKeyFile ?? apiCertificateFile, own);
  };
  await load();
  const reload = sharedRead(clock, load);
  let unusable: readonly string[] = [];
  let served:
    | { cluster: ClusterIdentity | null; own: OwnCertificate | null; options: TlsOptions | null }
    | undefined;

  return {
    tlsOptions() {
      const cluster = identity();
      if (served?.cluster !== cluster || served.own !== own)
        served = { cluster, own, options: tlsOptionsOf(own, cluster) };
      return served.options;
    },
    trust() {
      const current = identity();
      return { ca: current?.ca ?? current?.cert ?? null, signer: current?.signer ?? null };
    },
    peerTrust() {
      const clusterCa = identity()?.ca ?? null;
      if (clusterCa !== null) return { clusterCa };
      return own === null ? null : { twinOf: own.cert };
    },
    isClosed: () => identity() !== null,
    async refresh() {
      if (apiCertificateFile === null) return;
      unusable = await reload().then(
        () => [],
        (error: unknown) => [`the API keeps its previous certificate: ${describeError(error)}`],
      );
    },
    problems() {
      if (own === null || own.notAfterMs - clock.wallMs() > EXPIRY_WARNING_MS) return unusable;
      const end = new Date(own.notAfterMs).toISOString();
      return [...unusable, `the certificate in ${apiCertificateFile} is valid only until ${end}`];
    },
  };
}

/** Our own clients ask for the cluster's certificate by name. All others get the operator's, if there is one. */
function tlsOptionsOf(own: OwnCertificate | null, cluster: ClusterIdentity | null): TlsOptions | null {
  if (cluster === null) return own === null ? null : { key: own.key, cert: own.cert };
  const { key, cert } = own ?? cluster;
  const named = createSecureContext({ key: cluster.key, cert: cluster.cert });
  return { key, cert, SNICallback: (name, use) => use(null, name === API_SERVER_NAME ? named : undefined) };
}

interface OwnCertificate {
  readonly cert: string;
  readonly key: string;
  readonly notAfterMs: number;
}

async function readOwn(
  certFile: string,
  keyFile: string,
  last: OwnCertificate | null,
): Promise<OwnCertificate> {
  const cert = await readSecretText('--api-certificate-file', certFile);
  const key = await readSecretText('--api-key-file', keyFile);
  if (last?.cert === cert && last.key === key) return last;
  try {
    const leaf = new X509Certificate(cert);
    if (!leaf.checkPrivateKey(createPrivateKey({ key, passphrase: '' })))
      throw new Error('the key belongs to another certificate');
    // This fails if the chain is damaged.
    createSecureContext({ cert, key });
    return { cert, key, notAfterMs: leaf.validToDate.getTime() };
  } catch (cause) {
    const message = `the certificate in ${certFile} and the key in ${keyFile} cannot be used: ${describeError(cause)}`;
    throw new StartError('secret-unreadable', message, {
      cause,
      hint: sentences`${option('--api-certificate-file')} needs a PEM certificate, followed by its chain. ${option('--api-key-file')} needs its PEM key, without a passphrase.`,
    });
  }
}
