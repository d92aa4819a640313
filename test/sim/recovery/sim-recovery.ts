import { createHash } from 'node:crypto';
import { type Clock, type HttpTransport, HttpTransportError } from '../../../src/base/ports.ts';
import type {
  InitialSnapshot,
  PortAnswer,
  RecoveryPorts,
} from '../../../src/framework/recovery/recovery-ports.ts';
import type { Members } from '../../../src/protocol/members-port.ts';
import type { RecoverySpec } from '../../../src/reconcile/observation.ts';
import { LEDGER_PREFIX } from '../ledger.ts';
import { gather } from '../memory-archive-store.ts';
import { createMemoryTransport } from '../memory-transport.ts';
import { databaseOf } from '../model-backend.ts';
import type { ModelEtcd } from '../model-etcd.ts';
import type { KeyStore } from '../model-store.ts';
import type { Network } from '../network.ts';
import type { RandomStream } from '../prng.ts';
import type { SimMember } from '../sim-member.ts';
import { createSimMembers } from '../sim-members.ts';
import type { SimScheduler } from '../sim-scheduler.ts';

/** The connections that only a recovery uses: address probes, the operator's programs and data transfers. */
export interface SimRecovery {
  schedulerPorts(host: string, spec: RecoverySpec): RecoveryPorts;
  memberPorts(host: string): { readonly members: Members; readonly http: HttpTransport };
  readonly faults: RecoveryFaults;
}

/** How many of the next calls go wrong. */
export interface RecoveryFaults {
  failingFences: number;
  /** These answers take longer than the default --auto-reseed-max-loss. */
  slowPowerChecks: number;
  unsurePowerChecks: number;
  corruptTransfers: number;
}

export interface SimRecoveryOptions {
  readonly clock: Clock;
  readonly random: RandomStream;
  readonly network: Network;
  readonly etcd: ModelEtcd;
  readonly members: ReadonlySet<SimMember>;
  readonly schedulerOn: (host: string) => SimScheduler | undefined;
  readonly isOff: (host: string) => boolean;
  /** Switches a host off for the fence command. */
  readonly fence: (hostname: string) => void;
  /** Tells the power check whether a host is off. */
  readonly confirmOff: (hostname: string) => boolean;
  readonly initialSnapshot: KeyStore | undefined;
  readonly oldMember: RecoveryPorts['oldMember'] | undefined;
}

const PROBE_TIMEOUT_MS = 1_000;

export function createSimRecovery(options: SimRecoveryOptions): SimRecovery {
  const { clock, random, network, members, initialSnapshot } = options;
  const faults: RecoveryFaults = {
    failingFences: 0,
    slowPowerChecks: 0,
    unsurePowerChecks: 0,
    corruptTransfers: 0,
  };
  const isDue = (fault: keyof RecoveryFaults): boolean => {
    if (faults[fault] === 0) return false;
    faults[fault] -= 1;
    return true;
  };
  return {
    faults,
    schedulerPorts: (host, { hasFenceCommand, hasPowerCheck }) => ({
      schedulerUrl: `http://${host}:8080`,
      probe: async (url, signal) => {
        // The network's own latencies are not used, because drawing them would change the rest of the run.
        await clock.sleep(random.between(1, 10), signal);
        const answer = answerOf(options, host, new URL(url));
        if (answer.kind === 'silent' || answer.kind === 'unknown')
          await clock.sleep(PROBE_TIMEOUT_MS, signal);
        return answer;
      },
      fence: hasFenceCommand
        ? async ({ hostname }, signal) => {
            await clock.sleep(random.between(100, 5_000), signal);
            signal.throwIfAborted();
            if (isDue('failingFences')) throw new Error('the fence command exited with code 1');
            options.fence(hostname);
          }
        : null,
      checkPower: hasPowerCheck
        ? async ({ hostname }, signal) => {
            const tookMs = isDue('slowPowerChecks')
              ? random.between(12_000, 25_000)
              : random.between(50, 800);
            const lookedAtMs = random.between(0, tookMs);
            await clock.sleep(lookedAtMs, signal);
            const isUnsure = isDue('unsurePowerChecks');
            const isOff = !isUnsure && options.confirmOff(hostname);
            await clock.sleep(tookMs - lookedAtMs, signal);
            if (isUnsure && random.chance(0.5)) throw new Error('the power check exited with code 1');
            return isUnsure ? 'unknown' : isOff ? 'off' : 'on';
          }
        : null,
      initialSnapshot: initialSnapshot === undefined ? null : snapshotFileOf(initialSnapshot),
      oldMember: options.oldMember ?? (() => Promise.reject(new Error('there is no move'))),
    }),
    memberPorts: (fromHost) => {
      const peers = createSimMembers({ clock, network, members, fromHost });
      return {
        http: gatewayTransport(options, fromHost),
        members: {
          ...peers,
          async *dataFile(url, wanted, signal) {
            const bytes = await gather(peers.dataFile(url, wanted, signal), signal);
            await clock.sleep(random.between(10, 1_000), signal);
            yield isDue('corruptTransfers') ? corrupted(bytes) : bytes;
          },
        },
      };
    },
  };
}

