import type { MiddlewareHandler } from 'hono';
import { isLoopback } from '../../base/http-address.ts';
import { option, sentences } from '../../base/message.ts';
import type { ApiToken, Role } from '../../protocol/api/api-tokens.ts';
import { isSame } from '../../protocol/api/api-trust.ts';
import { ROLES_FOR } from '../../protocol/api/route-access.ts';
import { isDcosLogin, ROLE_HEADER, TOKEN_HEADER } from '../../protocol/api/token-header.ts';
import type { Closure } from '../view/published-tls.ts';
import { type Audit, auditEntryOf } from './api-audit.ts';
import { type ApiContext, type ApiEnvironment, type ApiRoute, problem } from './api-routes.ts';

/** Marks a request as forwarded by a scheduler. Such a request is not forwarded again or treated as local. */
export const FORWARDED_BY = 'x-etcd-mesos-forwarded-by';

/** Who may call the API at the moment. */
export interface AccessPolicy {
  readonly tokens: readonly ApiToken[];
  /** `roles`: there is a roles file. `none`: the operator has configured no token. */
  readonly configured: 'none' | 'single' | 'roles';
  /** The token that the process makes unless there is a roles file. It is valid only on this machine. */
  readonly generated: { readonly token: ApiToken; readonly file: string } | null;
  /** `closed`: the cluster has TLS although the option is off, as it is while TLS is switched off. */
  readonly tls: Closure | 'required';
  /** Set while the roles file cannot be read, so that `tokens` is incomplete. */
  readonly isUnread?: true;
  /** What refusals call this process. Default: `scheduler`. */
  readonly server?: 'follower';
}

export interface Gate {
  /** Never rejects. */
  readonly policy: () => Promise<AccessPolicy>;
  readonly audit: Audit;
}

/**
 * Checks the caller's right to use a route, and writes the request and its outcome to the audit log.
 * @param ownUrl returns the external URL of this scheduler, or `null` if the URL is not known yet.
 */
export function guardOf(
  route: ApiRoute,
  gate: Gate,
  ownUrl: () => string | null,
): MiddlewareHandler<ApiEnvironment> {
  return async (context, next) => {
    const policy = await gate.policy();
    const token = tokenOf(context, policy);
    context.set('token', token);
    const refusal = refusalOf(context, route, policy, ownUrl());
    if (refusal === null) await next();
    else context.res = refusal;
    const isChange = route.method !== 'get' && route.access !== 'proxy' && route.isRoutine !== true;
    const isKnown = token !== undefined || refusal === null;
    const usualKind = route.isBulk === true ? 'bulk' : 'routine';
    gate.audit(
      auditEntryOf(context, context.res.status, route.query),
      isKnown ? (refusal === null && isChange ? 'change' : usualKind) : 'stranger',
    );
  };
}

/** Tells a caller who asks which role it has, so that a command can say whether its advice needs another token. */
export function roleTeller(gate: Gate): MiddlewareHandler<ApiEnvironment> {
  return async (context, next) => {
    await next();
    if (context.req.header(ROLE_HEADER) === undefined) return;
    const policy = await gate.policy();
    const role = tokenOf(context, policy)?.role;
    if (role !== undefined || undecided(context, policy) === null)
      context.header(ROLE_HEADER, role ?? 'none');
  };
}

function refusalOf(
  context: ApiContext,
  { access }: ApiRoute,
  policy: AccessPolicy,
  ownUrl: string | null,
): Response | null {
  const issuesCertificate = access === 'certificate' || access === 'proxy';
  const token = context.get('token');
  if (token === undefined) return undecided(context, policy) ?? withoutValidToken(context, policy, ownUrl);
  // The guard sees `status` only on a route that is not a GET, which is a mistake.
  const roles: readonly Role[] = ROLES_FOR[access === 'status' ? 'destroy' : access];
  if (!roles.includes(token.role)) {
    const message = `the token ${token.name} has the role ${token.role}, but this request needs the role ${roles[0]}`;
    return problem(
      context,
      403,
      message,
      `Use a token with the role ${roles.join(' or ')}. Nothing was changed.`,
    );
  }
  const needsPrivacy =
    issuesCertificate ||
    policy.tls === 'required' ||
    (policy.tls === 'closed' && access === 'read') ||
    (policy.tls !== 'open' && access === 'data');
  if (!needsPrivacy || isPrivate(context)) return null;
  const hint =
    'Use https:// with the same port, and replace the token if others can read this network. ' +
    'Behind the Admin Router, set the label DCOS_SERVICE_SCHEME to https.';
  return problem(context, 403, 'this request needs HTTPS, but it and its token came over plain HTTP', hint);
}

