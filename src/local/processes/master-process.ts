import { isIPv4 } from 'node:net';
import type { Clock, Ids, Logger } from '../../base/ports.ts';
import type { Acls, Authorizer } from '../master/access/acls.ts';
import type { MasterAuthentication } from '../master/access/authentication.ts';
import { createMasterMachine } from '../master/master-machine.ts';
import type { MasterInput } from '../master/state/master-io.ts';
import type { MasterElection } from './leadership.ts';
import { LocalMesosError } from './local-error.ts';
import { createMasterServer } from './master-server.ts';
import type { RegistryStore } from './registry-file.ts';
import { createAlarm } from './wake-timer.ts';

export interface MasterProcessOptions {
  /** A loopback address, 127.x.y.z. Default 127.0.0.1. */
  readonly ip?: string;
  /** Use 0 to pick any free port. */
  readonly port: number;
  readonly allocationIntervalMs?: number;
  readonly agentPingTimeoutMs?: number;
  readonly agentPingTimeoutsMax?: number;
  readonly agentReregisterTimeoutMs?: number;
  /** By default, authentication is disabled. */
  readonly authentication?: MasterAuthentication;
  /** If set, only agents that know this secret can register. */
  readonly agentSecret?: string | undefined;
  /** By default, all actions are allowed. */
  readonly authorize?: Authorizer;
  readonly acls?: Acls;
  /** If set, the master is a standby until it is elected. Otherwise the master is the leader from the start. */
  readonly candidacy?: MasterCandidacy;
  readonly clock: Clock;
  readonly ids: Ids;
  readonly logger: Logger;
}

export interface MasterCandidacy {
  readonly election: MasterElection;
  readonly registry: RegistryStore;
}

export interface MasterProcess {
  /** The master's URL, such as `http://127.0.0.1:5050`. */
  readonly url: string;
  readonly port: number;
  isLeading(): boolean;
  /** Resolves with the reason once the master has lost leadership and stopped handling requests. */
  readonly ended: Promise<string>;
  close(): Promise<void>;
}

/**
 * Runs a master as an HTTP server. All state is kept in memory, except for the registry, which the masters share. A
 * restarted master has a new ID and learns about agents and frameworks as they reconnect. Rejects with a
 * {@link LocalMesosError} whose code is `not-loopback` or `port-in-use`.
 */
export async function startMaster(options: MasterProcessOptions): Promise<MasterProcess> {
  const { clock, logger, candidacy, agentSecret, ip = '127.0.0.1' } = options;
  assertLoopback(ip);
  const server = createMasterServer({ logger, onInput: handle, acceptsAgents: isLeading, agentSecret });
  const port = await server.listen(ip, options.port);
  const url = `http://${ip}:${port}`;
  const now = () => ({ monotonicMs: clock.monotonicMs(), wallMs: clock.wallMs() });
  const standsBy = candidacy !== undefined;
  const machine = createMasterMachine({ ...options, ip, hostname: ip, port, standsBy, startedAt: now() });
  const { id } = machine.info;
  const alarm = createAlarm(clock, () => handle({ kind: 'tick' }));
  const ending = Promise.withResolvers<string>();
  let hasEnded = false;
  alarm.set(machine.nextWakeMs());
  logger.info('master listening', { url, masterId: id });
  candidacy?.election.stand(machine.info, (leader) => {
    logger.info('leading master', { leader: leader?.pid ?? null });
    if (leader?.id !== id) handle({ kind: 'leader', leader });
    else if (!machine.isLeading())
      runOrShutDown(() => handle({ kind: 'elected', registry: candidacy.registry.takeOver(id) }));
  });

  function isLeading(): boolean {
    return !hasEnded && machine.isLeading();
  }

  function handle(input: MasterInput): void {
    if (hasEnded) return;
    runOrShutDown(() => {
      for (const output of machine.handle(input, now())) {
        if (output.kind === 'store') candidacy?.registry.store(id, output.registry);
        else if (output.kind === 'exit') shutDown(output.message);
        else server.send(output);
      }
    });
    if (!hasEnded) alarm.set(machine.nextWakeMs());
  }

  /** Runs `act`, and shuts down the master if the registry cannot be read or written. */
  function runOrShutDown(act: () => void): void {
    try {
      act();
    } catch (error) {
      if (!(error instanceof LocalMesosError)) throw error;
      shutDown(error.message);
    }
  }

  /** Disconnects all clients and agents, so that they look for the new leader. */
  function shutDown(why: string): void {
    hasEnded = true;
    alarm.stop();
    server.disconnect();
    logger.warn('master exiting', { why });
    ending.resolve(why);
  }

  return {
    url,
    port,
    isLeading,
    ended: ending.promise,
    close: async () => {
      alarm.stop();
      await candidacy?.election.close();
      await server.close();
    },
  };
}

/** Throws unless `ip` is a loopback address. Remote access is unsafe, because authentication may be disabled. */
function assertLoopback(ip: string): void {
  if (isIPv4(ip) && ip.startsWith('127.')) return;
  const message = `the local Mesos can only listen on a loopback address (127.x.y.z), not on '${ip}'`;
  throw new LocalMesosError('not-loopback', message, { hint: 'omit --ip, or use a real Mesos cluster' });
}
