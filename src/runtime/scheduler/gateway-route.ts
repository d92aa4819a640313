import { Hono } from 'hono';
import { GATEWAY_PATH } from '../../backup/store/gateway-wire.ts';
import { isPrivate } from '../../framework/api/api-guard.ts';
import { type ApiEnvironment, NOT_READY, problem } from '../../framework/api/api-routes.ts';
import type { Gateway } from '../../framework/recovery/gateway.ts';

/**
 * Adds the gateway through which members read the archive. Requests to the gateway bypass the API's routes, because
 * they are authenticated with tickets.
 */
export function withGateway(api: Hono<ApiEnvironment>, gateway: () => Gateway | null): Hono<ApiEnvironment> {
  return new Hono<ApiEnvironment>()
    .get(GATEWAY_PATH, async (context) => {
      const serve = gateway();
      if (serve === null) return problem(context, 503, NOT_READY, 'Try again in a moment.');
      const { url, signal } = context.req.raw;
      const request = { url, headers: context.req.header(), isPlain: !isPrivate(context), signal };
      const { body, status, headers } = await serve(request);
      return new Response(ReadableStream.from(body), { status, headers });
    })
    .all('*', (context) => api.fetch(context.req.raw, context.env));
}
