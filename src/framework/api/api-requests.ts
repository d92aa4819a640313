import type * as z from 'zod';
import { jsonOf } from '../../base/body.ts';
import { excerpt } from '../../base/printable-text.ts';
import { type ApiContext, problem } from './api-routes.ts';

/** Wraps a handler that needs a JSON body. Any other body gets a 400 that shows the example. */
export function withBody<T>(
  schema: z.ZodType<T>,
  example: string,
  handler: (context: ApiContext, body: T) => Response | Promise<Response>,
): (context: ApiContext) => Promise<Response> {
  return async (context) => {
    const body = validated(context, schema, await bodyOf(context), example);
    return body instanceof Response ? body : await handler(context, body);
  };
}

export async function bodyOf(context: ApiContext): Promise<unknown> {
  const text = await context.req.text();
  return text.trim() === '' ? {} : (jsonOf(text) ?? text);
}

export function validated<T>(
  context: ApiContext,
  schema: z.ZodType<T>,
  given: unknown,
  example: string,
): T | Response {
  const parsed = schema.safeParse(given);
  if (parsed.success) return parsed.data;
  const reasons = parsed.error.issues.map(({ path, message }) => [...path, message].join(': ')).join('; ');
  const message = `the request is not valid: ${excerpt(reasons)}`;
  return problem(context, 400, message, `Nothing was changed. Example: ${example}.`);
}
