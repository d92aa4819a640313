import { createPrivateKey, type KeyObject, sign } from 'node:crypto';
import * as z from 'zod';
import { CodedError } from '../base/errors.ts';
import { JsonError, parseLenientJson } from '../text/json-text.ts';

/** A DC/OS service account, parsed from a secret created by `dcos security secrets create-sa-secret`. */
export interface ServiceAccount {
  /** The name of the account, which is also the framework's principal. */
  readonly uid: string;
  readonly privateKey: KeyObject;
  /** `null` if the secret has no `login_endpoint`. */
  readonly loginUrl: string | null;
}

/** Thrown for invalid service account credentials. The message never includes the credentials. */
export class ServiceAccountError extends CodedError<'malformed'> {}

const TEXT_CHARS_MAX = 64 * 1024;
const KEY_BITS_MIN = 2048;
const LOGIN_VALID_MS = 120_000;

const credentialSchema = z.object({
  uid: z.string().regex(/^[^\s]{1,200}$/),
  private_key: z.string(),
  scheme: z.literal('RS256').optional(),
  login_endpoint: z.url({ protocol: /^https?$/ }).optional(),
});

/**
 * Parses a service account secret. Throws a {@link ServiceAccountError} if the secret is invalid.
 * @param file the path to show in error messages, or `null` if the secret did not come from a file
 */
export function parseServiceAccount(text: string, file: string | null = null): ServiceAccount {
  try {
    return accountIn(text);
  } catch (error) {
    if (!(error instanceof ServiceAccountError) || file === null) throw error;
    throw new ServiceAccountError(error.code, `${file}: ${error.message}`, { hint: error.hint ?? '' });
  }
}

function accountIn(text: string): ServiceAccount {
  const parsed = credentialSchema.safeParse(jsonIn(text));
  if (!parsed.success) {
    const fields = [
      ...new Set(parsed.error.issues.map((issue) => issue.path.join('.') || 'the JSON itself')),
    ];
    throw malformed(`missing or invalid: ${fields.join(', ')}`);
  }
  const { uid, private_key: pem, login_endpoint: loginUrl = null } = parsed.data;
  return { uid, privateKey: keyOf(pem), loginUrl };
}

function jsonIn(text: string): unknown {
  if (text.length > TEXT_CHARS_MAX) throw malformed(`the JSON has more than ${TEXT_CHARS_MAX} characters`);
  try {
    return parseLenientJson(text);
  } catch (error) {
    if (!(error instanceof JsonError)) throw error;
    throw malformed(error.message);
  }
}

function keyOf(pem: string): KeyObject {
  let key: KeyObject;
  try {
    key = createPrivateKey({ key: pem, format: 'pem' });
  } catch {
    throw malformed('private_key must be an unencrypted private key in PEM format');
  }
  const bits = key.asymmetricKeyDetails?.modulusLength ?? 0;
  if (key.asymmetricKeyType === 'rsa' && bits >= KEY_BITS_MIN) return key;
  throw malformed(`private_key is not an RSA key of at least ${KEY_BITS_MIN} bits`);
}

function malformed(problem: string): ServiceAccountError {
  return new ServiceAccountError(
    'malformed',
    `the credentials of the service account cannot be used: ${problem}`,
    {
      hint:
        'Provide a JSON object with uid, private_key (PKCS #8 in PEM) and optionally login_endpoint. ' +
        'To create one, run `dcos security secrets create-sa-secret`.',
    },
  );
}

/** Creates the signed login request, an RS256 JWT that is valid for two minutes. */
export function loginToken({ uid, privateKey }: ServiceAccount, wallMs: number): string {
  const claims = { uid, exp: Math.floor((wallMs + LOGIN_VALID_MS) / 1000) };
  const signed = `${base64url({ alg: 'RS256', typ: 'JWT' })}.${base64url(claims)}`;
  return `${signed}.${sign('sha256', Buffer.from(signed, 'utf8'), privateKey).toString('base64url')}`;
}

const base64url = (value: object): string => Buffer.from(JSON.stringify(value), 'utf8').toString('base64url');

/** Returns a token's expiry time in Unix milliseconds, or `null` if it has none. Does not verify the signature. */
export function tokenExpiryMs(token: string): number | null {
  try {
    const payload: unknown = JSON.parse(Buffer.from(token.split('.')[1] ?? '', 'base64url').toString('utf8'));
    const exp = (payload as { exp?: unknown } | null)?.exp;
    return typeof exp === 'number' && Number.isFinite(exp) ? exp * 1000 : null;
  } catch {
    return null;
  }
}
