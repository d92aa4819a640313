import { type EtcdStart, etcdArguments } from '../etcd/arguments.ts';
import { clientUrlOf, type Launch, peerUrlOf, securestClientUrlOf } from '../protocol/launch.ts';
import { PEER_NAME } from '../protocol/tls/authority.ts';
import { servesTls, type TlsSetup } from '../protocol/tls/member-tls.ts';
import type { MemberCredentials } from './credentials.ts';
import type { EtcdCommand } from './etcd-process.ts';
import type { Work } from './member-decisions.ts';
import type { MemberVolume } from './volume.ts';

/**
 * etcd is started through `setpriv` from util-linux, so that the kernel kills etcd when the supervisor exits.
 * Otherwise, etcd could keep serving after Mesos has reported the task as terminated.
 */
export const SETPRIV = 'setpriv';

export function setprivArguments(program: string, args: readonly string[]): readonly string[] {
  return ['--pdeathsig', 'KILL', '--', program, ...args];
}

export interface EtcdCommandOptions {
  readonly launch: Launch;
  readonly volume: Pick<MemberVolume, 'dataDirectory' | 'logDirectory'>;
  /** Without credentials, the supervisor does not offer TLS. */
  readonly credentials?: MemberCredentials | undefined;
  readonly etcdVersion: EtcdStart['version'];
  readonly listenHosts: readonly string[];
  /** The absolute path of the sandbox. */
  readonly workDirectory: string;
  /** The environment variables passed to etcd. See {@link etcdEnvironment}. */
  readonly environment: Readonly<Record<string, string>>;
}

/** Returns the TLS settings for etcd's next start. */
export function setupOf(credentials: MemberCredentials | undefined): TlsSetup {
  return credentials?.stored()?.setup ?? { stage: 'open', trusted: [] };
}

/** Builds etcd's command line. */
export function commandOf(
  options: EtcdCommandOptions,
  { identity, mode, initialCluster, unchecked }: Work & { readonly kind: 'start' },
  hasServed: boolean,
): EtcdCommand {
  const { launch, volume, credentials } = options;
  const peerUrl = peerUrlOf({ ...launch, tls: setupOf(credentials) });
  return commandOn(options, {
    dataDirectory: volume.dataDirectory(identity.epoch),
    logDirectory: volume.logDirectory(identity.epoch),
    token: identity.token,
    ...(hasServed
      ? { state: 'existing', initialCluster: [{ name: launch.slot, peerUrl }] }
      : { state: mode === 'bootstrap' ? 'new' : 'existing', initialCluster, unchecked }),
  });
}

/** Builds the command line of an etcd that has this member's ports, options and certificates, on any data. */
export function commandOn(
  options: EtcdCommandOptions,
  data: Pick<
    EtcdStart,
    'dataDirectory' | 'logDirectory' | 'token' | 'state' | 'initialCluster' | 'unchecked'
  >,
): EtcdCommand {
  const { launch, listenHosts, credentials } = options;
  const member = { ...launch, tls: setupOf(credentials) };
  const listeners = listenHosts.map((host) => ({ ...member, host }));
  const args = etcdArguments({
    ...data,
    version: options.etcdVersion,
    name: launch.slot,
    listenPeerUrls: listeners.map(peerUrlOf),
    listenClientUrls: [...new Set([...listeners.map(clientUrlOf), ...listeners.map(securestClientUrlOf)])],
    peerUrl: peerUrlOf(member),
    clientUrl: clientUrlOf(member),
    options: launch.etcd,
    ...(credentials && servesTls(member) && { tls: { files: credentials.files(), peerName: PEER_NAME } }),
  });
  return {
    command: SETPRIV,
    args: setprivArguments(launch.etcdBinary, args),
    cwd: options.workDirectory,
    env: options.environment,
    inherited: credentials?.keyDescriptor(),
  };
}

/** The supervisor sets this environment variable on each etcd process to mark which seat the process belongs to. */
export const MEMBER_VARIABLE = 'MEMBER_OF_ETCD_MESOS';

/**
 * Returns the value for {@link MEMBER_VARIABLE}. The value uses the seat ID rather than the slot name, because a member
 * and its replacement share a slot and may run on the same machine.
 */
export const memberMark = (launch: { readonly cluster: string; readonly seat: string }): string =>
  `${launch.cluster}/${launch.seat}`;

/**
 * etcd inherits only these environment variables. Other variables could change etcd's configuration or send peer
 * traffic through a proxy.
 */
const PASSED_ON = ['TZ', 'GOMAXPROCS', 'GOGC', 'GOMEMLIMIT', 'ETCD_UNSUPPORTED_ARCH'];

/** The fallback PATH for finding setpriv and etcd, used if Mesos sets no PATH for the task. */
const DEFAULT_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

export function etcdEnvironment(
  launch: { readonly cluster: string; readonly seat: string },
  environment: Readonly<Record<string, string | undefined>>,
): Readonly<Record<string, string>> {
  const passed = PASSED_ON.flatMap((name) => {
    const value = environment[name];
    return value === undefined ? [] : [[name, value] as const];
  });
  const PATH = environment['PATH'] ?? DEFAULT_PATH;
  return { ...Object.fromEntries(passed), PATH, [MEMBER_VARIABLE]: memberMark(launch) };
}
