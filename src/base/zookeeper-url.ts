import { hostPort } from './http-address.ts';

/** A ZooKeeper ensemble and a path in it, such as `zk://10.0.0.1:2181,10.0.0.2:2181/mesos`. */
export interface ZooKeeperUrl {
  readonly servers: readonly { readonly host: string; readonly port: number }[];
  /** An absolute path without a trailing slash, or `/` for the root. */
  readonly path: string;
}

const PORT_DEFAULT = 2181;
const SERVERS_MAX = 15;
const PATH_LENGTH_MAX = 512;
/** Matches one path component. Only printable ASCII is allowed, although ZooKeeper accepts more characters. */
const PATH_PART = /^(?!\.\.?$)[\x21-\x7e]+$/;
const HOST = /^(\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9._-]{1,253})$/;

export function isZooKeeperUrl(text: string): boolean {
  return /^zk:\/\//i.test(text.trim());
}

/** Returns `null` if the URL is invalid or contains credentials. Credentials must be supplied in a file. */
export function parseZooKeeperUrl(text: string): ZooKeeperUrl | null {
  const match = /^zk:\/\/([^/@\s]+)(\/\S*)?$/i.exec(text.trim());
  const servers = match?.[1]?.split(',').map(parseServer) ?? [];
  const path = (match?.[2] ?? '/').replace(/\/+$/, '');
  if (match === null || servers.length > SERVERS_MAX || path.length > PATH_LENGTH_MAX) return null;
  if (
    path !== '' &&
    !path
      .slice(1)
      .split('/')
      .every((part) => PATH_PART.test(part))
  )
    return null;
  const known = servers.filter((server) => server !== null);
  return known.length === servers.length ? { servers: known, path: path === '' ? '/' : path } : null;
}

/** The inverse of {@link parseZooKeeperUrl}. */
export function formatZooKeeperUrl({ servers, path }: ZooKeeperUrl): string {
  return `zk://${servers.map(({ host, port }) => hostPort(host, port)).join(',')}${path === '/' ? '' : path}`;
}

function parseServer(text: string): ZooKeeperUrl['servers'][number] | null {
  const [, host = '', port = String(PORT_DEFAULT)] = /^(\[[^\]]*\]|[^:]*)(?::(\d{1,5}))?$/.exec(text) ?? [];
  if (!HOST.test(host) || Number(port) < 1 || Number(port) > 65_535) return null;
  return { host: host.replace(/^\[|\]$/g, ''), port: Number(port) };
}
