import { Hono } from 'hono';
import { accepts } from 'hono/accepts';
import * as z from 'zod';
import type { Timeline } from '../../protocol/api/timeline.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { NO_HISTORY, NO_TIMELINE, type PageHistory } from '../page/page-data.ts';
import { PAGE_HEADERS } from '../page/page-frame.ts';
import { statusPage, unavailablePage } from '../page/status-page.ts';
import type { Gate } from './api-guard.ts';
import {
  type ApiContext,
  type ApiEnvironment,
  type ApiRoute,
  describeRoute,
  json,
  NOT_READY,
  status,
} from './api-routes.ts';

export interface PageSource {
  readonly view: () => PublishedView | null;
  readonly gate: Gate;
  /** Default: nothing is known. */
  readonly timeline?: () => Timeline | undefined;
  readonly history?: () => Promise<PageHistory | undefined>;
}

/** Serves the status page to browsers and the list of routes to all other clients, and the page's timeline as JSON. */
export function pageRoutes(source: PageSource, routes: () => readonly ApiRoute[]): readonly ApiRoute[] {
  const timeline = (): Timeline => source.timeline?.() ?? NO_TIMELINE;
  return [
    status('/', 'this list', async (context) => {
      context.header('vary', 'Accept');
      if (!prefersHtml(context)) return json(context, { routes: routes().map(describeRoute) });
      const history = (await source.history?.()) ?? NO_HISTORY;
      const hasTokens = (await source.gate.policy()).configured !== 'none';
      const published = source.view();
      const view = published && { ...published, hasTokens };
      return view === null
        ? await context.html(unavailablePage(NOT_READY), 503, PAGE_HEADERS)
        : await context.html(statusPage({ ...history, timeline: timeline(), view }), 200, PAGE_HEADERS);
    }),
    status('/v1/timeline', 'what happened and why, oldest first, also under earlier schedulers', (context) =>
      json(context, timeline()),
    ),
  ];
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
