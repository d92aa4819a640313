import { S3ServiceException } from '@aws-sdk/client-s3';
import { ArchiveStoreError } from '../../backup/store/store-port.ts';
import { describeError } from '../../base/errors.ts';
import { isUntrusted } from '../http/trusted-certificates.ts';

/** Converts S3 errors to archive store errors. */

type Code = ArchiveStoreError['code'];

export class StallError extends Error {
  constructor(silentMs: number) {
    super(`the transfer made no progress for ${Math.round(silentMs / 1000)} s`);
  }
}

/** Maps S3 error names to error codes. Unlisted errors are classified by their HTTP status. */
const CODES: Readonly<Record<string, Code>> = {
  NoSuchKey: 'not-found',
  NotFound: 'not-found',
  InvalidRange: 'not-found',
  PreconditionFailed: 'exists',
  NoSuchBucket: 'unsuitable',
  // The S3 client uses this error response to correct its clock offset, so a retry will succeed.
  RequestTimeTooSkewed: 'unavailable',
  // Requests for a new bucket can reach the wrong region until its DNS record has propagated.
  TemporaryRedirect: 'unavailable',
  AccessDenied: 'denied',
  InvalidAccessKeyId: 'denied',
  // versitygw's answer to an unknown access key has the status 404.
  XAdminUserNotFound: 'denied',
  SignatureDoesNotMatch: 'denied',
  ExpiredToken: 'denied',
  InvalidToken: 'denied',
  TokenRefreshRequired: 'denied',
  CredentialsProviderError: 'denied',
  QuotaExceeded: 'full',
  XMinioStorageFull: 'full',
  // Data was lost or corrupted in transit. Despite the 400 status, a retry can succeed.
  RequestTimeout: 'unavailable',
  IncompleteBody: 'unavailable',
  BadDigest: 'unavailable',
  XAmzContentSHA256Mismatch: 'unavailable',
};

const STATUS_CODES: Readonly<Record<number, Code>> = {
  401: 'denied',
  403: 'denied',
  404: 'not-found',
  408: 'unavailable',
  // Another request for the same object is in progress.
  409: 'unavailable',
  412: 'exists',
  416: 'not-found',
  425: 'unavailable',
  429: 'unavailable',
  501: 'unsuitable',
  507: 'full',
};

const NO_SPACE = 'Free some space, or keep fewer backups.';
const STALLED =
  'The connection was open, but nothing moved. Check the load of the S3 server, and any proxy or firewall on the way.';
const WRONG_TIME =
  'Correct the clock of this machine. S3 rejects requests if the clock is more than 15 minutes off.';
const WRONG_LOCATION = 'Check the name and the region of the bucket.';
/** Errors that indicate a wrong bucket name or region. */
const LOCATION_ERRORS: ReadonlySet<string> = new Set([
  'NoSuchBucket',
  'InvalidBucketName',
  'PermanentRedirect',
  'AuthorizationHeaderMalformed',
  'IllegalLocationConstraintException',
  'InvalidRegionName',
]);

export function codeOf(error: unknown): Code {
  if (!(error instanceof Error)) return 'unavailable';
  if (isUntrusted(error)) return 'unsuitable';
  const known = CODES[error.name];
  const status = statusOf(error);
  if (known !== undefined || status === null) return known ?? 'unavailable';
  // A 3xx or 4xx status normally means that retrying will not help.
  const isRejected = status >= 300 && status < 500;
  return STATUS_CODES[status] ?? (isRejected ? 'unsuitable' : 'unavailable');
}

/** @param optionPrefix how the options of this location begin */
export function storeError(what: string, cause: unknown, optionPrefix = '--'): ArchiveStoreError {
  if (cause instanceof ArchiveStoreError) return cause;
  const code = codeOf(cause);
  const hint = hintFor(cause, `${optionPrefix}s3-`);
  return new ArchiveStoreError(code, `${what}: ${describeResponse(cause)}`, {
    cause,
    ...(hint === null ? {} : { hint }),
  });
}