/** Changes the client's data but leaves a valid database, so that only the hash can reveal the damage. */
function corrupted(file: Buffer): Buffer {
  return Buffer.from(
    file.toString('latin1').replaceAll(LEDGER_PREFIX, LEDGER_PREFIX.toUpperCase()),
    'latin1',
  );
}

function answerOf({ network, etcd, members, isOff }: SimRecoveryOptions, from: string, url: URL): PortAnswer {
  const [to, port] = [url.hostname, Number(url.port)];
  if (isOff(to) || !network.reachable(from, to) || !network.reachable(to, from)) return { kind: 'unknown' };
  for (const { host, commandLine, node, isFrozen, data } of etcd.running) {
    if (host !== to || commandLine.peerPort !== port) continue;
    return isFrozen || node === null ? { kind: 'silent' } : { kind: 'responds', clusterId: data.clusterId };
  }
  for (const { host, launch, listening, isFrozen } of members) {
    if (host !== to || launch.ports.supervisor !== port || !listening) continue;
    return isFrozen ? { kind: 'silent' } : { kind: 'responds', clusterId: null };
  }
  return { kind: 'refused' };
}

/** Carries a member's requests to a scheduler. If the scheduler dies during a request, no response arrives. */
function gatewayTransport(
  { clock, network, schedulerOn }: SimRecoveryOptions,
  fromHost: string,
): HttpTransport {
  const travel = async (from: string, to: string): Promise<void> => {
    const [inMs] = network.arrivalsOf(from, to);
    await clock.sleep(inMs ?? PROBE_TIMEOUT_MS);
    if (inMs === undefined || !network.reachable(from, to)) {
      throw new HttpTransportError('connection-lost', `${from} cannot reach ${to}`);
    }
  };
  return createMemoryTransport(async ({ url, headers, gone }) => {
    const { hostname } = new URL(url);
    await travel(fromHost, hostname);
    const process = schedulerOn(hostname);
    const scheduler = process?.paused === false ? process.acting() : null;
    if (scheduler === null) throw new HttpTransportError('connect-failed', `${url}: connection refused`);
    const response = await scheduler.serveSource({ url, headers, signal: gone });
    await travel(hostname, fromHost);
    return response;
  });
}

function snapshotFileOf(store: KeyStore): InitialSnapshot {
  async function* read(): AsyncGenerator<Uint8Array> {
    const database = await databaseOf(store);
    yield database;
    yield createHash('sha256').update(database).digest();
  }
  return {
    place: 'snapshot.db',
    check: async () => {},
    open: async () => ({ kind: 'file', sizeBytes: null, read }),
  };
}
