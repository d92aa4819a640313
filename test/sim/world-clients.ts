import { clientUrlOf } from '../../src/protocol/launch.ts';
import type { Members } from '../../src/protocol/members-port.ts';
import { type Ledger, startLedger } from './ledger.ts';
import type { ModelEtcd, ModelEtcdClient } from './model-etcd.ts';
import type { SimMember } from './sim-member.ts';
import { createSimMembers } from './sim-members.ts';
import type { SimClient } from './sim-proxy.ts';
import type { WorldBasics } from './world-basics.ts';

/** The applications that use the cluster. */
export interface ClientControls {
  startWriter(): void;
  stopWriter(): void;
  /** Connects to a random reachable member. Returns `null` if no member is reachable. */
  client(): ModelEtcdClient | null;
  /** The supervisors, as the clients' host reaches them. */
  readonly clientMembers: Members;
  startProxy(): SimClient;
}

export interface WorldClients {
  readonly controls: ClientControls;
  /** `null` until the writer is started. */
  ledger(): Ledger | null;
}

export interface WorldClientsNeeds {
  readonly etcd: ModelEtcd;
  readonly members: ReadonlySet<SimMember>;
  readonly startProxy: (members: Members) => SimClient;
}

const CLIENT_HOST = '10.0.3.1';

export function createWorldClients(
  { chance, clock, network, state }: WorldBasics,
  { etcd, members, startProxy }: WorldClientsNeeds,
): WorldClients {
  const clientMembers = createSimMembers({ clock, network, members, fromHost: CLIENT_HOST });
  const bulk = chance.stream('bulk');
  let ledger: Ledger | null = null;

  return {
    controls: {
      startWriter: () => {
        ledger ??= startLedger({
          clock,
          random: chance.stream('writer'),
          etcd,
          host: CLIENT_HOST,
          endpoints: () =>
            (state.record()?.epoch.phase === 'formed' ? (state.record()?.seats ?? []) : []).map(clientUrlOf),
          everyMs: 700,
        });
      },
      stopWriter: () => ledger?.stop(),
      client: () => {
        const serving = [...etcd.running].filter(
          (process) => process.serving && network.reachable(CLIENT_HOST, process.host),
        );
        if (serving.length === 0) return null;
        const { host, commandLine } = bulk.pick(serving);
        return etcd.connect(
          CLIENT_HOST,
          `${commandLine.clientSchemes[0]}://${host}:${commandLine.clientPort}`,
        );
      },
      clientMembers,
      startProxy: () => startProxy(clientMembers),
    },
    ledger: () => ledger,
  };
}