/** The answer to a caller without a known token, if the scheduler cannot tell whether it should be let in. */
export function undecided(context: ApiContext, policy: AccessPolicy): Response | null {
  const { isUnread, server = 'scheduler' } = policy;
  if (isUnread !== true) return null;

  return problem(context, 503, `the ${server} cannot read --api-roles-file`, 'Try again in a moment.');
}

function withoutValidToken(context: ApiContext, policy: AccessPolicy, ownUrl: string | null): Response {
  const { configured, generated, server = 'scheduler' } = policy;
  const local =
    generated === null
      ? ''
      : `, or ${fromOwnHost(policy, ownUrl)} with the token in ${generated.file}. Without another token, etcd-mesos reads that file by itself if it runs as root or as the ${server}’s user`;
  if (configured === 'none') {
    const needed = generated === null ? 'one' : `the token that the ${server} has generated`;
    const hint = sentences`Give every ${server} the same ${option('--api-token-file')}${local}.`;
    return problem(context, 403, `no API token is configured, and this path needs ${needed}`, hint);
  }
  context.header('www-authenticate', 'Bearer');
  const error = givenToken(context) === undefined ? 'the API token is needed' : 'the API token is wrong';
  const header = isDcosLogin(context.req.header('authorization'))
    ? 'X-Etcd-Mesos-Token:'
    : 'Authorization: Bearer';
  const hint = `Use --config or --token-file,${local === '' ? ' or' : ''} set the header "${header} <token>"${local}.`;
  return problem(context, 401, error, hint);
}

/** Whether the caller may see passwords for other systems. */
export function mayReadSecrets(context: ApiContext, policy: AccessPolicy): boolean {
  return tokenOf(context, policy)?.role === 'destroy' && (policy.tls === 'open' || isPrivate(context));
}

/** The tokens that are valid for this request. */
export function tokensFor(context: ApiContext, { tokens, generated }: AccessPolicy): readonly ApiToken[] {
  return generated !== null && isLocal(context) ? [...tokens, generated.token] : tokens;
}

function tokenOf(context: ApiContext, policy: AccessPolicy): ApiToken | undefined {
  const given = givenToken(context);
  return given === undefined
    ? undefined
    : tokensFor(context, policy).find(({ secret }) => isSame(given, secret));
}

export function givenToken({ req }: ApiContext): string | undefined {
  return req.header(TOKEN_HEADER) ?? /^Bearer +(\S+)$/i.exec(req.header('authorization') ?? '')?.[1];
}

/** The hint includes the active scheduler's URL, because the request may have been forwarded by a standby. */
function fromOwnHost({ server }: AccessPolicy, ownUrl: string | null): string {
  if (ownUrl === null) return `send the request from the ${server ?? 'active scheduler'}’s host`;
  const loopbackUrl = new URL(ownUrl);
  loopbackUrl.hostname = loopbackUrl.hostname.startsWith('[') ? '[::1]' : '127.0.0.1';
  return `send the request to ${loopbackUrl.origin} from the active scheduler’s host (${ownUrl})`;
}

/**
 * Whether the network cannot read the request. A standby forwards a private request over HTTPS, so a plain request
 * from a standby on this machine came to that standby over the network.
 */
export function isPrivate({ env, req }: ApiContext): boolean {
  if (env.isEncrypted === true) return true;
  return isLoopback(env.remoteAddress ?? '') && req.header(FORWARDED_BY) === undefined;
}

/**
 * Whether the request comes directly from a program on this machine. Returns false for proxied requests. Also returns
 * false if a third-party web page sent the request through a local browser, even if the page used DNS rebinding.
 */
export function isLocal(context: ApiContext): boolean {
  if (!isLoopback(context.env.remoteAddress ?? '')) return false;
  const header = (name: string): string | undefined => context.req.header(name);
  if (FORWARDING_HEADERS.some((name) => header(name) !== undefined)) return false;
  if (isDcosLogin(header('authorization'))) return false;
  const target = new URL(context.req.url);
  if (!isLoopback(target.hostname)) return false;
  const origin = header('origin');
  return origin === undefined || URL.parse(origin)?.host === target.host;
}

const FORWARDING_HEADERS = ['forwarded', 'x-forwarded-for', 'x-real-ip', FORWARDED_BY] as const;
