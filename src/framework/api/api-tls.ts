import * as z from 'zod';
import { DURATION_MS_MAX } from '../../base/duration.ts';
import { readHint, readMessage } from '../../base/message.ts';
import { isP256PublicKey, TLS_PATHS } from '../../protocol/api/tls.ts';
import { AuthorityError, ROOT_USER } from '../../protocol/tls/authority.ts';
import { CLIENT_LIFETIME_MS, clientNameProblem } from '../../protocol/tls/issued.ts';
import { SchedulerError } from '../scheduler-error.ts';
import type { ClientCertificates, ClientRequest, Refusal } from '../tls/client-certificates.ts';
import { type CommandSource, forceOf, operatorOf, submitAndRespond } from './api-commands.ts';
import { withBody } from './api-requests.ts';
import {
  type ApiContext,
  type ApiRoute,
  change,
  json,
  NOT_READY,
  problem,
  restricted,
  status,
  withView,
} from './api-routes.ts';

export interface TlsSource extends CommandSource {
  /** `null` while the scheduler is starting. */
  readonly certificates?: () => ClientCertificates | null;
}

const publicKey = z
  .string()
  .refine(isP256PublicKey, 'must be a P-256 public key, as base64-encoded SPKI DER');
const name = z.string().min(1).max(64);
const NAMED = '{"name": "alice"}';
const issueBody = z.strictObject({
  name,
  publicKey,
  lifetimeMs: z.number().int().min(1000).max(DURATION_MS_MAX).default(CLIENT_LIFETIME_MS),
  allowRoot: z.boolean().default(false),
  transient: z.boolean().default(false),
  user: z.boolean().default(true),
});

export function tlsRoutes(source: TlsSource): readonly ApiRoute[] {
  const plan =
    (
      verb: 'enable' | 'disable' | 'close' | 'rotate-ca',
      more?: { readonly abandon: true },
    ): ApiRoute['handler'] =>
    async (context) => {
      const force = forceOf(context);
      if (force instanceof Response) return force;
      return await submitAndRespond(context, source, {
        kind: 'tls',
        verb,
        force,
        ...(context.req.query('interrupt') === 'true' && { interrupt: true }),
        ...(context.req.query('generate') === 'true' && { generate: true }),
        ...more,
        by: operatorOf(context),
      });
    };
  return [
    status(
      TLS_PATHS.status,
      'the state of TLS: the CAs, the members’ certificates and the issued certificates',
      withView(source.view, (context, { tls }) => json(context, tls)),
    ),
    status(TLS_PATHS.ca, 'the certificates of the trusted CAs', async (context) => {
      return await respond(context, source, (certificates) => certificates.trusted());
    }),
    ...issuingRoutes(source),
    change(TLS_PATHS.abandon, 'take back the replacement of the CA', plan('rotate-ca', { abandon: true }), [
      'force',
      'interrupt',
    ]),
    change(
      TLS_PATHS.revoke,
      'revoke certificates by name or serial number, with a body such as {"name": "alice", "proxies": false}',
      withBody(
        z.strictObject({ name, proxies: z.boolean().default(false) }),
        NAMED,
        async (context, body) => {
          const by = operatorOf(context);
          return await submitAndRespond(context, source, {
            kind: 'certificate',
            verb: 'revoke',
            ...body,
            by,
          });
        },
      ),
    ),
    restricted(
      `POST ${TLS_PATHS.readmit}`,
      'let revoked proxies get certificates again, with a body such as {"name": "kubernetes"}',
      withBody(z.strictObject({ name }), NAMED, async (context, body) => {
        const by = operatorOf(context);
        return await submitAndRespond(context, source, { kind: 'certificate', verb: 'readmit', ...body, by });
      }),
    ),
    change('/v1/tls/enable', 'switch to TLS; needs --tls=required', plan('enable'), ['force']),
    restricted('POST /v1/tls/disable', 'switch back to plain connections; needs --tls=off', plan('disable'), [
      'force',
    ]),
    change('/v1/tls/close', 'stop serving clients the scheme from before the switch', plan('close'), [
      'force',
    ]),
    change('/v1/tls/rotate-ca', 'replace the CA', plan('rotate-ca'), ['force', 'interrupt', 'generate']),
  ];
}

function issuingRoutes(source: TlsSource): readonly ApiRoute[] {
  const issue = async (context: ApiContext, request: Omit<ClientRequest, 'by'>): Promise<Response> => {
    const wrong = clientNameProblem(request.name);
    if (wrong !== null) return problem(context, 400, wrong, 'Choose another name.');
    const by = operatorOf(context);
    return await respond(context, source, (certificates) => certificates.issue({ ...request, by }));
  };
  const forClient = withBody(
    issueBody,
    '{"name": "alice", "publicKey": "…"}',
    async (context, { allowRoot, transient, user, ...body }) => {
      const kind = transient ? 'transient' : 'client';
      if (body.name !== ROOT_USER || allowRoot)
        return await issue(context, { ...body, kind, hidesName: !user });
      const hint = 'If you mean that, add --allow-root, or "allowRoot": true in the body.';
      return problem(context, 400, 'a certificate for root has every right in etcd', hint);
    },
  );
  const forProxy = withBody(z.object({ publicKey }), '{"publicKey": "…"}', async (context, body) => {
    const name = context.get('token')?.name ?? '';
    return await issue(context, { ...body, name, kind: 'proxy', lifetimeMs: null });
  });
  return [
    restricted(
      `POST ${TLS_PATHS.issue}`,
      'sign a client certificate, with a body of name, publicKey, and optionally lifetimeMs, allowRoot, transient (no warning at its end) and user (false for etcd’s JSON API)',
      forClient,
    ),
    restricted(
      `POST ${TLS_PATHS.proxy}`,
      'sign a proxy’s certificate in the token’s name, with a body of publicKey',
      forProxy,
    ),
  ];
}

async function respond<T extends object>(
  context: ApiContext,
  source: TlsSource,
  work: (certificates: ClientCertificates) => Promise<T | Refusal> | T | Refusal,
): Promise<Response> {
  const certificates = source.certificates?.() ?? null;
  if (certificates === null || source.view()?.cluster == null) {
    return problem(context, 503, NOT_READY, 'Try again in a moment.');
  }
  try {
    const answer = await work(certificates);
    if (!('outcome' in answer)) return json(context, answer);
    const { message, parts, hint = 'Nothing was changed.', hintParts, revoked } = answer;
    return json(context, { error: message, parts, hint, hintParts, revoked }, 409);
  } catch (error) {
    if (!(error instanceof SchedulerError || error instanceof AuthorityError)) throw error;
    const code = error.code === 'ca-key-missing' ? 409 : 503;
    return problem(context, code, readMessage(error), readHint(error) ?? 'Try again in a moment.');
  }
}
