import { isIPv4 } from 'node:net';
import type { Clock, Ids, Logger } from '../../base/ports.ts';
import type { Authorizer } from '../master/access/acls.ts';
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
  /** 0: any free one. */
  readonly port: number;
  readonly allocationIntervalMs?: number;
  readonly agentPingTimeoutMs?: number;
  readonly agentPingTimeoutsMax?: number;
  readonly agentReregisterTimeoutMs?: number;
  /** Default: no request needs credentials. */
  readonly authentication?: MasterAuthentication;
  /** Default: everything is allowed. */
  readonly authorize?: Authorizer;
  /** Of one of several masters, which stands by until it is elected. Default: it is alone and leads. */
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
  /** `http://127.0.0.1:<port>`. */
  readonly url: string;
  readonly port: number;
  isLeading(): boolean;
  /** Resolves with the reason when the master has lost the leadership. It handles nothing any more. */
  readonly ended: Promise<string>;
  close(): Promise<void>;
}

/**
 * Serves a master over HTTP. Its state is in memory, except what one of several masters stores for the next leader: a
 * restarted master has a new ID, and learns its agents and frameworks when they come back.
 * Rejects with a {@link LocalMesosError}: `not-loopback`, `port-in-use`.
 */
export async function startMaster(options: MasterProcessOptions): Promise<MasterProcess> {
  const { clock, logger, candidacy, ip = '127.0.0.1' } = options;
  assertLoopback(ip);
  const server = createMasterServer({ logger, onInput: handle, acceptsAgents: isLeading });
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
      orEnd(() => handle({ kind: 'elected', registry: candidacy.registry.takeOver(id) }));
  });

  function isLeading(): boolean {
    return !hasEnded && machine.isLeading();
  }

  function handle(input: MasterInput): void {
    if (hasEnded) return;
    orEnd(() => {
      for (const output of machine.handle(input, now())) {
        if (output.kind === 'store') candidacy?.registry.store(id, output.registry);
        else if (output.kind === 'exit') end(output.message);
        else server.send(output);
      }
    });
    if (!hasEnded) alarm.set(machine.nextWakeMs());
  }

  /** A master that cannot store the registry has to end. */
  function orEnd(act: () => void): void {
    try {
      act();
    } catch (error) {
      if (!(error instanceof LocalMesosError)) throw error;
      end(error.message);
    }
  }

  /** Clients and agents are disconnected, and find the next leader. */
  function end(why: string): void {
    hasEnded = true;
    alarm.stop();
    server.disconnect();
    logger.warn('master ends', { why });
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

/** Without credentials, no other machine may reach the master. */
function assertLoopback(ip: string): void {
  if (isIPv4(ip) && ip.startsWith('127.')) return;
  const message = `the local Mesos listens on this machine's loopback only (127.x.y.z), not on '${ip}'`;
  throw new LocalMesosError('not-loopback', message, { hint: 'leave --ip out, or use a real Mesos' });
}