/** The endpoint is part of a location's identity, so only its option can set it. */
export function otherServerError(source: string, optionPrefix = '--'): ArchiveStoreError {
  const message = `${source} names an S3 endpoint, but the backups would go to Amazon`;
  return new ArchiveStoreError('unsuitable', message, {
    hint: `Set ${optionPrefix}s3-endpoint to that URL, or remove the setting.`,
  });
}

function hintFor(error: unknown, prefix: string): string | null {
  if (isUntrusted(error))
    return `Specify the CA of the S3 server with ${prefix}ca-file. Also check that the host name matches the server’s certificate.`;
  const name = error instanceof Error ? error.name : '';
  // Only its message tells the S3 client's timeout for a response from that for a connection.
  if (error instanceof StallError || /requestTimeout|of inactivity/.test(describeError(error)))
    return STALLED;
  if (name === 'RequestTimeTooSkewed') return WRONG_TIME;
  if (LOCATION_ERRORS.has(name)) return WRONG_LOCATION;

  const code = codeOf(error);
  if (code === 'unavailable' && statusOf(error) === null)
    return `Check the S3 server address in ${prefix}endpoint. If the way there leads through a proxy, check HTTPS_PROXY and NO_PROXY.`;
  if (code === 'denied') {
    return (
      `Credentials come from ${prefix}credentials-file, or else from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, the files ` +
      'in ~/.aws, or the instance role. docs/s3.md lists the required permissions.'
    );
  }
  return code === 'full' ? NO_SPACE : null;
}

/** Servers disagree on the status and the name for a revoked key, so every denial counts. */
export function isCredentialsError(error: unknown): boolean {
  const status = statusOf(error);
  if (status === null || !(error instanceof Error)) return false;

  // An expired token has the status 400, and the response to a HEAD request has no body that could name the error.
  return codeOf(error) === 'denied' || (status === 400 && error.name === 'Unknown');
}

/** Returns the bucket's actual region if the request was sent to the wrong region. */
export function regionNamedBy(error: unknown): string | null {
  const status = statusOf(error);
  if (!(error instanceof S3ServiceException) || status === null || status >= 500) return null;
  const { Region } = error as { readonly Region?: unknown };
  const named = error.$response?.headers['x-amz-bucket-region'] ?? Region;
  // Validate the region, because it becomes part of a host name.
  return typeof named === 'string' && /^[a-z0-9-]{1,64}$/.test(named) ? named : null;
}

/** Describes an error using the server's error name and message. */
function describeResponse(error: unknown): string {
  const status = statusOf(error);
  if (status === null || !(error instanceof Error)) return describeError(error);
  const message =
    error instanceof S3ServiceException && error.name !== 'Unknown'
      ? messageOf(error)
      : otherMessageOf(error);
  return `the server returned ${status}${message === '' ? ' and gave no reason' : ` ${message}`}`;
}

function messageOf(error: S3ServiceException): string {
  // The S3 client sets the message to "UnknownError" if the server sent none, which happens with Ceph.
  const message = error.message === 'UnknownError' ? '' : `: ${error.message}`;
  const { Endpoint } = error as { readonly Endpoint?: unknown };
  return `${error.name}${message}${typeof Endpoint === 'string' ? ` (${Endpoint})` : ''}`;
}

const CHARACTERS_MAX = 300;

/** Extracts the text of a response that is not an S3 error document, such as a proxy's error page. */
function otherMessageOf(error: Error & { readonly $response?: { readonly body?: unknown } }): string {
  const raw = error.$response?.body;
  const { name: _name, message: _message, stack: _stack, ...parsed } = { ...error };
  const texts = typeof raw === 'string' ? [raw.replace(/<[^>]*>/g, ' ')] : textsIn(parsed);
  return texts.join(' ').replace(/\s+/g, ' ').trim().slice(0, CHARACTERS_MAX);
}

function textsIn(value: unknown): readonly string[] {
  if (typeof value === 'string') return [value];
  if (typeof value !== 'object' || value === null) return [];
  return Object.entries(value).flatMap(([key, part]) => (key.startsWith('$') ? [] : textsIn(part)));
}

function statusOf(error: unknown): number | null {
  if (!(error instanceof Error) || !('$metadata' in error)) return null;
  const { httpStatusCode } = error.$metadata as { readonly httpStatusCode?: number };
  return httpStatusCode ?? null;
}
