import { isIP } from 'node:net';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { baseOf, hostPort, isLoopback, parseHttpAddress } from '../../base/http-address.ts';
import { defaultStatusPort } from '../../protocol/api/proxy-status.ts';
import { type Endpoint, urlOf } from '../../protocol/launch.ts';
import { MOVE_KEYS } from '../../protocol/options/move-options.ts';
import { OPTION_HEADINGS } from '../../protocol/options/option-headings.ts';
import {
  credentialKind,
  hostKind,
  mastersKind,
  splitList,
  textKind,
} from '../../protocol/options/option-kinds.ts';
import { OPTIONS, optionSpec, variableOf } from '../../protocol/options/options.ts';
import type { MoveOptions } from '../../runtime/http/old-etcd.ts';
import type { LogLevel } from '../../runtime/log/logger.ts';
import { type ListenAddress, SOCKET_PATH_BYTES_MAX } from '../../runtime/proxy/client-listeners.ts';
import type { ProxyRoleOptions } from '../../runtime/proxy/proxy-role.ts';
import { integerParser, parsePath, parserOf } from '../common/option-values.ts';
import { API_PORT } from '../common/scheduler-flags.ts';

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
  readonly maxConnections: number;
  readonly allowOrigins?: readonly string[];
  readonly principal?: string;
  readonly secretFile?: string;
  readonly serviceAccountFile?: string;
  readonly masterCaFile?: string;
  readonly logLevel: LogLevel;
}

const DEFAULT_NAME = 'etcd';
const DEFAULT_MASTER = 'http://127.0.0.1:5050';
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

export const parseGroup: (text: string) => string = parserOf(
  textKind(/^\w[\w.-]{0,63}$/, 'the name or the number of a group'),
);

function option<T>(flags: string, about: string, parse: (text: string, earlier?: T) => T): Option {
  return new Option(flags, about).argParser(parse);
}

function group(heading: string, options: readonly Option[]): readonly Option[] {
  return options.map((one) => one.helpGroup(heading));
}

export function proxyOptions(environment: Environment): readonly Option[] {
  const options = createOptions().map((one) => {
    const variable = variableOf(one.name());
    // Ignore an empty variable, because deployment templates leave the variables of unset options empty.
    return (environment[variable] ?? '') === '' ? one : one.env(variable);
  });
  return [...options, ...RETIRED.map((flags) => new Option(`--${flags}`).hideHelp())];
}

function createOptions(): readonly Option[] {
  return [
    option(
      '--framework-name <name>',
      `Mesos framework name of the cluster (default: ${DEFAULT_NAME})`,
      parserOf(OPTIONS.frameworkName.kind),
    ),
    option(
      '--master <urls>',
      `Mesos masters, or their zk:// address (default: ${DEFAULT_MASTER}, unless --scheduler or --discovery-srv is set)`,
      parserOf(mastersKind),
    ),
    option(
      '--listen-client-urls <urls>',
      'Where etcd clients connect, such as unix:///run/etcd.sock (default: the former address; for a new proxy http://127.0.0.1:2379, or with a certificate <framework-name>.sock in --data-dir)',
      listOf((text) => (/^unix:/i.test(text) ? parseSocketUrl(text) : parseListenUrl(text))),
    ),
    option(
      '--proxy-token-file <path>',
      'File with an API token of the role proxy. The proxy then holds the certificate for a cluster with TLS',
      parsePath,
    ),
    option(
      '--data-dir <path>',
      'Directory that stores the last known member list and the certificate (default: ~/.local/state/etcd-mesos)',
      parsePath,
    ),
    ...group('Other ways to find the members:', [
      option('--scheduler <urls>', 'Addresses of the schedulers’ API', growingListOf(parseScheduler)),
      option(
        '--discovery-srv <domain>',
        'Domain of the SRV records (default with --master: <framework-name>.mesos)',
        parseDomain,
      ),
      option(
        '--dns-servers <addresses>',
        'DNS servers for the SRV records (default: those of the system)',
        growingListOf(parseDnsServer),
      ),
    ]),
    ...group('Clients:', clientOptions()),
    ...group('Metrics and the log:', [
      option(
        '--listen-metrics-urls <url>',
        'One address for /livez, /readyz, /metrics and the status (default: 127.0.0.1, the first client port plus 2)',
        parseStatusUrl,
      ),
      option(
        '--log-level <level>',
        'debug, info, warn, error or silent',
        parserOf(OPTIONS.logLevel.kind),
      ).default('info'),
    ]),
    ...group(OPTION_HEADINGS.mesos, [
      option(
        '--principal <name>',
        'The proxy’s own Mesos principal, if reading from the master needs one',
        parserOf(OPTIONS.principal.kind),
      ),
      option('--secret-file <path>', 'File with the secret of that principal', parsePath),
      option(
        '--service-account-file <path>',
        'File with the proxy’s own DC/OS service account',
        parserOf(credentialKind),
      ),
      option('--master-ca-file <path>', 'CA certificates for HTTPS connections to the masters', parsePath),
    ]),
    ...group(
      OPTION_HEADINGS.move,
      MOVE_KEYS.map(optionSpec).map(({ name, kind, about }) =>
        option(`--${name} <${kind.name.toLowerCase()}>`, about, parserOf(kind)),
      ),
    ),
  ];
}

