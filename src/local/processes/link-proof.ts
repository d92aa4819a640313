import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';

/*
 * An agent and its master prove to each other that they know one secret. Neither sends it, because any user can listen
 * on a master's port while that master is down. A proof covers the master's challenge and the agent's nonce, so it is
 * worthless to another master process and on another connection of the agent.
 */

export const CHALLENGE_HEADER = 'x-link-challenge';
export const NONCE_HEADER = 'x-link-nonce';
export const PROOF_HEADER = 'x-link-proof';

export interface LinkHandshake {
  readonly secret: string;
  readonly challenge: string;
  readonly nonce: string;
}

type Side = 'agent' | 'master';

export const createNonce = (): string => randomBytes(16).toString('hex');

export function proofOf(side: Side, { secret, challenge, nonce }: LinkHandshake): string {
  return createHmac('sha256', secret).update(`${side}\n${challenge}\n${nonce}`).digest('hex');
}

export function hasProofOf(side: Side, handshake: LinkHandshake, headers: IncomingHttpHeaders): boolean {
  const given = Buffer.from(String(headers[PROOF_HEADER]));
  const expected = Buffer.from(proofOf(side, handshake));

  return given.length === expected.length && timingSafeEqual(given, expected);
}
