import { isIP } from 'node:net';
import { Option } from 'commander';
import { hostPort, isLoopback, parseHttpAddress } from '../../base/http-address.ts';
import { STATUS_PORT } from '../../protocol/api/proxy-status.ts';
import { type Endpoint, urlOf } from '../../protocol/launch.ts';
import { MOVE_KEYS } from '../../protocol/options/move-options.ts';
import { OPTION_HEADINGS } from '../../protocol/options/option-headings.ts';
import {
  credentialKind,
  hostKind,
  integerKind,
  mastersKind,
  type OptionKind,
  pathKind,
  splitList,
  textKind,
} from '../../protocol/options/option-kinds.ts';
import { type OptionSpec, option } from '../../protocol/options/option-spec.ts';
import { OPTIONS, optionSpec } from '../../protocol/options/options.ts';
import type { MoveOptions } from '../../runtime/http/old-etcd.ts';
import type { LogLevel } from '../../runtime/log/logger.ts';
import { type ListenAddress, SOCKET_PATH_BYTES_MAX } from '../../runtime/proxy/client-listeners.ts';
import type { ProxyRoleOptions } from '../../runtime/proxy/proxy-role.ts';
import { RowOption } from '../common/option-rows.ts';
import { addressKind } from '../common/scheduler-flags.ts';

type Environment = Readonly<Record<string, string | undefined>>;

export interface ProxyFlags extends Partial<MoveOptions> {
  readonly frameworkName?: string;
  readonly master?: readonly string[];
  readonly scheduler?: readonly string[];
  readonly discoverySrv?: string;
  readonly dnsServers?: readonly string[];
  readonly listenClientUrls?: readonly ListenAddress[];
  readonly socketGroup?: string;
  readonly proxyTokenFile?: string;
  readonly listenMetricsUrls?: Endpoint;
  readonly dataDir?: string;
  readonly oneEpoch?: string;
  readonly zone?: string;
  readonly maxConnections?: number;
  readonly allowOrigins?: readonly string[];
  readonly principal?: string;
  readonly secretFile?: string;
  readonly serviceAccountFile?: string;
  readonly masterCaFile?: string;
  readonly logLevel?: LogLevel;
  /** About the options themselves. */
  readonly warnings?: readonly string[];
}

const DEFAULT_NAME = 'etcd';
const DEFAULT_MASTER = 'http://127.0.0.1:5050';
const DEFAULT_CONNECTIONS = 20_000;
const LIST_MAX = 16;

/** Flags that no longer have any effect. They come from the 2015 `etcd-mesos-proxy` and its logging library. */
const RETIRED = [
  'etcd-bin <path>',
  'v <level>',
  'vmodule <list>',
  'log_dir <path>',
  'log_backtrace_at <line>',
  'stderrthreshold <level>',
  'logtostderr [flag]',
  'alsologtostderr [flag]',
];

export const groupKind: OptionKind<string> = textKind(
  /^\w[\w.-]{0,63}$/,
  'the name or the number of a group',
);

const listenKind = listKind(
  'URLs',
  'URLs with a port from 0 to 65535 and no path, such as http://127.0.0.1:2379, or of socket files in at most ' +
    `${SOCKET_PATH_BYTES_MAX} bytes, such as unix:///run/etcd.sock, or unix://etcd.sock in the working directory`,
  (text) => (/^unix:/i.test(text) ? parseSocketUrl(text) : parseListenUrl(text)),
);
const schedulersKind = listKind('URLs', 'addresses, such as http://10.0.0.1:23400', parseScheduler);
const dnsServersKind = listKind(
  'addresses',
  'IP addresses, such as 10.0.0.2 or 10.0.0.2:8053',
  parseDnsServer,
);
const originsKind = listKind(
  'origins',
  'origins without a path, such as https://admin.example:8443, or *',
  parseOrigin,
);
const domainKind = kindOf(
  'domain',
  'a domain, such as etcd.mesos, without _etcd-client._tcp in front',
  parseDomain,
);
const statusKind = kindOf(
  'URL',
  `one http:// URL with a port, such as http://127.0.0.1:${STATUS_PORT}`,
  (text) => (/^\s*https:|,/i.test(text) ? null : parseListenUrl(text.trim())),
);

type Row = readonly [name: string, kind: OptionKind<unknown>, about: string, whenAbsent?: string];

