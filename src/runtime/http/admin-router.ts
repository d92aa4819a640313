import { readBody } from '../../base/body.ts';
import { command, type Message, sentences } from '../../base/message.ts';
import { HttpTransportError } from '../../base/ports.ts';
import { TOKEN_HEADER } from '../../protocol/api/token-header.ts';
import { IMAGE_LAYOUT } from '../../protocol/image-layout.ts';
import { createHttpTransport, type HttpTransportOptions, reasonOf } from './http-transport.ts';
import { SchedulerClientError, type SchedulerRoute } from './scheduler-client.ts';

export interface DcosCluster {
  /** The Admin Router's URL, without a trailing slash. */
  readonly url: string;
  /** The user's DC/OS token, or `null` if the user is not logged in. */
  readonly login: string | null;
  readonly tls: HttpTransportOptions;
}

/** Cosmos may have to download its repositories first. The Admin Router gives up after 60 seconds. */
const TIMEOUT_MS = 65_000;
const RESPONSE_BYTES_MAX = 8 * 1024 * 1024;

/** Uses absolute paths, because Mesos does not pass the image's PATH to `dcos task exec`. */
const IN_TASK = `dcos task exec <scheduler task> ${IMAGE_LAYOUT.node} ${IMAGE_LAYOUT.entry} <command>`;
export const FIND_SERVICE =
  'Run dcos package list to see the installed services, and select one with --name.';

/**
 * Creates the route to a scheduler behind DC/OS's Admin Router.
 * @param service a valid framework name, such as `etcd` or `/team/etcd`
 */
export function adminRouterRoute({ url, login, tls }: DcosCluster, service: string): SchedulerRoute {
  const id = service.replace(/^\//, '');
  return {
    base: `${url}/service/${id}`,
    tls,
    headers: (token) => ({
      ...(login === null ? {} : { authorization: `token=${login}` }),
      ...(token === null ? {} : { [TOKEN_HEADER]: token }),
    }),
    hints: {
      unreachable:
        'Check your network connection and the cluster’s address (dcos config show core.dcos_url).',
      untrusted: 'Trust the cluster’s CA with dcos config set core.ssl_verify <CA file>.',
      401: 'Set ETCD_MESOS_API_TOKEN to the service’s API token, or use --config or --token-file.',
      403: `Set the package option service.api_token or service.api_token_secret, or run the command in the scheduler’s task:\n${IN_TASK}`,
    },
    proxyError: (status, method) => routerError(id, status, method),
  };
}

interface DcosRequest {
  readonly method: 'GET' | 'POST';
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string;
  readonly timeoutMs?: number;
}

interface NoResponse {
  readonly reason: string;
  readonly cause: unknown;
  readonly hint: Message;
  readonly mayHaveArrived: boolean;
}

/** Sends a request with the user's login to a component of DC/OS. If there is no response, throws `errorOf(…)`. */
export async function askDcos(
  cluster: DcosCluster,
  { path, timeoutMs = TIMEOUT_MS, ...request }: DcosRequest,
  errorOf: (failure: NoResponse) => Error,
): Promise<{ readonly status: number; readonly text: string }> {
  const { headers, hints } = adminRouterRoute(cluster, '');
  try {
    const { status, body } = await createHttpTransport(cluster.tls).request({
      ...request,
      url: cluster.url + path,
      headers: { ...headers(null), ...request.headers },
      signal: AbortSignal.timeout(timeoutMs),
    });
    return { status, text: (await readBody(body, RESPONSE_BYTES_MAX)).text };
  } catch (cause) {
    const failure = cause instanceof HttpTransportError ? cause : null;
    const reason =
      failure?.code === 'aborted'
        ? `no response within ${timeoutMs / 1000} s`
        : reasonOf(failure?.cause ?? cause);
    const trustHint = failure?.code === 'untrusted' ? hints.untrusted : undefined;
    throw errorOf({
      reason,
      cause,
      hint: trustHint ?? hints.unreachable,
      mayHaveArrived: trustHint === undefined,
    });
  }
}

/** Advice for an unexpected response from a component of DC/OS. */
export function hintForStatus(status: number): string {
  return status >= 500
    ? 'That part of DC/OS is down or restarting, as it is while ZooKeeper is unavailable. Running tasks go on. Try again later.'
    : 'Check that core.dcos_url is the cluster’s https:// URL.';
}

export function notLoggedIn(): SchedulerClientError {
  return new SchedulerClientError(
    'not-logged-in',
    'you are not logged in to DC/OS, or your login has expired',
    {
      hint: 'Run dcos auth login.',
    },
  );
}

function routerError(service: string, status: number, method: string): SchedulerClientError | null {
  if (status === 401) return notLoggedIn();
  // The Admin Router checks permissions first, so a 403 can also mean that the service does not exist.
  if (status === 403) {
    return new SchedulerClientError('unreachable', `DC/OS denies you access to the service ${service}`, {
      hint: `Ask an administrator for the permission "dcos:adminrouter:service:${service} full".\n${FIND_SERVICE}`,
    });
  }
  if (status === 404) {
    return new SchedulerClientError('unreachable', `DC/OS has no running service named ${service}`, {
      hint: `${FIND_SERVICE}\nIf the scheduler is still starting, try again in a minute.`,
    });
  }
  if (status >= 500) {
    const caution =
      method === 'GET'
        ? ''
        : sentences`\nThe command may have been executed. Check ${command('status')} before you retry.`;
    const message = `DC/OS cannot reach the scheduler of ${service} (status ${status})`;
    return new SchedulerClientError('unreachable', message, {
      hint: sentences`The scheduler may still be starting. Try again in a minute, or run dcos marathon app show /${service}.${caution}`,
    });
  }
  if (status >= 300 && status < 400) {
    return new SchedulerClientError('not-a-scheduler', `DC/OS responded with a redirect (status ${status})`, {
      hint: 'Redirects are not followed, to protect your login. Check that core.dcos_url is the cluster’s https:// URL.',
    });
  }
  return null;
}
