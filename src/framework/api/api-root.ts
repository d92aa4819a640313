import { Hono } from 'hono';
import { accepts } from 'hono/accepts';
import * as z from 'zod';
import type { PublishedView } from '../../protocol/api/view.ts';
import {
  type ApiContext,
  type ApiEnvironment,
  type ApiRoute,
  json,
  NOT_READY,
  status,
} from './api-routes.ts';
import { PAGE_HEADERS } from './page-frame.ts';
import { statusPage, unavailablePage } from './status-page.ts';

export interface PageSource {
  readonly view: () => PublishedView | null;
}

export function pageRoutes({ view }: PageSource, routes: () => readonly ApiRoute[]): readonly ApiRoute[] {
  return [rootRoute(view, routes)];
}

/** Serves the status page to browsers, and the list of routes to all other clients. */
export function rootRoute(view: () => PublishedView | null, routes: () => readonly ApiRoute[]): ApiRoute {
  return status('/', 'this list', (context) => {
    context.header('vary', 'Accept');
    if (!prefersHtml(context)) return json(context, { routes: routes().map(describeRoute) });
    const current = view();
    return current === null
      ? context.html(unavailablePage(NOT_READY), 503, PAGE_HEADERS)
      : context.html(statusPage(current), 200, PAGE_HEADERS);
  });
}

const problemSchema = z.object({ error: z.string() });

/** Serves an HTML error page instead of JSON if a standby cannot get the status page from the active scheduler. */
export function withUnavailablePage(standby: Hono<ApiEnvironment>): Hono<ApiEnvironment> {
  return new Hono<ApiEnvironment>()
    .get('/', async (context, next) => {
      await next();
      context.header('vary', 'Accept');
      if (context.res.ok || !prefersHtml(context)) return;
      const body: unknown = await context.res
        .clone()
        .json()
        .catch(() => null);
      const problem = problemSchema.safeParse(body);
      if (!problem.success) return;
      // The page replaces the JSON response but inherits its headers, so remove the outdated Content-Length.
      context.header('content-length', undefined);
      context.res = await context.html(unavailablePage(problem.data.error), 503, PAGE_HEADERS);
    })
    .route('/', standby);
}

function prefersHtml(context: ApiContext): boolean {
  const supports = ['application/json', 'text/html'];
  return accepts(context, { header: 'Accept', supports, default: 'application/json' }) === 'text/html';
}

const describeRoute = (route: ApiRoute): unknown => ({
  method: route.method.toUpperCase(),
  path: route.path,
  about: route.about,
});
