import type * as z from 'zod';
import { jsonOf, readBody } from '../../base/body.ts';
import { CodedError } from '../../base/errors.ts';
import type { HttpRequest, HttpTransport } from '../../base/ports.ts';
import { responseExcerpt } from '../../base/printable-text.ts';

const TIMEOUT_MS = 4_000;
/** The Leases of Kubernetes' largest cluster have 5 MB. */
const ANSWER_BYTES_MAX = 2 ** 25;

class JsonApiError extends CodedError<'unexpected-response'> {}

/** Returns `null` if the object is missing, or has changed. A PUT expects neither. */
export type JsonApi = <T>(
  method: HttpRequest['method'],
  target: string,
  schema: z.ZodType<T>,
  body?: object,
) => Promise<T | null>;

/** @param server its name in messages */
export function createJsonApi(server: string, url: string, transport: HttpTransport): JsonApi {
  return async (method, target, schema, body) => {
    const response = await transport.request({
      method,
      url: `${url.replace(/\/+$/, '')}${target}`,
      headers: { accept: 'application/json', 'content-type': 'application/json' },
      body: body && JSON.stringify(body),
      signal: AbortSignal.timeout(TIMEOUT_MS),
    });
    const { text } = await readBody(response.body, ANSWER_BYTES_MAX);
    if (method !== 'PUT' && [404, 409].includes(response.status)) return null;

    const { data } = schema.safeParse(jsonOf(text));
    if (response.status < 300 && data !== undefined) return data;
    throw new JsonApiError(
      'unexpected-response',
      `${server} responded with status ${response.status}: ${responseExcerpt(text)}`,
    );
  };
}
