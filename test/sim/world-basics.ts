import type { RecoveryPorts } from '../../src/framework/recovery/recovery-ports.ts';
import type { KeyStore } from './model-store.ts';
import { createNetwork, type Network } from './network.ts';
import { type Chance, createChance, skipping } from './prng.ts';
import { onSickHost, type SickHost } from './sick-host.ts';
import { describeAgent, type SimOptions, type SimStorage } from './sim-config.ts';
import { createStateInFile, createStateInZooKeeper, type SimState } from './sim-state.ts';
import { createSimTls, type SimTls } from './sim-tls.ts';
import { createStory, type Story } from './story.ts';
import { createVirtualClock, type VirtualClock } from './virtual-clock.ts';

export interface WorldOptions {
  readonly seed: number;
  readonly skippedDraws?: number | undefined;
  readonly size: number;
  /** Number of agents. */
  readonly hosts: number;
  /** The zone of each agent. Default: none. */
  readonly zones?: readonly string[];
  readonly latencyMs: number;
  /** Where members store their data. Default `persistent`. */
  readonly storage?: SimStorage;
  /** Runs two schedulers that use ZooKeeper for election and state. Default: one scheduler with a state file. */
  readonly isElected?: boolean;
  /** Whether masters may fail. Default: `false`. */
  readonly mastersFail?: boolean;
  /** Whether the master pings its agents as slowly as Mesos does by default. Default: `false`. */
  readonly hasDefaultPings?: boolean;
  /** Whether the cluster has an archive. Default: `false`. */
  readonly isArchived?: boolean;
  /** Whether that archive has a copy. With TLS, both then keep the CA's key. Default: `false`. */
  readonly hasCopy?: boolean;
  /** Whether the supervisors and schedulers can use TLS. Default: `false`. */
  readonly hasTls?: boolean;
  /** See `ModelEtcdOptions`. */
  readonly logsRefusedHash?: boolean;
  readonly logsSnapshots?: boolean;
  /** The scheduler options that differ from the simulation's defaults. */
  readonly spec?: SimOptions;
  /** The content of the file that `--initial-snapshot` names. */
  readonly initialSnapshot?: KeyStore;
  /** Connects to the cluster that `--move-from` names. */
  readonly oldMember?: RecoveryPorts['oldMember'];
  readonly debug: boolean;
  readonly onLine?: (line: string) => void;
}

/** What every part of a world is built on. None of it depends on a part. */
export interface WorldBasics {
  readonly options: WorldOptions;
  readonly storage: SimStorage;
  readonly chance: Chance;
  readonly clock: VirtualClock;
  readonly story: Story;
  readonly network: Network;
  /** Addresses of the agents' hosts. */
  readonly hosts: readonly string[];
  readonly hostnameOf: (host: string) => string;
  readonly sickHost: SickHost;
  readonly state: SimState;
  /** Absent unless the world has TLS. */
  readonly tls: SimTls | undefined;
}

export function createWorldBasics(options: WorldOptions): WorldBasics {
  const { storage = 'persistent' } = options;
  const chance = createChance(options.seed);
  const clock = createVirtualClock();
  const story = createStory({
    monotonicMs: clock.monotonicMs,
    debug: options.debug,
    ...(options.onLine === undefined ? {} : { onLine: options.onLine }),
  });
  const delays = skipping(chance.stream('network'), options.skippedDraws ?? 0);
  const network = createNetwork({ clock, random: delays, latencyMs: options.latencyMs });
  const hosts = Array.from({ length: options.hosts }, (_, index) => `10.0.0.${index + 1}`);
  const hostnameOf = (host: string): string => describeAgent(host, hosts.indexOf(host), storage).hostname;
  const sickHost: SickHost = { skewMs: 0, store: 'works' };
  const state = onSickHost(
    options.isElected === true ? createStateInZooKeeper(clock, network) : createStateInFile(clock),
    sickHost,
    clock,
  );
  const tls = options.hasTls === true ? createSimTls(clock) : undefined;
  return { options, storage, chance, clock, story, network, hosts, hostnameOf, sickHost, state, tls };
}
