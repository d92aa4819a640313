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
      // Once every member serves TLS, a proxy needs no plain connection, even if old clients still get one.
      const urls = (tls?.wanted === 'required' ? endpoints.secure : undefined) ?? endpoints.client;
      const allowsPlain = urls.length === 0 ? null : urls.some((url) => url.startsWith('http:'));
      const body = JSON.stringify({ framework: framework.name, ...trust(), allowsPlain } satisfies Trust);
      return context.body(body, 200, {
        'content-type': 'application/json',
        'cache-control': 'no-store',
        [PROOF_HEADER]: answerProofOf(token.secret, challenge, body),
      });
    }),
  );
}
