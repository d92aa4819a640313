import {
  answerProofOf,
  isChallengeOf,
  PROOF_HEADER,
  TRUST_PATH,
  type Trust,
} from '../../protocol/api/api-trust.ts';
import type { CaAnswer } from '../../protocol/api/tls.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import type { CommandAnswer } from '../../reconcile/command-answers.ts';
import { auditEntryOf } from './api-audit.ts';
import { type Gate, tokensFor, undecided } from './api-guard.ts';
import { type ApiRoute, problem, status, withView } from './api-routes.ts';
import type { TlsSource } from './api-tls.ts';

export type TrustSource = () => Pick<Trust, 'ca' | 'signer'>;

/** Tells a client which CA to trust, and signs the answer with the client's token. */
export function trustRoute(source: {
  readonly view: () => PublishedView | null;
  readonly gate: Gate;
  readonly trust?: TrustSource;
  readonly certificates?: TlsSource['certificates'];
}): ApiRoute {
  const { view, gate, trust = () => ({ ca: null, signer: null }) } = source;
  return status(
    TRUST_PATH,
    'the CA of the API, signed with the caller’s token; used by the CLI and the proxy at first contact',
    withView(view, async (context, published) => {
      const challenge = context.req.header(PROOF_HEADER) ?? '';
      const policy = await gate.policy();
      const token = tokensFor(context, policy).find(({ secret }) => isChallengeOf(secret, challenge));
      if (token === undefined) {
        const later = undecided(context, policy);
        if (later !== null) return later;
        gate.audit(auditEntryOf(context, 401), 'stranger');
        const hint = 'Use a token from the scheduler’s --api-token-file or --api-roles-file.';
        return problem(context, 401, 'the API token is wrong', hint);
      }
      const body = JSON.stringify(trustOf(published, trust(), source.certificates?.()?.trusted()));
      return context.body(body, 200, {
        'content-type': 'application/json',
        'cache-control': 'no-store',
        [PROOF_HEADER]: answerProofOf(token.secret, challenge, body),
      });
    }),
  );
}

/** A proxy verifies the members with `ca` too, so it has their CAs even if the API's certificate is self-signed. */
export function trustOf(
  view: PublishedView,
  { ca, signer }: ReturnType<TrustSource>,
  trusted?: CaAnswer | CommandAnswer,
): Trust {
  const members =
    trusted !== undefined && 'ca' in trusted && ca?.includes(trusted.ca) !== true ? trusted.ca : '';
  return {
    framework: view.framework.name,
    cluster: view.cluster ?? undefined,
    ca: ca && members + ca,
    signer,
    allowsPlain: needsPlain(view),
  };
}

/**
 * Once every member serves TLS, a proxy needs no plain connection, even if old clients still get one. A closed member
 * shows that too, whereas a silent member in a rebuilt record only looks plain. A record without TLS may be an old
 * one, so a member must have confirmed it.
 */
function needsPlain({
  endpoints: { client, secure },
  members,
  tls,
  endpointView,
}: PublishedView): boolean | null {
  const wantsTls = tls?.wanted === 'required';
  // The endpoints are those of a move's old cluster, and our members will start as the record wants them.
  if (endpointView?.old !== undefined) return !wantsTls;
  if (client.length === 0 || (!wantsTls && !members.some((one) => one.wasHealthy ?? one.healthy)))
    return null;
  const isPlain = (url: string): boolean => url.startsWith('http:');
  return wantsTls ? secure === undefined && client.every(isPlain) : client.some(isPlain);
}
