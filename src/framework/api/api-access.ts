import { createHash, timingSafeEqual } from 'node:crypto';
import type { Handler, Hono, MiddlewareHandler } from 'hono';
import { bodyLimit } from 'hono/body-limit';
import { jsonOf } from '../../base/body.ts';
import { isLoopback } from '../../base/http-address.ts';
import { excerpt } from '../../base/printable-text.ts';
import { isDcosLogin, TOKEN_HEADER } from '../../protocol/api/token-header.ts';
import { type ApiContext, type ApiEnvironment, type ApiRoute, problem } from './api-routes.ts';

/** Marks a request as forwarded by a scheduler. Such a request is not forwarded again or treated as local. */
export const FORWARDED_BY = 'x-etcd-mesos-forwarded-by';

export const BODY_BYTES_MAX = 1024 * 1024;

/**
 * Mounts the routes, and adds a token check to every route that requires authentication.
 * @param ownUrl returns the external URL of this scheduler, or `null` if the URL is not known yet.
 */
export function mountRoutes(
  app: Hono<ApiEnvironment>,
  routes: readonly ApiRoute[],
  token: string | null,
  ownUrl: () => string | null = () => null,
): void {
  app.use(
    bodyLimit({
      maxSize: BODY_BYTES_MAX,
      onError: (context) =>
        problem(
          context,
          413,
          `the request body is larger than ${BODY_BYTES_MAX} bytes`,
          'Send a smaller body.',
        ),
    }),
  );
  for (const route of routes) {
    const isOpen = route.method === 'get' && route.access === 'status';
    const guard = [
      ...(isOpen ? [] : [guardOf(token, ownUrl)]),
      ...(route.method === 'get' ? [] : [knownQuery(route.query ?? []), wellFormedBody]),
    ];
    app.on(route.method.toUpperCase(), [route.path], ...guard, route.handler);
  }
  for (const path of new Set(routes.map((route) => route.path)))
    app.all(path, methodNotAllowed(path, routes));
  app.notFound((context) =>
    problem(context, 404, `there is no path ${new URL(context.req.url).pathname}`, 'GET / lists all paths.'),
  );
}

function methodNotAllowed(path: string, routes: readonly ApiRoute[]): Handler<ApiEnvironment> {
  const methods = routes.filter((route) => route.path === path).map((route) => route.method.toUpperCase());
  const allowed = [...new Set(methods.flatMap((method) => (method === 'GET' ? ['GET', 'HEAD'] : [method])))];
  return (context) => {
    context.header('allow', allowed.join(', '));
    return problem(
      context,
      405,
      `${path} does not accept ${context.req.method}`,
      `Use ${allowed.join(' or ')}.`,
    );
  };
}

function knownQuery(names: readonly string[]): MiddlewareHandler<ApiEnvironment> {
  return async (context, next) => {
    const unknown = Object.keys(context.req.query()).find((name) => !names.includes(name));
    if (unknown === undefined) return await next();
    const { pathname } = new URL(context.req.url);
    const known = names.length === 0 ? 'This path accepts no parameters.' : `It accepts ${names.join(', ')}.`;
    return problem(
      context,
      400,
      `${pathname} does not accept the parameter ${unknown}`,
      `${known} Nothing was changed.`,
    );
  };
}

/** Rejects a body that claims to be JSON but is not, even if the route would not read it. */
const wellFormedBody: MiddlewareHandler<ApiEnvironment> = async (context, next) => {
  const isJson = /^application\/json\b/i.test(context.req.header('content-type') ?? '');
  const text = isJson ? await context.req.text() : '';
  if (text.trim() === '' || jsonOf(text) !== undefined) return await next();
  return problem(context, 400, `the request body is not JSON: ${excerpt(text)}`, 'Nothing was changed.');
};

function guardOf(token: string | null, ownUrl: () => string | null): MiddlewareHandler<ApiEnvironment> {
  return async (context, next) => {
    if (isLocal(context) || hasToken(context, token)) return await next();
    if (token === null) {
      return problem(
        context,
        403,
        'no API token is configured, so this path is only available from the scheduler’s host',
        `Start every scheduler with the same --api-token-file, or ${withoutToken(ownUrl())}.`,
      );
    }
    context.header('www-authenticate', 'Bearer');
    const error = givenToken(context) === undefined ? 'the API token is needed' : 'the API token is wrong';
    const header = isDcosLogin(context.req.header('authorization'))
      ? 'X-Etcd-Mesos-Token:'
      : 'Authorization: Bearer';
    const hint = `Use --token-file, set the header "${header} <token>", or ${withoutToken(ownUrl())}.`;
    return problem(context, 401, error, hint);
  };
}

/** Passwords for other systems are also kept from the other tasks on this machine, once there is a token. */
export function mayReadSecrets(context: ApiContext, token: string | null): boolean {
  return token === null ? isLocal(context) : hasToken(context, token);
}

function hasToken(context: ApiContext, token: string | null): boolean {
  const given = givenToken(context);
  return token !== null && given !== undefined && timingSafeEqual(digestOf(given), digestOf(token));
}

function givenToken({ req }: ApiContext): string | undefined {
  return req.header(TOKEN_HEADER) ?? /^Bearer +(\S+)$/i.exec(req.header('authorization') ?? '')?.[1];
}

/**
 * Explains how to call the API without a token. The hint includes the active scheduler's URL, because the request may
 * have been forwarded by a standby.
 */
function withoutToken(ownUrl: string | null): string {
  if (ownUrl === null) return 'send the request from the active scheduler’s host';
  const loopbackUrl = new URL(ownUrl);
  loopbackUrl.hostname = loopbackUrl.hostname.startsWith('[') ? '[::1]' : '127.0.0.1';
  return `send the request to ${loopbackUrl.origin} from the active scheduler’s host (${ownUrl})`;
}

/** Tokens are hashed to a fixed length so that they can be compared in constant time. */
const digestOf = (token: string): Buffer => createHash('sha256').update(token).digest();

/**
 * Whether the request comes directly from a program on this machine. Returns false for proxied requests. Also returns
 * false if a third-party web page sent the request through a local browser, even if the page used DNS rebinding.
 */
function isLocal(context: ApiContext): boolean {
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
