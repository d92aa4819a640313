import { hasPort, parseHttpAddress, portOf } from '../../base/http-address.ts';
import { type OptionKind, pathKind, splitList } from './option-kinds.ts';
import { etcdctl, option } from './option-spec.ts';

const CLIENT_PORT = 2379;
const ENDPOINTS_MAX = 16;

/** An endpoint without a scheme stays so, because its scheme depends on the other options. */
function parseEndpoint(text: string): string | null {
  const url = parseHttpAddress(text, CLIENT_PORT);
  if (url?.pathname !== '/') return null;

  const address = `${url.hostname}:${hasPort(text) ? portOf(url) : CLIENT_PORT}`;
  return text.includes('://') ? `${url.protocol}//${address}` : address;
}

const endpointsKind: OptionKind<readonly string[]> = {
  name: 'URLs',
  isList: true,
  accepts: `a comma-separated list of up to ${ENDPOINTS_MAX} client addresses, such as https://10.0.0.1:2379 or 10.0.0.1:2379`,
  schema: { type: 'string' },
  parse: (text) => {
    if (/(^|,)\s*unixs?:/.test(text)) return { problem: 'Unix sockets are not supported' };

    const parts = splitList(text);
    const endpoints = parts.flatMap((part) => parseEndpoint(part) ?? []);
    return endpoints.length === parts.length && parts.length <= ENDPOINTS_MAX ? { value: endpoints } : null;
  },
  format: (value) => value.join(','),
};

/** etcdctl's `--user` also takes `name:password`, which other users of the machine could read. */
const userKind: OptionKind<string> = {
  name: 'text',
  accepts: 'the name of a user of etcd',
  schema: { type: 'string' },
  parse: (text) => {
    if (text.includes(':')) return { problem: 'the password belongs in --etcd-password-file' };
    return text.trim() === '' ? null : { value: text };
  },
  isSecret: (text) => text.includes(':'),
  format: (value) => value,
};

/** How to reach an etcd that somebody else runs. The first four are etcdctl's. */
export const ETCD_ACCESS_OPTIONS = {
  endpoints: option({
    name: 'endpoints',
    group: 'usual',
    kind: endpointsKind,
    about:
      'Client addresses of etcd 3.4 or later. One without a scheme uses TLS if --cacert or --cert is set.',
    aliases: [etcdctl('ETCDCTL_ENDPOINTS')],
  }),
  cacert: option({
    name: 'cacert',
    group: 'usual',
    kind: pathKind,
    whenAbsent: 'the system’s CAs',
    about: 'PEM file with the CA of the etcd at --endpoints.',
    aliases: [etcdctl('ETCDCTL_CACERT')],
  }),
  cert: option({
    name: 'cert',
    group: 'usual',
    kind: pathKind,
    whenAbsent: 'etcd asks for no certificate',
    about: 'PEM file with a client certificate for the etcd at --endpoints.',
    aliases: [etcdctl('ETCDCTL_CERT')],
  }),
  key: option({
    name: 'key',
    group: 'usual',
    kind: pathKind,
    whenAbsent: 'the key is in --cert',
    about: 'PEM file with the key of --cert, without a passphrase.',
    aliases: [etcdctl('ETCDCTL_KEY')],
  }),
  etcdUser: option({
    name: 'etcd-user',
    group: 'login',
    kind: userKind,
    whenAbsent: 'root',
    about: 'The user of etcd whose password is in --etcd-password-file. It needs the role root.',
  }),
};

/** The values of {@link ETCD_ACCESS_OPTIONS}, and of `--etcd-password-file`. */
export interface EtcdAccessOptions {
  readonly endpoints: readonly string[];
  readonly cacert: string | null;
  readonly cert: string | null;
  readonly key: string | null;
  readonly etcdUser: string | null;
  readonly etcdPasswordFile: string | null;
}

/** Gives each endpoint the scheme that etcdctl would use. */
export function endpointUrls({
  endpoints,
  cacert,
  cert,
}: Pick<EtcdAccessOptions, 'endpoints' | 'cacert' | 'cert'>): readonly string[] {
  const scheme = cacert === null && cert === null ? 'http' : 'https';
  const urls = endpoints.map((endpoint) => (endpoint.includes('://') ? endpoint : `${scheme}://${endpoint}`));
  return [...new Set(urls)];
}
