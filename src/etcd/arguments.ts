import { isLoopback } from '../base/http-address.ts';

/** The etcd settings that are the same for every member of a cluster. */
export interface EtcdTuning {
  readonly heartbeatIntervalMs: number;
  readonly electionTimeoutMs: number;
  readonly quotaBytes: number;
  /** The number of applied entries between two Raft snapshots. */
  readonly snapshotCount: number;
}

/** The absolute paths of etcd's TLS files. */
export interface EtcdTlsFiles {
  /** The key of both `server` and `peer`, which are certificate chains. */
  readonly key: string;
  readonly server: string;
  readonly peer: string;
  readonly ca: string;
  /** In DER format. etcd refuses every connection while this file is missing. */
  readonly revocationList: string;
}

/** The settings for starting etcd. Do not add secrets here, because any local user can read a command line. */
export interface EtcdStart {
  /** The etcd version. The major version is always 3. */
  readonly version: { readonly minor: number; readonly patch: number };
  readonly name: string;
  /** An absolute path. */
  readonly dataDirectory: string;
  /** The absolute path of the WAL directory, or `null` to keep the WAL in the data directory. */
  readonly logDirectory: string | null;
  /** One URL for each address to bind. See {@link listenHosts}. */
  readonly listenPeerUrls: readonly string[];
  readonly listenClientUrls: readonly string[];
  /** The URLs that the member advertises to peers and clients. */
  readonly peerUrl: string;
  readonly clientUrl: string;
  /**
   * The value of `--initial-cluster-state`, which is `new` only for a member's first start in a new cluster. All other
   * starts use `existing`, so that a member cannot form a separate cluster after losing its data.
   */
  readonly state: 'new' | 'existing';
  readonly token: string;
  readonly initialCluster: readonly { readonly name: string; readonly peerUrl: string }[];
  readonly options: EtcdTuning;
  /** If true, etcd starts without its initial corruption check. Defaults to false. */
  readonly unchecked?: boolean;
  /** Every `https` listener then requires a client certificate. Peers must have the common name `peerName`. */
  readonly tls?: { readonly files: EtcdTlsFiles; readonly peerName: string };
}

export function etcdArguments(start: EtcdStart): readonly string[] {
  const { options } = start;
  return [
    `--name=${start.name}`,
    `--data-dir=${start.dataDirectory}`,
    ...(start.logDirectory === null ? [] : [`--wal-dir=${start.logDirectory}`]),
    `--listen-peer-urls=${start.listenPeerUrls.join(',')}`,
    `--listen-client-urls=${start.listenClientUrls.join(',')}`,
    `--initial-advertise-peer-urls=${start.peerUrl}`,
    `--advertise-client-urls=${start.clientUrl}`,
    `--initial-cluster=${start.initialCluster.map((member) => `${member.name}=${member.peerUrl}`).join(',')}`,
    `--initial-cluster-state=${start.state}`,
    `--initial-cluster-token=${start.token}`,
    `--heartbeat-interval=${options.heartbeatIntervalMs}`,
    `--election-timeout=${options.electionTimeoutMs}`,
    `--quota-backend-bytes=${options.quotaBytes}`,
    `--snapshot-count=${options.snapshotCount}`,
    '--strict-reconfig-check=true',
    '--logger=zap',
    '--log-outputs=stderr',
    '--log-level=info',
    '--metrics=basic',
    // Pre-vote prevents a rejoining member from disrupting the leader. It is the default since etcd 3.5.
    ...(start.version.minor <= 4 ? ['--pre-vote=true'] : []),
    ...(hasNextVersionFlag(start.version) ? ['--next-cluster-version-compatible=true'] : []),
    ...(start.unchecked === true ? [] : [corruptionCheckFlag(start.version.minor)]),
    ...(start.tls === undefined ? [] : tlsArguments(start.tls, start.version.minor)),
  ];
}

function tlsArguments({ files, peerName }: NonNullable<EtcdStart['tls']>, minor: number): readonly string[] {
  return [
    `--cert-file=${files.server}`,
    `--key-file=${files.key}`,
    `--trusted-ca-file=${files.ca}`,
    `--client-crl-file=${files.revocationList}`,
    '--client-cert-auth=true',
    `--peer-cert-file=${files.peer}`,
    `--peer-key-file=${files.key}`,
    `--peer-trusted-ca-file=${files.ca}`,
    `--peer-crl-file=${files.revocationList}`,
    '--peer-client-cert-auth=true',
    // Clients have the same CA, so only the name keeps them from acting as peers.
    `--peer-cert-allowed-cn=${peerName}`,
    // Behind NAT or with a second interface, a peer's source address is not in its certificate.
    `--${minor <= 5 ? 'experimental-' : ''}peer-skip-client-san-verification=true`,
  ];
}

/**
 * Returns the addresses that etcd binds to. Peers and clients connect to `host`, and the supervisor connects over
 * loopback. Returns the wildcard address if `host` is not a local address, as with a DNS name or NAT.
 * @param localAddresses the addresses of this machine's network interfaces
 */
export function listenHosts(host: string, localAddresses: readonly string[]): readonly string[] {
  if (host === '127.0.0.1' || host === 'localhost') return ['127.0.0.1'];
  // All of 127.0.0.0/8 is local, although the interface lists only 127.0.0.1.
  if (isLoopback(host) || localAddresses.includes(host)) return [host, '127.0.0.1'];
  // A name may stand for an IPv6 address. A server on `::` accepts IPv4 too.
  const isName = /[^\d.]/.test(host);
  const mayBeIpv6 = [host, ...(isName ? localAddresses : [])].some((address) => address.includes(':'));
  return mayBeIpv6 ? ['::'] : ['0.0.0.0'];
}

/** Whether this version supports `--next-cluster-version-compatible`. The flag lets etcd 3.4 run on 3.5 data. */
function hasNextVersionFlag({ minor, patch }: EtcdStart['version']): boolean {
  return minor === 4 && patch >= 32;
}

/** Returns the flag that makes a member check its data against the other members before serving clients. */
function corruptionCheckFlag(minor: number): string {
  return minor <= 5
    ? '--experimental-initial-corrupt-check=true'
    : '--feature-gates=InitialCorruptCheck=true';
}
