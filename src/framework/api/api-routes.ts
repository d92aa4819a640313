import type { Context, Handler } from 'hono';
import { hintFields, type Message, messageFields } from '../../base/message.ts';
import { printableJson } from '../../base/printable-text.ts';
import type { ApiToken } from '../../protocol/api/api-tokens.ts';
import type { MetricRegistry } from '../../protocol/api/metric-series.ts';
import { type Access, RESTRICTED_ROUTES, USUAL_ACCESS } from '../../protocol/api/route-access.ts';
import type { PublishedView } from '../../protocol/api/view.ts';

/** Connection details that the server attaches to each request. */
export interface ApiBindings {
  /** The client's address, or `null` if unknown. A client with an unknown address is treated as remote. */
  readonly remoteAddress: string | null;
  /** The `HOST:PORT` at which the request arrived. */
  readonly localAddress?: string;
  /** Whether the request came over TLS. Default: false. */
  readonly isEncrypted?: boolean;
}
export type ApiEnvironment = {
  Bindings: ApiBindings;
  /** `token` is the valid token that came with the request. It is not set on `status` routes. */
  Variables: {
    token: ApiToken | undefined;
    /** What a route adds to its entry in the audit log. It must have no secrets. */
    details: object | undefined;
  };
};
export type ApiContext = Context<ApiEnvironment>;

export interface ApiRoute {
  readonly method: 'get' | 'post' | 'put' | 'delete';
  readonly path: string;
  readonly access: Access;
  /** Marks a POST that programs repeat all the time. The audit log treats it like a read. */
  readonly isRoutine?: true;
  /** Marks a GET of which one command sends thousands. The log gets few of them. */
  readonly isBulk?: true;
  readonly about: string;
  /**
   * The query parameters that a non-GET route accepts. Defaults to none. Any other parameter is rejected, so that a
   * typo cannot cause an unintended change.
   */
  readonly query?: readonly string[];
  readonly handler: Handler<ApiEnvironment>;
}

/** Defines a GET route that needs no authentication. */
export function status(path: string, about: string, handler: ApiRoute['handler']): ApiRoute {
  return { method: 'get', path, access: USUAL_ACCESS.GET, about, handler };
}

/** Defines a POST route that needs the role `operate`. */
export function change(
  path: string,
  about: string,
  handler: ApiRoute['handler'],
  query: readonly string[] = [],
): ApiRoute {
  return { method: 'post', path, access: USUAL_ACCESS.POST, about, query, handler };
}

/** Defines a route that needs more than others of its method. */
export function restricted(
  request: keyof typeof RESTRICTED_ROUTES,
  about: string,
  handler: ApiRoute['handler'],
  query: readonly string[] = [],
): ApiRoute {
  const [method, path] = request.split(' ') as ['GET' | 'POST', string];
  const { access } = RESTRICTED_ROUTES[request];
  return { method: method === 'GET' ? 'get' : 'post', path, access, about, query, handler };
}

export const describeRoute = (route: ApiRoute): unknown => ({
  method: route.method.toUpperCase(),
  path: route.path,
  about: route.about,
});

export function metricsRoute<View>(metrics: MetricRegistry<View>, view: () => View | null): ApiRoute {
  return status('/v1/metrics/prometheus', 'metrics in the Prometheus text format', async (context) => {
    const text = await metrics.render(view());
    return context.body(text, 200, { 'content-type': metrics.contentType });
  });
}

export const NOT_READY = 'the scheduler has just started and is not ready yet';

/** Passes the latest cluster status to the handler. Responds with 503 if the scheduler has not published one yet. */
export function withView<View>(
  view: () => View | null,
  handler: (context: ApiContext, view: View) => Response | Promise<Response>,
): ApiRoute['handler'] {
  return (context) => {
    const current = view();
    if (current !== null) return handler(context, current);
    return problem(context, 503, NOT_READY, 'Try again in a moment.');
  };
}

/** Like {@link withView}, but responds with 503 instead of an empty list until the members are known. */
export function withMembers(
  view: () => PublishedView | null,
  handler: Parameters<typeof withView<PublishedView>>[1],
): ApiRoute['handler'] {
  return withView(() => {
    const current = view();
    const isStarting = current?.uninstall == null && (current?.epoch?.phase ?? 'adopting') === 'adopting';
    return isStarting ? null : current;
  }, handler);
}

export type ProblemStatus = 400 | 401 | 403 | 404 | 405 | 409 | 413 | 500 | 502 | 503 | 504;
/** DC/OS status codes for plans: 202 if the plan is incomplete, 417 if it has errors. */
export type PlanAnswerStatus = 202 | 417;

export function validNamesHint(names: readonly string[]): string {
  if (names.length === 0) return 'None exist at the moment.';
  return names.length === 1 ? `There is only ${names[0]}.` : `There are ${names.join(', ')}.`;
}

export function problem(context: Context, status: ProblemStatus, message: Message, hint: Message): Response {
  const { message: error, parts } = messageFields(message);
  return json(context, { error, parts, ...hintFields(hint) }, status);
}

/** Responds with indented JSON and a trailing newline, so that the output is readable in a terminal. */
export function json(
  context: Context,
  value: unknown,
  status: ProblemStatus | PlanAnswerStatus | 200 = 200,
): Response {
  return context.body(`${printableJson(JSON.stringify(value, null, 2))}\n`, status, {
    // Add no charset: the DC/OS web interface compares the whole value.
    'content-type': 'application/json',
    'cache-control': 'no-store',
  });
}
