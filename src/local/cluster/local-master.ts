import { readBody } from '../../base/body.ts';
import type { HttpTransport } from '../../base/ports.ts';
import { isAlive, type ProcessIdentity } from '../containers/process-table.ts';
import { LocalMesosError } from '../processes/local-error.ts';
import { awaitStart, type RoleWorld, signalRole, startRole, terminate } from './local-process.ts';
import type { Command } from './mesos-programs.ts';
import { isPortFree } from './port-range.ts';

/** The delay before restarting a master that exited on its own. This imitates a service manager. */
const RESTART_MS = 500;
const CALL_MS_MAX = 10_000;
/** How long to wait for a master's port to become free after the master exits. */
const CLOSING_MS_MAX = 5000;
const POLL_MS = 50;
/** The timeout for asking a master whether it is the leader. Kept short so that a paused master causes little delay. */
const LEADING_MS_MAX = 1000;
const RESPONSE_BYTES_MAX = 64 * 1024 * 1024;

export interface LocalMasterOptions {
  readonly port: number;
  readonly home: string;
  readonly command: Command;
  /** Whether to restart the master if it exits on its own. */
  readonly restarts: boolean;
  readonly headers: Readonly<Record<string, string>>;
}

export interface LocalMasterWorld extends RoleWorld {
  readonly http: HttpTransport;
  readonly listeningUrls: (pid: number) => Promise<readonly string[]>;
  /** Environment variables that identify the cluster's processes. */
  readonly variables: Readonly<Record<string, string>>;
}

export interface MasterResponse {
  readonly status: number;
  readonly body: string;
}

export interface LocalMaster {
  readonly url: string;
  /** Resolves once the master responds to requests. Rejects with a {@link LocalMesosError} if startup fails. */
  start(): Promise<void>;
  signal(signal: NodeJS.Signals): void;
  terminate(signal: 'SIGTERM' | 'SIGKILL'): Promise<void>;
  isLeading(): Promise<boolean>;
  ask(method: 'GET' | 'POST', path: string, body: object | null): Promise<MasterResponse>;
  /** Disables automatic restarts. */
  abandon(): void;
}

export function createLocalMaster(options: LocalMasterOptions, world: LocalMasterWorld): LocalMaster {
  const { clock } = world;
  const { port, home, command } = options;
  const url = `http://127.0.0.1:${port}`;
  let identity: ProcessIdentity | null = null;
  let shouldRun = false;
  /** The process that was last seen listening on the port. */
  let listener: ProcessIdentity | null = null;

  /** Any user can take the port while the master does not hold it, and must not be sent the credentials. */
  async function holdsPort(): Promise<boolean> {
    const current = identity;
    if (current === null || !isAlive(current)) return false;
    if (listener === current) return true;

    const urls = await world.listeningUrls(current.pid).catch((): readonly string[] => []);
    if (urls.includes(url)) listener = current;
    return listener === current;
  }

  async function ask(
    method: 'GET' | 'POST',
    path: string,
    body: object | null,
    limitMs = CALL_MS_MAX,
  ): Promise<MasterResponse> {
    const { headers } = options;
    if ('authorization' in headers && !(await holdsPort()))
      throw new LocalMesosError('operator-call-failed', `the master at ${url} is not running`);

    return await request(world, { method, url: `${url}${path}`, headers, body, limitMs });
  }

  function spawn(): ProcessIdentity {
    const started = startRole(world, {
      command,
      home,
      variables: world.variables,
      onEnd: () => void (options.restarts && restart(started)),
    });
    identity = started;
    return started;
  }

  async function restart(ended: ProcessIdentity): Promise<void> {
    await clock.sleep(RESTART_MS);
    if (shouldRun && identity === ended) spawn();
  }

  return {
    url,
    start: async () => {
      // Check the port first, because another server listening on it could be mistaken for the new master.
      if (!(await isPortFree(port))) {
        const message = `port ${port} of 127.0.0.1 is in use`;
        throw new LocalMesosError('port-in-use', message, { hint: 'choose another port for the master' });
      }
      shouldRun = true;
      await awaitStart(clock, { identity: spawn(), what: 'the master', home }, async () => {
        const answer = await ask('GET', '/health', null).catch(() => null);
        return answer?.status === 200;
      });
    },
    signal: (signal) => signalRole(identity, signal),
    terminate: async (signal) => {
      shouldRun = false;
      await terminate(clock, identity, signal);
      // Wait for the port to become free, because the terminated process's threads may still be closing sockets.
      const startedMs = clock.monotonicMs();
      while (clock.monotonicMs() - startedMs < CLOSING_MS_MAX && !(await isPortFree(port))) {
        await clock.sleep(POLL_MS);
      }
    },
    isLeading: async () => {
      if (identity === null || !isAlive(identity)) return false;
      // Apache Mesos serves its pages as soon as it is elected, but its APIs only once it has recovered its registry.
      const answer = await ask('POST', '/api/v1', { type: 'GET_MASTER' }, LEADING_MS_MAX).catch(() => null);
      return answer !== null && isFromLeader(answer);
    },
    ask,
    abandon: () => {
      shouldRun = false;
    },
  };
}

/**
 * Whether the response came from the leading master. A standby responds with a redirect, or with 503 if there is no
 * leader.
 */
export function isFromLeader({ status }: MasterResponse): boolean {
  return status !== 307 && status !== 503;
}

async function request(
  { clock, http }: LocalMasterWorld,
  given: {
    readonly method: 'GET' | 'POST';
    readonly url: string;
    readonly headers: Readonly<Record<string, string>>;
    readonly body: object | null;
    readonly limitMs: number;
  },
): Promise<MasterResponse> {
  const { method, url, body } = given;
  const deadline = new AbortController();
  const answered = new AbortController();
  void clock.sleep(given.limitMs, answered.signal).then(() => deadline.abort());
  const contentType = body === null ? {} : { 'content-type': 'application/json' };
  try {
    const response = await http.request({
      method,
      url,
      headers: { accept: 'application/json', ...given.headers, ...contentType },
      body: body === null ? undefined : JSON.stringify(body),
      signal: deadline.signal,
    });
    const answer = await readBody(response.body, RESPONSE_BYTES_MAX);
    if (answer.isComplete) return { status: response.status, body: answer.text };
    throw new LocalMesosError(
      'operator-call-failed',
      `the response from ${url} exceeds ${RESPONSE_BYTES_MAX} bytes`,
    );
  } finally {
    answered.abort();
  }
}
