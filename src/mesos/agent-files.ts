import { readBody } from '../base/body.ts';
import type { HttpRequest, HttpTransport } from '../base/ports.ts';

/*
 * Asks an agent for a task's sandbox as a stranger would. Its routes can be closed one by one: `/files` by
 * --authenticate_http_readonly, `/api/v1` by --authenticate_http_readwrite, and any by a firewall rule. All are asked for
 * the directory, which two of them list and the others refuse to read, so no file is sent.
 */

export type FileApiAnswer =
  | { readonly kind: 'open' | 'closed' }
  | { readonly kind: 'unknown'; readonly why: string };

export interface TaskOnAgent {
  /** `ip:port`, without brackets around an IPv6 address. */
  readonly agentAddress: string;
  readonly frameworkId: string;
  /** A command task, whose executor has the same ID. */
  readonly task: string;
}

/** No login, or no right without one. */
const REFUSALS: readonly number[] = [401, 403];

/** Rejects if the agent answers under neither scheme. */
export async function askFileApi(
  http: HttpTransport,
  place: TaskOnAgent,
  signal: AbortSignal,
): Promise<FileApiAnswer> {
  const address: string = place.agentAddress.replace(/^(.*:.*)(:\d+)$/, '[$1]$2');
  const path = `/frameworks/${place.frameworkId}/executors/${place.task}/runs/latest`;

  // The record does not say whether an agent requires TLS.
  const statuses: readonly number[] = await statusesAt(http, `http://${address}`, path, signal).catch(() =>
    statusesAt(http, `https://${address}`, path, signal),
  );
  if (statuses.includes(200)) return { kind: 'open' };

  const other: number | undefined = statuses.find((status) => !REFUSALS.includes(status));
  return other === undefined
    ? { kind: 'closed' }
    : { kind: 'unknown', why: `${address} answers with status ${other}` };
}

async function statusesAt(
  http: HttpTransport,
  base: string,
  path: string,
  signal: AbortSignal,
): Promise<readonly number[]> {
  const headers = { accept: 'application/json', 'content-type': 'application/json' };
  const body: string = JSON.stringify({ type: 'LIST_FILES', list_files: { path } });
  const requests: readonly HttpRequest[] = [
    ...['browse', 'read', 'download'].map(
      (route): HttpRequest => ({
        method: 'GET',
        url: `${base}/files/${route}?path=${encodeURIComponent(path)}`,
        headers: {},
        signal,
      }),
    ),
    { method: 'POST', url: `${base}/api/v1`, headers, body, signal },
  ];

  const statuses: number[] = [];
  for (const request of requests) {
    const response = await http.request(request);
    await readBody(response.body, 0);
    statuses.push(response.status);
    if (response.status === 200) break;
  }
  return statuses;
}
