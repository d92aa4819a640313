import { type EtcdStart, etcdArguments } from '../etcd/arguments.ts';
import { clientUrlOf, type Launch, peerUrlOf } from '../protocol/launch.ts';
import type { StartPlan } from './etcd-process.ts';
import type { Work } from './member-decisions.ts';
import type { MemberVolume } from './volume.ts';

/**
 * etcd must never outlive its supervisor: a task that Mesos reports as ended would serve on. The kernel ensures it:
 * util-linux's setpriv has SIGKILL sent to it when its parent ends, and then becomes etcd.
 */
export const SETPRIV = 'setpriv';

/** The arguments with which {@link SETPRIV} becomes `program`. */
export function setprivArguments(program: string, args: readonly string[]): readonly string[] {
  return ['--pdeathsig', 'KILL', '--', program, ...args];
}

export interface EtcdCommandOptions {
  readonly launch: Launch;
  readonly volume: Pick<MemberVolume, 'dataDirectory' | 'logDirectory'>;
  readonly etcdVersion: EtcdStart['version'];
  /** Addresses to bind, see `listenHosts`. */
  readonly listenHosts: readonly string[];
  /** The sandbox, absolute. */
  readonly workDirectory: string;
  /** What of the environment etcd gets, see {@link etcdEnvironment}. */
  readonly environment: Readonly<Record<string, string>>;
}

/** How etcd is started for an order: as the order says until it has served, then so that it can form no cluster. */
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

/** Marks every etcd of ours in its environment, with its seat as the value. */
export const MEMBER_VARIABLE = 'MEMBER_OF_ETCD_MESOS';

/**
 * The seat and not the slot: a slot's old member serves until its successor votes, and on a machine with several
 * agents both may be there.
 */
export const memberMark = (launch: { readonly cluster: string; readonly seat: string }): string =>
  `${launch.cluster}/${launch.seat}`;

/** What etcd needs of ours: its own variables (`ETCD_NAME` …) would override its arguments, proxies its peers. */
const PASSED_ON = ['TZ', 'GOMAXPROCS', 'GOGC', 'GOMEMLIMIT', 'ETCD_UNSUPPORTED_ARCH'];

/** Mesos may give a task none; setpriv and a bare name of etcd are looked up in it. */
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