function clientOptions(): readonly Option[] {
  return [
    option(
      '--socket-group <group>',
      'Group that may use the Unix sockets (default: only the proxy’s user and root may)',
      parseGroup,
    ),
    option(
      '--zone <name>',
      'Prefer members in this zone (default: the zone of a member on this host)',
      parserOf(textKind(/^.{1,256}$/, 'up to 256 characters')),
    ),
    option(
      '--max-connections <count>',
      'Maximum number of client connections',
      integerParser(1, 1_000_000),
    ).default(20_000),
    option(
      '--allow-origins <origins>',
      'Web pages that may use etcd, such as https://admin.example, or * for all (default: none)',
      listOf(parseOrigin),
    ),
    option(
      '--one-epoch <path>',
      'Serve only the epoch in this file, which the proxy creates, and exit with 15 after a recovery or a restore (default: follow every epoch)',
      parsePath,
    ),
  ];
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

export type LastLists = Partial<Pick<ProxyRoleOptions, 'masterUrls' | 'schedulers'>>;

/** Returns an object that has the last `--master` and `--scheduler` alone, once the command line has been parsed. */
export function watchLastLists(command: Command): LastLists {
  const last: { masterUrls?: readonly string[]; schedulers?: readonly string[] } = {};
  command.on('option:master', (text: string) => {
    last.masterUrls = parserOf(mastersKind)(text);
  });
  command.on('option:scheduler', (text: string) => {
    last.schedulers = listOf(parseScheduler)(text);
  });
  return last;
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
    connectionsMax: flags.maxConnections,
    allowedOrigins: flags.allowOrigins ?? [],
    principal: flags.principal ?? null,
    secretFile: flags.secretFile ?? null,
    serviceAccount: flags.serviceAccountFile ?? null,
    masterCaFile: flags.masterCaFile ?? null,
    moveFrom: flags.moveFrom ?? null,
    moveFromCaFile: flags.moveFromCaFile ?? null,
    moveFromCertificateFile: flags.moveFromCertificateFile ?? null,
    moveFromKeyFile: flags.moveFromKeyFile ?? null,
    logLevel: flags.logLevel,
    sandbox: environment['MESOS_SANDBOX'],
  };
}

export function statusUrlOf({ listenMetricsUrls, listenClientUrls = [] }: ProxyFlags): string {
  return urlOf(listenMetricsUrls ?? { host: '127.0.0.1', port: defaultStatusPort(listenClientUrls) });
}

/** Rewrites Go-style flags such as `-master` to `--master`. */
export function withTwoDashes(words: readonly string[]): readonly string[] {
  const names = proxyOptions({}).map((option) => option.name());
  return words.map((word) => (names.includes(/^-([^=]+)/.exec(word)?.[1] ?? '') ? `-${word}` : word));
}

