import { randomBytes } from 'node:crypto';
import { jsonOf, readBody } from '../../base/body.ts';
import { CodedError } from '../../base/errors.ts';
import type { HttpTransport } from '../../base/ports.ts';
import {
  answerProofOf,
  challengeOf,
  isSame,
  PROOF_HEADER,
  TRUST_PATH,
  type Trust,
  trustSchema,
} from '../../protocol/api/api-trust.ts';

/** A client cannot learn from the scheduler which CA to trust. */
export class TrustError extends CodedError<
  /** The server does not have the route, so it is an older scheduler or none. */
  | 'not-offered'
  | 'wrong-token'
  /** The scheduler is starting, or no scheduler is active. */
  | 'not-ready'
  /** The answer is not from somebody who knows the token. */
  | 'unproven'
> {}

const ANSWER_BYTES_MAX = 256 * 1024;

/**
 * Asks a scheduler which CA to trust. The connection need not be trusted: the token is not sent, and only an answer
 * signed with it is returned. Rejects with a {@link TrustError} or an `HttpTransportError`.
 * @param base the URL of the API, without a trailing slash
 */
export async function readTrust(
  transport: HttpTransport,
  base: string,
  token: string,
  signal: AbortSignal,
): Promise<Trust> {
  const challenge = challengeOf(token, randomBytes(16).toString('base64url'));
  const request = { url: base + TRUST_PATH, headers: { [PROOF_HEADER]: challenge }, signal };
  const { status, headers, body } = await transport.request({ method: 'GET', ...request });
  const { text } = await readBody(body, ANSWER_BYTES_MAX);
  if (status === 404) throw new TrustError('not-offered', `${base} is not a scheduler that supports TLS`);
  if (status >= 500) {
    throw new TrustError('not-ready', `${base} is not ready (status ${status})`, {
      hint: 'Try again in a moment.',
    });
  }
  if (status === 401) {
    throw new TrustError('wrong-token', 'the API token is wrong', {
      hint: 'Use a token from the scheduler’s --api-token-file or --api-roles-file.',
    });
  }
  const isProven = isSame(headers[PROOF_HEADER] ?? '', answerProofOf(token, challenge, text));
  const trust = isProven ? trustSchema.safeParse(jsonOf(text)).data : undefined;
  if (trust !== undefined) return trust;
  throw new TrustError('unproven', `${base} did not prove that it knows the API token, so it was not sent`, {
    hint: 'Check the address. The server is not this cluster’s scheduler, or its answer was changed on the way.',
  });
}
