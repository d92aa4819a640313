import * as z from 'zod';
import { assess } from '../../assessment/assess.ts';
import { hostPort, withoutBrackets } from '../../base/http-address.ts';
import { command, readMessage, sentences } from '../../base/message.ts';
import {
  MOVE_DETAILS_HEADER,
  MOVE_REPORT_HEADER,
  PROXY_REPORT_HEADER,
  PROXY_USER_HEADER,
  parseMoveDetails,
  parseMoveReport,
  parseProxyReport,
  reportableUser,
} from '../../protocol/api/proxy-report.ts';
import type { PublishedMember, PublishedView } from '../../protocol/api/view.ts';
import { DISCOVERY, discoveryDomainOf, vipOf } from '../../protocol/dns-names.ts';
import type { MovingProxy } from '../../reconcile/recovery/requests.ts';
import type { ProxyReports } from '../view/proxy-reports.ts';
import { isOldServing } from './api-health.ts';
import {
  type ApiContext,
  type ApiRoute,
  json,
  problem,
  status,
  validNamesHint,
  withMembers,
  withView,
} from './api-routes.ts';

/**
 * The endpoints under `/v1/endpoints`. The `etcd-servers` endpoint returns a value for `kube-apiserver --etcd-servers`.
 */
const ENDPOINT_NAMES = ['client', 'etcd-servers', 'peer'] as const;

export interface EndpointSource {
  readonly view: () => PublishedView | null;
  /** Default: what proxies report is ignored. */
  readonly noteProxy?: ProxyReports['note'];
  readonly noteMovingProxy?: (proxy: MovingProxy) => void;
}

export function endpointRoutes({ view, noteProxy, noteMovingProxy }: EndpointSource): readonly ApiRoute[] {
  return [
    status(
      '/v1/endpoints',
      'the endpoint names; empty until the cluster has formed',
      withMembers(view, (context, current) =>
        json(context, current.endpoints.client.length > 0 ? ENDPOINT_NAMES : []),
      ),
    ),
    status(
      '/v1/endpoints/:name',
      'the addresses of an endpoint. The etcd-servers endpoint returns plain text for kube-apiserver --etcd-servers',
      withView(view, (context, current) => {
        const name = context.req.param('name') ?? '';
        if (!ENDPOINT_NAMES.some((known) => known === name)) {
          return problem(context, 404, `Endpoint ${name} not found`, validNamesHint(ENDPOINT_NAMES));
        }
        const report = parseProxyReport(context.req.header(PROXY_REPORT_HEADER));
        if (report !== null)
          noteProxy?.({
            ...report,
            user: reportableUser(context.req.header(PROXY_USER_HEADER)),
            address: originOf(context),
            isServing: assess(current).isServing || isOldServing(current),
          });
        const moving = current.move && parseMoveReport(context.req.header(MOVE_REPORT_HEADER));
        if (report && moving)
          noteMovingProxy?.({
            ...moving,
            details: parseMoveDetails(context.req.header(MOVE_DETAILS_HEADER)),
            id: report.id,
            address: originOf(context) ?? 'an unknown address',
          });
        if (current.endpoints.client.length === 0) return notFormed(context, current);
        if (name === 'etcd-servers') return context.text(`${current.endpoints.client.join(',')}\n`);
        const urls = name === 'peer' ? current.endpoints.peer : current.endpoints.client;
        return json(context, {
          address: urls.map(hostAndPort),
          dns: urls.map((url) => dnsName(url, current.members)),
          url: urls,
          ...(name === 'client' && current.endpoints.secure ? { secureUrl: current.endpoints.secure } : {}),
          ...discoveryOf(name, current),
          ...(name === 'client' && current.endpointView !== null ? { view: current.endpointView } : {}),
        });
      }),
    ),
  ];
}

const addressSchema = z.union([z.ipv4(), z.ipv6()]);

/** The caller's IP address, also if a standby or a load balancer has forwarded the request. Not verified. */
function originOf({ req, env }: ApiContext): string | null {
  const address = req.header('x-forwarded-for')?.split(',')[0] ?? env.remoteAddress;
  return addressSchema.safeParse(address?.replace(/^::ffff:/, '')).data ?? null;
}

/** Returns the endpoint's DNS names. The client VIP exists only on DC/OS. */
function discoveryOf(
  name: string,
  { framework, endpoints }: PublishedView,
): { readonly srv: string; readonly vip?: string } {
  const domain = discoveryDomainOf(framework.name);
  if (name === 'peer') return { srv: `_${DISCOVERY.server}._tcp.${domain}` };
  const service = endpoints.client.every((url) => url.startsWith('https:'))
    ? DISCOVERY.tlsClient
    : DISCOVERY.client;
  return { srv: `_${service}._tcp.${domain}`, vip: vipOf(framework.name) };
}

function notFormed(context: ApiContext, view: PublishedView): Response {
  if (view.uninstall?.done === true) {
    const message = 'the service is uninstalled, so it has no endpoints';
    const hint = sentences`For a new cluster, run ${command('uninstall --forget')}.`;
    return problem(context, 503, message, hint);
  }
  const [blocked] = view.blocked;
  const why = blocked === undefined ? '' : sentences`: ${readMessage(blocked)}`;
  return problem(
    context,
    503,
    sentences`the cluster has not formed yet, so it has no endpoints${why}`,
    sentences`Try again later. To follow the progress, run ${command('status')} or check /v1/health.`,
  );
}

const hostAndPort = (url: string): string => new URL(url).host;

/** Returns `host:port`, using the agent's host name instead of its IP address if the name is known. */
function dnsName(url: string, members: readonly PublishedMember[]): string {
  const { hostname, port } = new URL(url);
  const host = withoutBrackets(hostname);
  // Match the port too, because several agents may share one IP address.
  const member = members.find(
    (entry) => entry.host === host && Object.values(entry.ports ?? {}).includes(Number(port)),
  );
  return hostPort(member?.hostname ?? host, Number(port));
}