/** Parses a comma-separated list, and drops repeated entries. */
function listOf<T>(parse: (text: string) => T): (text: string) => readonly T[] {
  return (text) => {
    const parts = splitList(text);
    if (parts.length > LIST_MAX)
      throw new InvalidArgumentError(`It must not have more than ${LIST_MAX} entries.`);

    const values = parts.map((part) => parse(part));
    return [...new Map(values.map((value) => [JSON.stringify(value), value])).values()];
  };
}

/** Adds to the list of an earlier flag. That is only for what the proxy connects to, as it must not open more than meant. */
function growingListOf(
  parse: (text: string) => string,
): (text: string, earlier?: readonly string[]) => readonly string[] {
  return (text, earlier = []) => [...new Set([...earlier, ...listOf(parse)(text)])];
}

function parseScheduler(text: string): string {
  const url = parseHttpAddress(text, API_PORT);
  if (url !== null) return baseOf(url);
  throw new InvalidArgumentError(
    'It must be a comma-separated list of addresses, such as http://10.0.0.1:23400.',
  );
}

/** Returns the origin as a browser would send it. */
function parseOrigin(text: string): string {
  if (text === '*') return text;
  const url = /^https?:\/\/[^*]{1,300}$/i.test(text) ? parseHttpAddress(text, 0) : null;
  if (url?.pathname === '/') return url.origin;
  throw new InvalidArgumentError(
    'It must be * or a comma-separated list of origins without a path, such as https://admin.example:8443.',
  );
}

function parseDomain(text: string): string {
  const domain = text.trim().replace(/\.$/, '');
  if (domain.length <= 220 && /^[\w-]{1,63}(\.[\w-]{1,63})*$/.test(domain) && !domain.startsWith('_etcd-'))
    return domain;
  throw new InvalidArgumentError(
    'It must be a domain, such as etcd.mesos, without _etcd-client._tcp in front.',
  );
}

function parseDnsServer(text: string): string {
  if (isIP(text) !== 0) return text;
  const address = parseHostPort(text);
  if (address !== null && isIP(address.host) !== 0 && address.port > 0)
    return hostPort(address.host, address.port);
  throw new InvalidArgumentError(
    'It must be a comma-separated list of IP addresses, such as 10.0.0.2 or 10.0.0.2:8053.',
  );
}

function parseListenUrl(text: string): Endpoint {
  const [, scheme = 'http', rest = ''] = /^(?:(https?):\/\/)?(.*?)\/?$/is.exec(text) ?? [];
  const address = parseHostPort(rest);
  if (address !== null) return { scheme: scheme.toLowerCase() === 'https' ? 'https' : 'http', ...address };
  throw new InvalidArgumentError(
    'It must be a URL with a port from 0 to 65535 and no path, such as http://127.0.0.1:2379.',
  );
}

/** Reads the path as etcd's clients do: `unix:///run/etcd.sock` is absolute, and `unix://etcd.sock` is relative. */
function parseSocketUrl(text: string): ListenAddress {
  const path = text.replace(/^unix:(\/\/)?/i, '');
  if (/[^/]$/.test(path) && Buffer.byteLength(path) <= SOCKET_PATH_BYTES_MAX) return { path };
  throw new InvalidArgumentError(
    `It must name a socket file in at most ${SOCKET_PATH_BYTES_MAX} bytes, such as unix:///run/etcd.sock, or unix://etcd.sock in the working directory.`,
  );
}

function parseStatusUrl(text: string): Endpoint {
  if (!/^\s*https:|,/i.test(text)) return parseListenUrl(text.trim());
  throw new InvalidArgumentError('It must be one http:// URL, such as http://127.0.0.1:2381.');
}

function parseHostPort(text: string): { readonly host: string; readonly port: number } | null {
  const [, name = '', port] = /^(\[.*\]|[^:]*):(\d{1,5})$/.exec(text) ?? [];
  const host = hostKind.parse(name);
  if (host === null || !('value' in host) || Number(port) > 65_535) return null;
  // Treat `localhost` as 127.0.0.1, because etcd, like other Go programs, prefers IPv4 when it listens on that name.
  return { host: host.value === 'localhost' ? '127.0.0.1' : host.value, port: Number(port) };
}
