import { createHmac, timingSafeEqual } from 'node:crypto';
import * as z from 'zod';

/*
 * How a client that has only an API token learns which CA to trust. The client sends a nonce and proves that it knows a
 * token. The scheduler signs its answer with the same token. The token itself is not sent.
 */

export const TRUST_PATH = '/v1/trust';
/** The request carries `<nonce>.<proof>` in this header, and the response carries its proof. */
export const PROOF_HEADER = 'x-etcd-mesos-proof';

/**
 * The name in the certificate that the cluster's CA issues to schedulers, and to nobody else. Clients verify this name
 * instead of the address, because a scheduler moves between hosts and has names that it cannot know.
 */
export const API_SERVER_NAME = 'api.etcd-mesos.internal';

export const trustSchema = z.object({
  framework: z.string(),
  /** The cluster's UUID. Absent up to release 0.9. */
  cluster: z.string().optional(),
  /** The PEM certificates to trust for the API, or `null` if the scheduler has no certificate for the name above. */
  ca: z.string().nullable(),
  /** The ID of the CA that signs new certificates. */
  signer: z.string().nullable(),
  /** Whether clients may connect to the members without TLS. `null` while the scheduler knows no member. */
  allowsPlain: z.boolean().nullable(),
});
export type Trust = z.infer<typeof trustSchema>;

export function challengeOf(token: string, nonce: string): string {
  return `${nonce}.${proofOf(token, `request\n${nonce}`)}`;
}

export function isChallengeOf(token: string, challenge: string): boolean {
  return isSame(challenge, challengeOf(token, challenge.split('.')[0] ?? ''));
}

export function answerProofOf(token: string, challenge: string, body: string): string {
  return proofOf(token, `answer\n${challenge}\n${body}`);
}

/** Compares secrets in constant time. They are hashed first, so that their lengths are equal. */
export function isSame(given: string, expected: string): boolean {
  return timingSafeEqual(Buffer.from(proofOf('', given)), Buffer.from(proofOf('', expected)));
}

export const proofOf = (token: string, text: string): string =>
  createHmac('sha256', token).update(`etcd-mesos trust\n${text}`).digest('base64url');