/** The proxy's rows, by their headings in `--help`. */
const ROWS: Readonly<Record<string, readonly Row[]>> = {
  [OPTION_HEADINGS.usual]: [
    ['framework-name', OPTIONS.frameworkName.kind, 'Mesos framework name of the cluster', DEFAULT_NAME],
    [
      'master',
      mastersKind,
      'Mesos masters, or their zk:// address',
      `${DEFAULT_MASTER}, unless --scheduler or --discovery-srv is set`,
    ],
    [
      'listen-client-urls',
      listenKind,
      'Where etcd clients connect, such as unix:///run/etcd.sock',
      'the former address; for a new proxy http://127.0.0.1:2379, or with a certificate <framework-name>.sock in --data-dir',
    ],
    [
      'proxy-token-file',
      pathKind,
      'File with an API token of the role proxy. The proxy then holds the certificate for a cluster with TLS',
    ],
    [
      'data-dir',
      pathKind,
      'Directory that stores the last known member list and the certificate',
      '~/.local/state/etcd-mesos',
    ],
  ],
  'Other ways to find the members:': [
    ['scheduler', schedulersKind, 'Addresses of the schedulers’ API'],
    ['discovery-srv', domainKind, 'Domain of the SRV records', '<framework-name>.mesos, with --master'],
    ['dns-servers', dnsServersKind, 'DNS servers for the SRV records', 'those of the system'],
  ],
  'Clients:': [
    ['socket-group', groupKind, 'Group that may use the Unix sockets', 'only the proxy’s user and root may'],
    [
      'zone',
      textKind(/^.{1,256}$/, 'up to 256 characters'),
      'Prefer members in this zone',
      'the zone of a member on this host',
    ],
    [
      'max-connections',
      integerKind(1, 1_000_000),
      'Maximum number of client connections',
      `${DEFAULT_CONNECTIONS}`,
    ],
    [
      'allow-origins',
      originsKind,
      'Web pages that may use etcd, such as https://admin.example, or * for all',
      'none',
    ],
    [
      'one-epoch',
      pathKind,
      'Serve only the epoch in this file, which the proxy creates, and exit with 15 after a recovery or a restore',
      'follow every epoch',
    ],
  ],
  'Metrics and the log:': [
    [
      'listen-metrics-urls',
      statusKind,
      'One address for /livez, /readyz, /metrics and the status',
      `127.0.0.1:${STATUS_PORT}, or a client port other than 2379 plus 2`,
    ],
    ['log-level', OPTIONS.logLevel.kind, 'debug, info, warn, error or silent', 'info'],
  ],
  [OPTION_HEADINGS.mesos]: [
    [
      'principal',
      OPTIONS.principal.kind,
      'The proxy’s own Mesos principal, if reading from the master needs one',
    ],
    ['secret-file', pathKind, 'File with the secret of that principal'],
    ['service-account-file', credentialKind, 'File with the proxy’s own DC/OS service account'],
    ['master-ca-file', pathKind, 'CA certificates for HTTPS connections to the masters'],
  ],
  [OPTION_HEADINGS.move]: MOVE_KEYS.map(optionSpec).map(({ name, kind, about }) => [name, kind, about]),
};

export function proxyOptions(): readonly Option[] {
  const options = Object.entries(ROWS).flatMap(([heading, rows]) =>
    rows.map(([name, kind, about, whenAbsent]) => {
      const spec: OptionSpec<unknown> = option({
        name,
        group: 'usual',
        kind,
        about,
        whenAbsent: whenAbsent ?? 'none',
      });
      return new RowOption(spec, whenAbsent ? `${about} (default: ${whenAbsent})` : about).helpGroup(heading);
    }),
  );
  return [...options, ...RETIRED.map((flags) => new Option(`--${flags}`).hideHelp())];
}

/** Returns why the flags cannot be combined, or `null`. */
export function conflictIn(flags: ProxyFlags): string | null {
  return tokenConflictIn(flags) ?? secretConflictIn(flags);
}

function tokenConflictIn(flags: ProxyFlags): string | null {
  const lender = flags.proxyTokenFile
    ? '--proxy-token-file'
    : flags.moveFromCertificateFile && '--move-from-certificate-file';
  if (!lender) return null;
  if (flags.discoverySrv !== undefined && flags.master === undefined && flags.scheduler === undefined)
    return `${lender} needs --master or --scheduler, because DNS does not name the scheduler`;
  const exposed = flags.listenClientUrls
    ?.filter((address) => 'host' in address)
    .find(({ scheme, host }) => scheme !== 'https' && !isLoopback(host));
  if (exposed === undefined) return null;
  return `with ${lender}, ${urlOf(exposed)} would open the cluster to the network; use unix://, a loopback address, or https:// for clients that have their own certificates`;
}

function secretConflictIn({ principal, secretFile, serviceAccountFile }: ProxyFlags): string | null {
  if (secretFile === undefined) return null;
  if (serviceAccountFile !== undefined) return '--secret-file cannot be used with --service-account-file';
  return principal === undefined ? '--secret-file needs --principal' : null;
}

