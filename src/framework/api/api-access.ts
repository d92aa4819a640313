import type { Handler, Hono, MiddlewareHandler } from 'hono';
import { bodyLimit } from 'hono/body-limit';
import { jsonOf } from '../../base/body.ts';
import type { Logger } from '../../base/ports.ts';
import { excerpt } from '../../base/printable-text.ts';
import { type Gate, guardOf, roleTeller } from './api-guard.ts';
import { type ApiEnvironment, type ApiRoute, json, problem } from './api-routes.ts';

export const BODY_BYTES_MAX = 1024 * 1024;

/**
 * Mounts the routes, and adds a token check to every route that requires authentication.
 * @param ownUrl returns the external URL of this scheduler, or `null` if the URL is not known yet.
 */
export function mountRoutes(
  app: Hono<ApiEnvironment>,
  routes: readonly ApiRoute[],
  gate: Gate,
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
  app.use(roleTeller(gate));
  for (const route of routes) {
    const isOpen = route.method === 'get' && route.access === 'status';
    const guard = [
      ...(isOpen ? [] : [guardOf(route, gate, ownUrl)]),
      ...(route.method === 'get' ? [] : [knownQuery(route.query ?? []), wellFormedBody]),
    ];
    app.on(route.method.toUpperCase(), [route.path], ...guard, route.handler);
    // OPTIONS asks whether the caller may send a POST. It changes nothing, so the audit log treats it like a read.
    if (route.method === 'post')
      app.options(route.path, guardOf({ ...route, isRoutine: true }, gate, ownUrl), (context) =>
        json(context, { allowed: true }),
      );
  }
  for (const path of new Set(routes.map((route) => route.path)))
    app.all(path, methodNotAllowed(path, routes));
  app.notFound((context) =>
    problem(context, 404, `there is no path ${new URL(context.req.url).pathname}`, 'GET / lists all paths.'),
  );
}

export function reportErrors(app: Hono<ApiEnvironment>, log: Logger): void {
  app.onError((error, context) => {
    log.error('api request failed', { path: context.req.path, error });
    return problem(
      context,
      500,
      'the request failed with an internal error',
      'See the server’s log for details.',
    );
  });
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
