import { X509Certificate } from 'node:crypto';
import { readBody } from '../../base/body.ts';
import { withDeadline } from '../../base/deadline.ts';
import { describeError, hasCode } from '../../base/errors.ts';
import type { Clock, HttpTransport } from '../../base/ports.ts';
import type { EtcdEndpoint } from '../../etcd/port.ts';
import { EtcdAccessError } from './etcd-access-error.ts';
import { reasonOf } from './http-transport.ts';
import { protocolMistakeOf } from './protocol-mistake.ts';

/* gRPC reports nearly every mistake as "unavailable". HTTP requests to the same port tell them from an outage. */

interface Ports {
  readonly http: HttpTransport;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

type Answer =
  | { readonly kind: 'response'; readonly status: number; readonly text: string }
  | { readonly kind: 'untrusted'; readonly reason: string }
  | { readonly kind: 'certificate-refused' | 'other-scheme' | 'not-http' | 'closed' | 'none' };

const REQUEST_MS_MAX = 3_000;
const BODY_BYTES_MAX = 64 * 1024;
const CLIENT_PORT_HINT = 'Use an address from etcd’s --listen-client-urls. The port is usually 2379.';

/** Explains why a gRPC call has failed. Returns `null` if the server may only be away. */
export async function findEndpointMistake(
  endpoint: EtcdEndpoint,
  ports: Ports,
): Promise<EtcdAccessError | null> {
  const { url } = endpoint;
  const answer = await get(`${url}/version`, ports);

  switch (answer.kind) {
    case 'none':
      return null;
    case 'untrusted':
      return new EtcdAccessError(
        'untrusted-server',
        `the certificate of ${url} is not trusted: ${answer.reason}`,
        {
          hint: 'Set --cacert to the CA that signed etcd’s --cert-file, and use an address that this certificate names.',
        },
      );
    case 'certificate-refused':
      return certificateRefused(endpoint);
    case 'other-scheme':
      return wrongScheme(url);
    case 'not-http':
      return notEtcd(url);
    case 'closed':
      // etcd hangs up on the wrong scheme, and so does a load balancer that has no server.
      return (await servesOtherScheme(url, ports)) ? wrongScheme(url) : null;
    case 'response':
      return answer.status >= 500 ? null : await findPortMistake(url, answer.text, ports);
  }
}

async function findPortMistake(url: string, version: string, ports: Ports): Promise<EtcdAccessError | null> {
  const serves = async (path: string, text: string): Promise<boolean> => {
    const answer = await get(url + path, ports);
    return answer.kind === 'response' && answer.text.includes(text);
  };

  if (version.includes('"etcdserver"'))
    return (await serves('/members', '"peerURLs"')) ? wrongPort(url, 'peers') : null;
  if (await serves('/metrics', 'etcd_cluster_version')) return wrongPort(url, 'metrics');
  return notEtcd(url);
}

async function servesOtherScheme(url: string, ports: Ports): Promise<boolean> {
  const { kind } = await get(`${withOtherScheme(url)}/version`, ports);
  return kind === 'response' || kind === 'untrusted' || kind === 'certificate-refused';
}

async function get(url: string, { http, clock, signal }: Ports): Promise<Answer> {
  try {
    return await withDeadline(clock, REQUEST_MS_MAX, signal, async (limited): Promise<Answer> => {
      const { status, body } = await http.request({ method: 'GET', url, headers: {}, signal: limited });
      const { text } = await readBody(body, BODY_BYTES_MAX);
      return { kind: 'response', status, text };
    });
  } catch (error) {
    if (error instanceof Error && hasCode(error, 'untrusted'))
      return { kind: 'untrusted', reason: reasonOf(error.cause) };
    if (/alert (unknown ca|(\w+ )?certificate)/.test(describeError(error)))
      return { kind: 'certificate-refused' };
    if (protocolMistakeOf(error) !== null) return { kind: 'other-scheme' };
    if (hasCode(error, 'malformed')) return { kind: 'not-http' };
    return { kind: hasCode(error, 'connection-lost') ? 'closed' : 'none' };
  }
}

function withOtherScheme(url: string): string {
  return url.startsWith('https:') ? url.replace('https:', 'http:') : url.replace('http:', 'https:');
}

function wrongScheme(url: string): EtcdAccessError {
  const finding = url.startsWith('https:') ? 'does not use' : 'uses';
  return new EtcdAccessError('wrong-scheme', `the server at ${url} ${finding} TLS`, {
    hint: `Write ${withOtherScheme(url)} in --endpoints.`,
  });
}

function certificateRefused({ url, identity }: EtcdEndpoint): EtcdAccessError {
  const pem = identity?.()?.cert ?? '';
  let finding = 'asks for a client certificate';
  if (pem !== '') {
    const { issuer, validToDate } = new X509Certificate(pem);
    finding = `refuses the client certificate (issued by ${issuer.replaceAll('\n', ', ')}, valid until ${validToDate.toISOString()})`;
  }
  return new EtcdAccessError('certificate-refused', `the server at ${url} ${finding}`, {
    hint: 'Set --cert and --key to a valid client certificate from the CA in etcd’s --trusted-ca-file.',
  });
}

function wrongPort(url: string, purpose: string): EtcdAccessError {
  return new EtcdAccessError('wrong-port', `${url} is etcd’s port for ${purpose}`, {
    hint: CLIENT_PORT_HINT,
  });
}

export function notEtcd(url: string): EtcdAccessError {
  return new EtcdAccessError('not-etcd', `the server at ${url} is not etcd`, { hint: CLIENT_PORT_HINT });
}
