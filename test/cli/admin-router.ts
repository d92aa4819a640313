import { request as httpRequest, type IncomingHttpHeaders } from 'node:http';
import { createServer, request as httpsRequest } from 'node:https';
import type { AddressInfo } from 'node:net';
import { pipeline } from 'node:stream';
import { makeCertificates } from '../runtime/certificates.ts';

export const LOGIN = 'a-dcos-login';

/** A stand-in for DC/OS's Admin Router, which serves HTTPS with its own CA. Needs openssl. */
export interface AdminRouter {
  readonly url: string;
  readonly caFile: string;
  /** The variables that the current DC/OS CLI passes to a subcommand. */
  readonly environment: Readonly<Record<string, string>>;
  readonly requests: { readonly line: string; readonly headers: IncomingHttpHeaders }[];
  close(): Promise<void>;
}

/**
 * @param upstream returns the URL of the service's scheduler, or a status for the router to respond with
 * @param cosmos the URL of the package manager
 * @param marathon returns Marathon's answer for a path, or `null` for a 404
 * @param mesos the URL of the Mesos master
 */
export async function startAdminRouter(
  service: string,
  upstream: () => string | number,
  cosmos?: string,
  marathon?: (path: string) => object | null,
  mesos?: string,
): Promise<AdminRouter> {
  const certificates = await makeCertificates('IP:127.0.0.1');
  const { key, certificate: cert, caFile } = certificates;
  const requests: AdminRouter['requests'] = [];
  const prefix = `/service/${service}`;
  const server = createServer({ key, cert }, (request, response) => {
    const { method, url: path = '', headers } = request;
    requests.push({ line: `${method} ${path}`, headers });
    const refuse = (status: number): void => {
      if (response.headersSent) response.destroy();
      else response.writeHead(status, { location: '/elsewhere' }).end(`<html><h1>${status}</h1></html>`);
    };
    if (headers.authorization !== `token=${LOGIN}`) return refuse(401);
    const known = marathon?.(/^\/service\/marathon(.*)/.exec(path)?.[1] ?? '');
    if (known) return void response.end(JSON.stringify(known));
    if (marathon !== undefined && path.startsWith('/service/marathon/')) return refuse(404);
    const routes = [
      [prefix, upstream],
      ['/mesos', () => mesos ?? 404],
    ] as const;
    const [own = '', find = () => cosmos ?? 404] =
      routes.find(([start]) => path.startsWith(`${start}/`)) ?? [];
    const target = find();
    if (typeof target === 'number') return refuse(target);
    // The real router does not verify a service's certificate either.
    const options = {
      method,
      headers: { ...headers, 'x-forwarded-for': '127.0.0.1' },
      agent: false,
      rejectUnauthorized: false,
    };
    const forward = target.startsWith('https:') ? httpsRequest : httpRequest;
    const forwarded = forward(target + path.slice(own.length), options, (answer) => {
      pipeline(answer, response.writeHead(answer.statusCode ?? 502, answer.headers), () => undefined);
    });
    request.pipe(forwarded.on('error', () => refuse(502)));
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return {
    url,
    caFile,
    environment: {
      DCOS_CLI_EXECUTABLE_PATH: 'dcos',
      DCOS_URL: url,
      DCOS_ACS_TOKEN: LOGIN,
      DCOS_TLS_CA_PATH: caFile,
    },
    requests,
    close: async () => {
      await new Promise((resolve) => server.close(resolve).closeAllConnections());
      await certificates.remove();
    },
  };
}
