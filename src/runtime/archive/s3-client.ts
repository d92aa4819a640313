import { Agent as PlainAgent } from 'node:http';
import { Agent } from 'node:https';
import { S3Client } from '@aws-sdk/client-s3';
import { getProfileName, loadSharedConfigFiles } from '@smithy/core/config';
import { S3_REGION_DEFAULT } from '../../protocol/stores/s3.ts';
import { trustedContext } from '../http/trusted-certificates.ts';
import { isCredentialsError, otherServerError, regionNamedBy } from './s3-errors.ts';
import { proxyFor } from './s3-proxy.ts';

export interface S3Location {
  /** How the options of this location begin, for hints. */
  readonly optionPrefix?: string | undefined;
  readonly bucket: string;
  /** The key prefix, without a trailing slash. It may be empty. */
  readonly prefix: string;
  /** The endpoint URL including the scheme, or `null` for the region's Amazon S3 endpoint. */
  readonly endpoint: string | null;
  /** `null` selects the region that the AWS CLI would use. */
  readonly region: string | null;
  /** Whether the bucket name goes in the URL path instead of the host name. */
  readonly pathStyle: boolean;
  /** CA certificates in PEM format, trusted in addition to the system's CAs. */
  readonly caCertificates: string | null;
  /** If `null`, credentials come from the environment, the user's AWS files, or the instance or container role. */
  readonly credentials: S3Credentials | (() => Promise<S3Credentials>) | null;
}
export interface S3Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

export interface S3Connection {
  readonly client: S3Client;
  /** Names the HTTP proxy that requests go through, or `null` if there is none. */
  readonly proxy: string | null;
  /** Tries to recover from `error` by switching regions or reloading credentials. Returns whether to retry. */
  adapt(error: unknown): Promise<boolean>;
}

const CONNECT_MS_MAX = 5_000;
/** The timeout for the server to start its response. An upload has a limit for its silence instead. */
export const REQUEST_MS_MAX = 60_000;
/** The socket idle timeout. A server can be silent for minutes while it receives or assembles a large object. */
export const IDLE_MS_MAX = 5 * 60_000;
/** Callers limit their own requests. A limit on open connections would let a reader starve the writer, or itself. */
const IDLE_CONNECTIONS_MAX = 32;

/** @param idleMsMax the socket idle timeout */
export async function connectS3(location: S3Location, idleMsMax: number): Promise<S3Connection> {
  let region = location.region ?? (await defaultRegion());
  const isPlain = location.endpoint?.startsWith('http:') === true;
  // The S3 client reports an invalid region later.
  const server = URL.parse(location.endpoint ?? `https://s3.${region}.amazonaws.com`);
  const proxy = server && proxyFor(server, location.bucket, process.env);
  // Only the agent's own timeout closes the connection to a proxy that never answers.
  const viaProxy = proxy === null ? null : { proxyEnv: proxy.proxyEnv, timeout: idleMsMax };
  const pool = { keepAlive: true, maxFreeSockets: IDLE_CONNECTIONS_MAX, ...viaProxy };
  const client = new S3Client({
    region: async () => await Promise.resolve(region),
    forcePathStyle: location.pathStyle,
    // FIPS and dual-stack are other doors to the same bucket at Amazon, and the SDK refuses them with any other server.
    ...(location.endpoint === null
      ? {}
      : { endpoint: location.endpoint, useFipsEndpoint: false, useDualstackEndpoint: false }),
    ...(location.credentials === null ? {} : { credentials: location.credentials }),
    // The SDK takes whatever is not set here from ~/.aws/config and the environment.
    ignoreConfiguredEndpointUrls: true,
    defaultsMode: 'legacy',
    authSchemePreference: ['sigv4'],
    // Retries are handled by `S3Bucket`.
    maxAttempts: 1,
    retryMode: 'standard',
    // Some servers do not support the SDK's default checksums. Archive objects have their own hashes anyway.
    requestChecksumCalculation: 'WHEN_REQUIRED',
    responseChecksumValidation: 'WHEN_REQUIRED',
    requestHandler: {
      connectionTimeout: CONNECT_MS_MAX,
      requestTimeout: REQUEST_MS_MAX,
      socketTimeout: idleMsMax,
      throwOnRequestTimeout: true,
      httpAgent: new PlainAgent(pool),
      httpsAgent: new Agent({
        ...pool,
        ...(isPlain ? {} : { secureContext: trustedContext(location.caCertificates) }),
      }),
    },
  });

  // The environment's key belongs to the server that the environment names.
  const isAmbient = location.endpoint === null && location.credentials === null;
  if (isAmbient && (await client.config.serviceConfiguredEndpoint?.()))
    throw otherServerError('AWS_ENDPOINT_URL, AWS_ENDPOINT_URL_S3 or the AWS profile', location.optionPrefix);

  return {
    client,
    proxy: proxy?.name ?? null,
    adapt: async (error) => {
      const named = regionNamedBy(error);
      if (named !== null && named !== region) {
        region = named;
        return true;
      }
      const isFixed = location.credentials !== null && typeof location.credentials !== 'function';
      if (isFixed || !isCredentialsError(error)) return false;
      // Re-read the AWS credential files, because temporary credentials may have been renewed.
      await loadSharedConfigFiles({ ignoreCache: true });
      await client.config.credentials({ forceRefresh: true });
      return true;
    },
  };
}

/** Reads the region from the environment or the user's profile, with the same precedence as the AWS CLI. */
async function defaultRegion(): Promise<string> {
  const named = process.env['AWS_REGION'] || process.env['AWS_DEFAULT_REGION'];
  if (named) return named;
  const { configFile, credentialsFile } = await loadSharedConfigFiles();
  const profile = getProfileName({});
  return configFile[profile]?.['region'] ?? credentialsFile[profile]?.['region'] ?? S3_REGION_DEFAULT;
}
