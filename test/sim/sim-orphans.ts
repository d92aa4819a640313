import type { Clock } from '../../src/base/ports.ts';
import type { FoundProcess, Orphans } from '../../src/member/orphans.ts';
import type { Launch } from '../../src/protocol/launch.ts';
import type { ModelEtcd } from './model-etcd.ts';
import type { RandomStream } from './prng.ts';
import type { SimMember } from './sim-member.ts';

export interface SimOrphansOptions {
  readonly clock: Clock;
  readonly random: RandomStream;
  readonly host: string;
  readonly launch: Launch;
  /** The path of the volume on this host. */
  readonly volumePath: string;
  /** The supervisors of all hosts. */
  readonly members: ReadonlySet<SimMember>;
  readonly etcd: ModelEtcd;
  /** Returns the supervisor that is performing the cleanup. */
  readonly self: () => SimMember | null;
}

/** The simulation never uses the process ID of a supervisor. */
const SUPERVISOR_PID = 1;

/** Cleans up the processes that a seat's earlier tasks left behind on a simulated host. */
export function createSimOrphans(options: SimOrphansOptions): Orphans {
  const { host, launch, etcd } = options;
  const ports = [launch.ports.supervisor, launch.ports.client, launch.ports.peer];
  return {
    sweep: async () => {
      await options.clock.sleep(options.random.between(1, 30));
      const killed: FoundProcess[] = [];
      const etcds = [...etcd.running].filter(
        ({ host: at, commandLine }) =>
          at === host && commandLine.dataDirectory.startsWith(`${options.volumePath}/`),
      );
      for (const other of [...options.members]) {
        if (other === options.self() || other.host !== host || other.launch.seat !== launch.seat) continue;
        other.kill({ orphan: false });
        killed.push({ pid: SUPERVISOR_PID, command: `supervisor of ${other.launch.task}` });
      }
      for (const process of etcds) {
        // This etcd may already have been killed above, together with its supervisor.
        if (etcd.running.has(process)) {
          killed.push({ pid: process.pid, command: `etcd on ${process.commandLine.dataDirectory}` });
        }
        process.kill('SIGKILL');
        await process.exit;
      }
      const foreign = [...etcd.running].flatMap(({ host: at, pid, commandLine }) => {
        const port = [commandLine.clientPort, commandLine.peerPort].find((taken) => ports.includes(taken));
        const process = { pid, command: `etcd on ${commandLine.dataDirectory}` };
        return at === host && port !== undefined ? [{ port, process }] : [];
      });
      return { killed, foreign };
    },
  };
}
