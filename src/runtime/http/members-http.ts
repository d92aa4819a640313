import * as z from 'zod';
import { type BodyText, jsonOf, readBody } from '../../base/body.ts';
import { describeError } from '../../base/errors.ts';
import { type HttpRequest, type HttpTransport, HttpTransportError } from '../../base/ports.ts';
import { responseExcerpt } from '../../base/printable-text.ts';
import { decompressPieces, PIECES_ENCODING } from '../../member/recovery/compressed-transfer.ts';
import { PROTOCOL_VERSION } from '../../protocol/launch.ts';
import { memberStatusSchema } from '../../protocol/member-status.ts';
import {
  BAD_CERTIFICATE_STATUS,
  type Members,
  MembersError,
  TLS_REQUIRED_STATUS,
} from '../../protocol/members-port.ts';
import { receiptSchema } from '../../protocol/orders.ts';
import { TICKET_HEADER } from '../../protocol/recovery/ticket.ts';

/** The maximum size of a supervisor's response. A normal status response is a few kilobytes. */
const BODY_BYTES_MAX = 1024 * 1024;

/** Creates an HTTP client for supervisors. Callers set timeouts with a signal. */
export function createMembersHttp(http: HttpTransport): Members {
  return {
    async status(url, wait, signal) {
      const waitQuery = wait === null ? '' : `&after=${wait.after}&waitMs=${Math.round(wait.waitMs)}`;
      const proxyQuery =
        wait?.proxy === undefined ? '' : `&proxy=${wait.proxy}${wait.isMoving === true ? '&moving' : ''}`;
      const query = `protocol=${PROTOCOL_VERSION}${waitQuery}${proxyQuery}`;
      const request = { method: 'GET', url: `${url}/v1/status?${query}`, headers: {}, signal } as const;
      const { value, date } = await send(http, request, memberStatusSchema);
      const wallMs = Date.parse(date ?? '');
      return Number.isNaN(wallMs) ? value : { ...value, wallMs };
    },
    async order(url, order, signal) {
      const request = {
        method: 'POST',
        url: `${url}/v1/orders`,
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify(order),
        signal,
      } as const;
      return (await send(http, request, receiptSchema)).value;
    },
    async *dataFile(url, { sha256, ticket }, signal) {
      const headers = { [TICKET_HEADER]: ticket, 'accept-encoding': PIECES_ENCODING };
      const request = {
        method: 'GET',
        url: `${url}/v1/data-file?sha256=${sha256}`,
        headers,
        signal,
      } as const;
      try {
        const { status, headers: answered, body } = await http.request(request);
        if (status !== 200) throw statusError(request, status, (await readBody(body, BODY_BYTES_MAX)).text);
        yield* answered['content-encoding'] === PIECES_ENCODING ? decompressPieces(url, body) : body;
      } catch (error) {
        throw error instanceof MembersError ? error : membersErrorOf(request, error);
      }
    },
  };
}

async function send<T>(
  http: HttpTransport,
  request: HttpRequest,
  schema: z.ZodType<T>,
): Promise<{ readonly value: T; readonly date: string | undefined }> {
  let status: number;
  let date: string | undefined;
  let body: BodyText;
  try {
    const response = await http.request(request);
    status = response.status;
    date = response.headers['date'];
    body = await readBody(response.body, BODY_BYTES_MAX);
  } catch (error) {
    throw membersErrorOf(request, error);
  }
  const { text, isComplete } = body;
  if (status !== 200) throw statusError(request, status, text);
  if (!isComplete)
    throw new MembersError('malformed', `${request.url} responded with more than ${BODY_BYTES_MAX} bytes`);
  const parsed = schema.safeParse(jsonOf(text));
  if (parsed.success) return { value: parsed.data, date };
  throw new MembersError('malformed', `${request.url}: ${z.prettifyError(parsed.error)}`);
}

function statusError({ url }: HttpRequest, status: number, text: string): MembersError {
  const code = status === TLS_REQUIRED_STATUS || status === BAD_CERTIFICATE_STATUS ? 'closed' : 'malformed';
  return new MembersError(code, `${url} responded with status ${status}: ${responseExcerpt(text)}`);
}

function membersErrorOf(request: HttpRequest, error: unknown): MembersError {
  if (!(error instanceof HttpTransportError)) {
    return new MembersError('unreachable', `${request.url}: ${describeError(error)}`, { cause: error });
  }
  return new MembersError(CODES[error.code], describeError(error), { cause: error });
}

const CODES: Readonly<Record<HttpTransportError['code'], MembersError['code']>> = {
  'connect-failed': 'unreachable',
  untrusted: 'unreachable',
  'connection-lost': 'unreachable',
  malformed: 'malformed',
  aborted: 'aborted',
};
