import * as z from 'zod';
import { jsonOf, readBody } from '../base/body.ts';
import type { HttpRequest, HttpTransport } from '../base/ports.ts';
import { responseExcerpt } from '../base/printable-text.ts';
import { ProxyError, RevokedError } from './proxy-error.ts';

const BODY_BYTES_MAX = 256 * 1024;
const refusalSchema = z.object({ error: z.string(), revoked: z.string().optional() });

/**
 * Sends a request and parses the response. Rejects with a {@link ProxyError}, a {@link RevokedError} or an
 * `HttpTransportError`.
 */
export async function readJson<T>(
  transport: HttpTransport,
  request: Omit<HttpRequest, 'headers'> & Partial<HttpRequest>,
  schema: z.ZodType<T>,
): Promise<T> {
  const { status, body } = await transport.request({ headers: {}, ...request });
  const { text } = await readBody(body, BODY_BYTES_MAX);
  const json = jsonOf(text);
  const parsed = schema.safeParse(json);
  if (status === 200 && parsed.success) return parsed.data;

  const refusal = refusalSchema.safeParse(json).data;
  if (refusal?.revoked !== undefined) throw new RevokedError(responseExcerpt(refusal.revoked));
  throw new ProxyError(
    'bad-response',
    `unexpected response from ${request.url} (status ${status}): ${responseExcerpt(refusal?.error ?? text)}`,
  );
}