export function roleOptionsOf(flags: ProxyFlags, environment: Environment): ProxyRoleOptions {
  const hasOtherSource = flags.scheduler !== undefined || flags.discoverySrv !== undefined;
  const masterUrls = flags.master ?? (hasOtherSource ? [] : [DEFAULT_MASTER]);
  return {
    frameworkName: flags.frameworkName ?? (masterUrls.length > 0 ? DEFAULT_NAME : null),
    masterUrls,
    schedulers: flags.scheduler ?? [],
    discoverySrv: flags.discoverySrv ?? null,
    dnsServers: flags.dnsServers ?? [],
    listen: flags.listenClientUrls ?? null,
    socketGroup: flags.socketGroup,
    tokenFile: flags.proxyTokenFile ?? null,
    statusAddress: flags.listenMetricsUrls ?? null,
    dataDir: flags.dataDir ?? null,
    epochFile: flags.oneEpoch,
    zone: flags.zone ?? null,
    connectionsMax: flags.maxConnections ?? DEFAULT_CONNECTIONS,
    allowedOrigins: flags.allowOrigins ?? [],
    principal: flags.principal ?? null,
    secretFile: flags.secretFile ?? null,
    serviceAccount: flags.serviceAccountFile ?? null,
    masterCaFile: flags.masterCaFile ?? null,
    moveFrom: flags.moveFrom ?? null,
    moveFromCaFile: flags.moveFromCaFile ?? null,
    moveFromCertificateFile: flags.moveFromCertificateFile ?? null,
    moveFromKeyFile: flags.moveFromKeyFile ?? null,
    logLevel: flags.logLevel ?? 'info',
    sandbox: environment['MESOS_SANDBOX'],
  };
}

/** Rewrites Go-style flags such as `-master` to `--master`. */
export function withTwoDashes(words: readonly string[]): readonly string[] {
  const names = proxyOptions().map((one) => one.name());
  return words.map((word) => (names.includes(/^-([^=]+)/.exec(word)?.[1] ?? '') ? `-${word}` : word));
}

/** @param parse returns `null` for an invalid text */
function kindOf<T>(name: string, accepts: string, parse: (text: string) => T | null): OptionKind<T> {
  return {
    name,
    accepts,
    schema: { type: 'string' },
    parse: (text) => {
      const value = parse(text);
      return value === null ? null : { value };
    },
    format: (value) => JSON.stringify(value),
  };
}

/** A comma-separated list, whose repeated entries are dropped. */
function listKind<T>(
  name: string,
  entries: string,
  parse: (text: string) => T | null,
): OptionKind<readonly T[]> {
  const kind = kindOf(name, `a comma-separated list of up to ${LIST_MAX} ${entries}`, (text) => {
    const parts = splitList(text);
    const values = parts.map(parse).filter((value) => value !== null);
    if (parts.length > LIST_MAX || values.length < parts.length) return null;

    return [...new Map(values.map((value) => [JSON.stringify(value), value])).values()];
  });
  return { ...kind, isList: true };
}

function parseScheduler(text: string): string | null {
  const parsed = addressKind.parse(text);
  return parsed !== null && 'value' in parsed ? parsed.value : null;
}

/** Returns the origin as a browser would send it. */
function parseOrigin(text: string): string | null {
  if (text === '*') return text;
  const url = /^https?:\/\/[^*]{1,300}$/i.test(text) ? parseHttpAddress(text, 0) : null;
  return url?.pathname === '/' ? url.origin : null;
}

function parseDomain(text: string): string | null {
  const domain = text.trim().replace(/\.$/, '');
  const isDomain = domain.length <= 220 && /^[\w-]{1,63}(\.[\w-]{1,63})*$/.test(domain);
  return isDomain && !domain.startsWith('_etcd-') ? domain : null;
}

function parseDnsServer(text: string): string | null {
  if (isIP(text) !== 0) return text;
  const address = parseHostPort(text);
  return address !== null && isIP(address.host) !== 0 && address.port > 0
    ? hostPort(address.host, address.port)
    : null;
}

function parseListenUrl(text: string): Endpoint | null {
  const [, scheme = 'http', rest = ''] = /^(?:(https?):\/\/)?(.*?)\/?$/is.exec(text) ?? [];
  const address = parseHostPort(rest);
  return address && { scheme: scheme.toLowerCase() === 'https' ? 'https' : 'http', ...address };
}

/** Reads the path as etcd's clients do: `unix:///run/etcd.sock` is absolute, and `unix://etcd.sock` is relative. */
function parseSocketUrl(text: string): ListenAddress | null {
  const path = text.replace(/^unix:(\/\/)?/i, '');
  return /[^/]$/.test(path) && Buffer.byteLength(path) <= SOCKET_PATH_BYTES_MAX ? { path } : null;
}

function parseHostPort(text: string): { readonly host: string; readonly port: number } | null {
  const [, name = '', port] = /^(\[.*\]|[^:]*):(\d{1,5})$/.exec(text) ?? [];
  const host = hostKind.parse(name);
  if (host === null || !('value' in host) || Number(port) > 65_535) return null;
  // Treat `localhost` as 127.0.0.1, because etcd, like other Go programs, prefers IPv4 when it listens on that name.
  return { host: host.value === 'localhost' ? '127.0.0.1' : host.value, port: Number(port) };
}
