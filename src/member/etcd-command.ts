import { type EtcdStart, etcdArguments } from '../etcd/arguments.ts';
import { clientUrlOf, type Launch, peerUrlOf } from '../protocol/launch.ts';
import type { StartPlan } from './etcd-process.ts';
import type { Work } from './member-decisions.ts';
import type { MemberVolume } from './volume.ts';

/**
 * etcd must never outlive its supervisor, or it would keep serving after Mesos reports the task as terminated. It is
 * therefore started through util-linux's setpriv, which makes the kernel send SIGKILL when the parent exits.
 */
export const SETPRIV = 'setpriv';

/** Returns the arguments that make {@link SETPRIV} execute `program`. */
export function setprivArguments(program: string, args: readonly string[]): readonly string[] {
  return ['--pdeathsig', 'KILL', '--', program, ...args];
}

export interface EtcdCommandOptions {
  readonly launch: Launch;
  readonly volume: Pick<MemberVolume, 'dataDirectory' | 'logDirectory'>;
  readonly etcdVersion: EtcdStart['version'];
  readonly listenHosts: readonly string[];
  /** The absolute path of the sandbox. */
  readonly workDirectory: string;
  /** The environment variables passed to etcd. See {@link etcdEnvironment}. */
  readonly environment: Readonly<Record<string, string>>;
}

/** Builds etcd's command lines. Once etcd has served, restarts use `laterArgs`, which cannot bootstrap a cluster. */
export function startPlanOf(
  options: EtcdCommandOptions,
  { identity, mode, initialCluster, unchecked }: Work & { readonly kind: 'start' },
): StartPlan {
  const { launch, volume, listenHosts } = options;
  const peerUrl = peerUrlOf(launch);
  const argumentsOf = (cluster: Pick<EtcdStart, 'state' | 'initialCluster' | 'unchecked'>) =>
    setprivArguments(
      launch.etcdBinary,
      etcdArguments({
        version: options.etcdVersion,
        name: launch.slot,
        dataDirectory: volume.dataDirectory(identity.epoch),
        logDirectory: volume.logDirectory(identity.epoch),
        listenPeerUrls: listenHosts.map((host) => peerUrlOf({ ...launch, host })),
        listenClientUrls: listenHosts.map((host) => clientUrlOf({ ...launch, host })),
        peerUrl,
        clientUrl: clientUrlOf(launch),
        token: identity.token,
        options: launch.etcd,
        ...cluster,
      }),
    );
  return {
    command: SETPRIV,
    args: argumentsOf({ state: mode === 'bootstrap' ? 'new' : 'existing', initialCluster, unchecked }),
    laterArgs: argumentsOf({ state: 'existing', initialCluster: [{ name: launch.slot, peerUrl }] }),
    cwd: options.workDirectory,
    env: options.environment,
  };
}

/** An environment variable that is set on every etcd process we start. Its value identifies the seat. */
export const MEMBER_VARIABLE = 'MEMBER_OF_ETCD_MESOS';

/**
 * Identifies a member by seat rather than by slot. During a replacement, the old and the new member share a slot, and
 * both can run on the same machine if it hosts several agents.
 */
export const memberMark = (launch: { readonly cluster: string; readonly seat: string }): string =>
  `${launch.cluster}/${launch.seat}`;

/** etcd inherits only these variables. Others could override its flags or send peer traffic through a proxy. */
const PASSED_ON = ['TZ', 'GOMAXPROCS', 'GOGC', 'GOMEMLIMIT', 'ETCD_UNSUPPORTED_ARCH'];

/** The PATH used to find setpriv and etcd if Mesos does not set a PATH for the task. */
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
