import {
  answerProofOf,
  isChallengeOf,
  PROOF_HEADER,
  TRUST_PATH,
  type Trust,
} from '../../protocol/api/api-trust.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { auditEntryOf } from './api-audit.ts';
import { type Gate, tokensFor } from './api-guard.ts';
import { type ApiRoute, problem, status, withView } from './api-routes.ts';

export type TrustSource = () => Pick<Trust, 'ca' | 'signer'>;

/** Tells a client which CA to trust, and signs the answer with the client's token. */
export function trustRoute(source: {
  readonly view: () => PublishedView | null;
  readonly gate: Gate;
  readonly trust?: TrustSource;
}): ApiRoute {
  const { view, gate, trust = () => ({ ca: null, signer: null }) } = source;
  return status(
    TRUST_PATH,
    'the CA of the API, signed with the caller’s token; used by the CLI and the proxy at first contact',
    withView(view, async (context, { framework, endpoints, tls }) => {
      const challenge = context.req.header(PROOF_HEADER) ?? '';
      const policy = await gate.policy();
      const token = tokensFor(context, policy).find(({ secret }) => isChallengeOf(secret, challenge));
      if (token === undefined) {
        gate.audit(auditEntryOf(context, 401), 'stranger');
        const hint = 'Use a token from the scheduler’s --api-token-file or --api-roles-file.';
        return problem(context, 401, 'the API token is wrong', hint);
      }
      const allowsPlain = needsPlain(endpoints, tls?.wanted === 'required');
      const body = JSON.stringify({ framework: framework.name, ...trust(), allowsPlain } satisfies Trust);
      return context.body(body, 200, {
        'content-type': 'application/json',
        'cache-control': 'no-store',
        [PROOF_HEADER]: answerProofOf(token.secret, challenge, body),
      });
    }),
  );
}

/**
 * Once every member serves TLS, a proxy needs no plain connection, even if old clients still get one. A closed member
 * shows that too, whereas a silent member in a rebuilt record only looks plain.
 */
function needsPlain({ client, secure }: PublishedView['endpoints'], wantsTls: boolean): boolean | null {
  if (client.length === 0) return null;
  const isPlain = (url: string): boolean => url.startsWith('http:');
  return wantsTls ? secure === undefined && client.every(isPlain) : client.some(isPlain);
}
