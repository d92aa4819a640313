import { type HttpTransport, HttpTransportError, type Ids } from '../../src/base/ports.ts';
import type { AgentCheckpoint } from '../../src/local/agent/agent-checkpoint.ts';
import {
  type AgentInput,
  type AgentMachine,
  createAgentMachine,
} from '../../src/local/agent/agent-machine.ts';
import type { AgentOutput } from '../../src/local/agent/agent-state.ts';
import type { ContainerEvent, ContainerRuntime } from '../../src/local/containers/container-runtime.ts';
import { createMasterMachine, type MasterMachine } from '../../src/local/master/master-machine.ts';
import type { MasterInput, MasterOutput } from '../../src/local/master/state/master-io.ts';
import type { Registry } from '../../src/local/master/state/registry.ts';
import type { Instant } from '../../src/local/messages/instant.ts';
import type { AgentDescription, AgentToMaster, MasterToAgent } from '../../src/local/messages/messages.ts';
import type { Resource } from '../../src/mesos/wire.ts';
import {
  type ByteStream,
  createByteStream,
  createMemoryTransport,
  type MemoryResponse,
} from './memory-transport.ts';
import type { Channel, Network } from './network.ts';
import type { VirtualClock } from './virtual-clock.ts';

/**
 * Runs the local Mesos implementation in memory: the master, the agents, the connections between them, and a transport
 * to the master. `runtimeOf` supplies each agent's container runtime.
 */
export interface SimMesos {
  /** Creates the transport for one scheduler process on this host. `end` closes all its connections. */
  transport(fromHost: string): { readonly transport: HttpTransport; readonly end: () => void };
  /** The number of requests that the master has received. */
  requests(): number;
  /** Whether a scheduler has asked for this task to be killed. A drain or a teardown kills tasks too. */
  wasKillSent(task: string): boolean;
  /** Whether the master has sent a scheduler a terminal state of this task. */
  wasEndReported(task: string): boolean;
  readonly agents: readonly SimAgent[];
  agentAt(host: string): SimAgent;
  /** Whether the agent is running and has two-way connectivity with a leading master. */
  canReach(host: string): boolean;
  /** Kills the master. A new master is elected after `downMs` and recovers its state from the registry. */
  failOver(downMs: number): void;
  /** Breaks the connection between master and agent. Messages in transit are lost. */
  resetLink(host: string): void;
  /** Denies these actions to all principals. Actions are specified by their Mesos ACL names. */
  deny(actions: readonly string[]): void;
  /** Resets the connections between this host and the master. The host can reconnect immediately. */
  resetConnections(fromHost: string): void;
  /** Sends an operator's call to the master. Returns the status code. */
  operator(body: unknown): Promise<number>;
}

export interface SimAgent {
  readonly host: string;
  /** Whether the agent's process runs. */
  readonly up: boolean;
  agentId(): string | null;
  /** Dynamically reserved resources of this agent, from its stored state. */
  reserved(): readonly Resource[];
  /** Starts the agent's process with the state in its work directory. */
  start(): void;
  /** Kills the agent's process. Its containers keep running. */
  stop(): void;
  /** Like `stop`, but no packet tells the master, which goes on offering the agent until its pings have failed. */
  vanish(): void;
  /** Deletes the work directory, so that the agent registers with a new ID on its next start. */
  wipe(): void;
  /** The state in the work directory. It may be replaced while the agent is down. */
  checkpoint: AgentCheckpoint | null;
  /** Delivers a container runtime event to the agent. Events are queued while the agent process is down. */
  containerEvent(containerId: string, event: ContainerEvent): void;
}

export interface SimMesosOptions {
  readonly clock: VirtualClock;
  readonly network: Network;
  readonly ids: (name: string) => Ids;
  readonly agents: readonly AgentDescription[];
  readonly runtimeOf: (host: string) => ContainerRuntime;
  readonly disk: SimMesosDisk;
  readonly story: (actor: string, text: string) => void;
  /** Whether masters may fail. If so, each master persists its registry for its successor. */
  readonly mastersFail: boolean;
  /** Whether the master needs 75 s to find an agent unreachable, as Mesos does by default. */
  readonly hasDefaultPings: boolean;
}
/** The volumes of all hosts. */
export interface SimMesosDisk {
  create(host: string, path: string): void;
  remove(host: string, path: string): void;
}

export const MASTER_HOST = '10.0.1.1';
export const MASTER_URL = `http://${MASTER_HOST}:5050`;
const AGENT_PING_TIMEOUT_MS = 2_000;
const MESOS_DEFAULT_PINGS = { agentPingTimeoutMs: 15_000, agentPingTimeoutsMax: 5 };
const AGENT_REREGISTER_TIMEOUT_MS = 30_000;
/** An agent that has lost its connection reconnects after this time. */
const RECONNECT_DELAY_MS = 200;

const TERMINAL_STATE = /"state":"TASK_(FINISHED|FAILED|KILLED|ERROR|DROPPED|LOST|GONE)/;

export function createSimMesos(options: SimMesosOptions): SimMesos {
  const { clock, network } = options;
  const now = (): Instant => ({ monotonicMs: clock.monotonicMs(), wallMs: clock.wallMs() });
  const denied = new Set<string>();
  let registry: Registry | null = null;
  const createMaster = () =>
    createMasterMachine({
      ids: options.ids('master'),
      hostname: 'master.example',
      ip: MASTER_HOST,
      port: 5050,
      startedAt: now(),
      allocationIntervalMs: 500,
      ...(options.hasDefaultPings ? MESOS_DEFAULT_PINGS : { agentPingTimeoutMs: AGENT_PING_TIMEOUT_MS }),
      agentReregisterTimeoutMs: AGENT_REREGISTER_TIMEOUT_MS,
      standsBy: options.mastersFail,
      authorize: (action) => !denied.has(action),
    });
  /** `null` while no master leads. */
  let master: MasterMachine | null = null;
  const exchanges = new Map<string, Exchange>();
  const links = new Map<string, Link>();
  let exchangeCount = 0;
  let requests = 0;
  const kills = new Set<string>();
  const reportedEnds = new Set<string>();

  const passToMaster = (input: MasterInput) => {
    for (const output of master?.handle(input, now()) ?? []) carryOut(output);
    masterTick.schedule();
  };
  const masterTick = createTick(
    clock,
    () => master?.nextWakeMs() ?? null,
    () => passToMaster({ kind: 'tick' }),
  );

  /** Sends a response, possibly with a delay. If the response is lost, the connection is reset. */
  const respond = (name: string, exchange: Exchange, response: MemoryResponse) => {
    const [inMs] = network.arrivalsOf(MASTER_HOST, exchange.fromHost);
    if (inMs === undefined) {
      resetExchange(name);
      return;
    }
    exchange.channel.send(() => {
      exchanges.delete(name);
      exchange.answer(response);
    }, inMs);
  };

  const carryOut = (output: MasterOutput) => {
    if (output.kind === 'send') {
      const link = links.get(output.link);
      link?.toAgent.send(() => link.receive(output.message));
      return;
    }
    if (output.kind === 'store') registry = output.registry;
    // `exit` can be ignored, because only one master runs at a time and so it never loses the leadership.
    if (output.kind === 'store' || output.kind === 'exit') return;
    const exchange = exchanges.get(output.exchange);
    if (exchange === undefined) return;
    switch (output.kind) {
      case 'respond':
        respond(output.exchange, exchange, output);
        return;
      case 'open-stream': {
        const { stream } = exchange;
        exchange.channel.send(() => exchange.answer({ ...output, body: stream }));
        return;
      }
      case 'record': {
        if (TERMINAL_STATE.test(output.json))
          reportedEnds.add(JSON.parse(output.json).update.status.task_id.value);
        const bytes = new TextEncoder().encode(output.json);
        exchange.channel.send(() => {
          exchange.stream.push(`${bytes.byteLength}\n`);
          exchange.stream.push(bytes);
        });
        return;
      }
      case 'close-stream':
        exchanges.delete(output.exchange);
        exchange.channel.send(() => exchange.stream.end());
    }
  };

  const request = async (
    fromHost: string,
    {
      method,
      url,
      headers,
      body,
    }: { method: string; url: string; headers: Readonly<Record<string, string>>; body?: string | undefined },
    gone: AbortSignal,
    ended: AbortSignal,
  ): Promise<MemoryResponse> => {
    const target = new URL(url);
    if (master === null || target.hostname !== MASTER_HOST || network.severed(fromHost, MASTER_HOST)) {
      throw new HttpTransportError('connect-failed', `${url}: no route to host`);
    }
    const given = { method, path: target.pathname + target.search, headers, body: body ?? '' };
    const toMaster = network.channel(fromHost, MASTER_HOST);
    const arrivals = network.arrivalsOf(fromHost, MASTER_HOST);
    const { promise, resolve, reject } = Promise.withResolvers<MemoryResponse>();
    // Avoid an unhandled rejection if the connection breaks before the response is awaited.
    promise.catch(() => {});
    const stream = createByteStream();
    const toClient = network.channel(MASTER_HOST, fromHost);
    exchangeCount += 1;
    const name = `exchange-${exchangeCount}`;
    exchanges.set(name, { fromHost, stream, channel: toClient, answer: resolve, fail: reject });
    let arrived = false;
    // Once sent, a request arrives even if the client disconnects. The master notices the disconnect only after it has
    // received the request.
    const onClientClosed = () => {
      if (!arrived || !exchanges.delete(name)) return;
      toClient.close();
      passToMaster({ kind: 'stream-closed', exchange: name });
    };
    gone.addEventListener('abort', onClientClosed, { once: true });
    ended.addEventListener('abort', onClientClosed, { once: true });
    const arrive = () => {
      arrived = true;
      requests += 1;
      if (!exchanges.has(name)) return;
      passToMaster({ kind: 'request', exchange: name, ...given });
      if (gone.aborted || ended.aborted) onClientClosed();
    };
    const [first, second] = arrivals;
    if (first === undefined) toMaster.send(() => resetExchange(name));
    else toMaster.send(arrive, first);
    // SUBSCRIBE calls are not duplicated, because their response is a stream.
    if (second !== undefined && !isSubscription(given)) {
      void clock.sleep(second).then(() => deliverDuplicate(given));
    }
    return await promise;
  };

  /** Delivers a duplicate request and discards the response. */
  const deliverDuplicate = (given: MasterRequest) => {
    exchangeCount += 1;
    passToMaster({ kind: 'request', exchange: `exchange-${exchangeCount}`, ...given });
  };

  const resetExchange = (name: string) => {
    const exchange = exchanges.get(name);
    if (exchange === undefined) return;
    exchanges.delete(name);
    exchange.channel.close();
    const error = new HttpTransportError('connection-lost', 'the connection was reset');
    exchange.stream.fail(error);
    exchange.fail(error);
    passToMaster({ kind: 'stream-closed', exchange: name });
  };

  const transport = (fromHost: string) => {
    const ended = new AbortController();
    return {
      transport: createMemoryTransport(({ gone, ...given }) => {
        if (given.body?.includes('"type":"KILL"') === true)
          kills.add(JSON.parse(given.body).kill.task_id.value);
        return request(fromHost, given, gone, ended.signal);
      }),
      end: () => ended.abort('ended'),
    };
  };

  /** Resets the connections that cross a failed network link. */
  network.onChange(() => {
    for (const [name, exchange] of [...exchanges]) {
      if (network.severed(exchange.fromHost, MASTER_HOST)) resetExchange(name);
    }
    for (const agent of agents) agent.networkChanged();
  });

  let linkCount = 0;
  const createAgent = (description: AgentDescription): LinkedAgent => {
    const host = description.ip;
    const runtime = options.runtimeOf(host);
    const ids = options.ids(`agent ${host}`);
    let checkpoint: AgentCheckpoint | null = null;
    let machine: AgentMachine | null = null;
    let link: Link | null = null;
    let missed: { readonly containerId: string; readonly event: ContainerEvent }[] = [];

    const passToAgent = (input: AgentInput) => {
      if (machine === null) return;
      const outputs = machine.handle(input, now());
      for (const output of outputs) carryOutForAgent(output);
      tick.schedule();
    };
    const tick = createTick(
      clock,
      () => machine?.nextWakeMs() ?? null,
      () => passToAgent({ kind: 'tick' }),
    );

    const carryOutForAgent = (output: AgentOutput) => {
      switch (output.kind) {
        case 'persist':
          checkpoint = output.checkpoint;
          return;
        case 'send':
          sendToMaster(output.message);
          return;
        case 'launch':
          runtime.launch(output.spec);
          return;
        case 'launch-group':
          runtime.launchGroup(output.spec);
          return;
        case 'kill':
          runtime.kill(output.containerId, output.graceMs);
          return;
        case 'destroy':
          runtime.destroy(output.containerId);
          return;
        case 'create-volume':
          options.disk.create(host, output.hostPath);
          return;
        case 'remove-volume':
          options.disk.remove(host, output.hostPath);
          return;
        case 'exit':
          options.story(host, `the agent exits: ${output.message}`);
          stop();
      }
    };

    const sendToMaster = (message: AgentToMaster) => {
      const current = link;
      if (current !== null && (message.kind === 'register' || message.kind === 'reregister')) {
        // Registration uses a new connection. Messages to the agent that are in transit on the old one are lost.
        current.toAgent.close();
        current.toAgent = network.channel(MASTER_HOST, host);
      }
      current?.toMaster.send(() => {
        if (links.has(current.name)) passToMaster({ kind: 'agent-message', link: current.name, message });
      });
    };

    const connect = () => {
      const isOpen = network.reachable(host, MASTER_HOST) && network.reachable(MASTER_HOST, host);
      if (master === null || machine === null || link !== null || !isOpen) return;
      linkCount += 1;
      const created: Link = {
        name: `link-${linkCount}`,
        toAgent: network.channel(MASTER_HOST, host),
        toMaster: network.channel(host, MASTER_HOST),
        receive: (message) => {
          if (link === created) passToAgent({ kind: 'message', message });
        },
      };
      link = created;
      links.set(created.name, created);
      passToAgent({ kind: 'link-up' });
    };

    const disconnect = (isNoticed = true) => {
      if (link === null) return;
      const { name, toAgent, toMaster } = link;
      link = null;
      toAgent.close();
      toMaster.close();
      links.delete(name);
      if (isNoticed) passToMaster({ kind: 'agent-link-lost', link: name });
      passToAgent({ kind: 'link-down' });
    };

    const start = () => {
      if (machine !== null) return;
      machine = createAgentMachine({
        description,
        workDirectory: WORK_DIRECTORY,
        ids,
        recovered: checkpoint,
      });
      tick.schedule();
      const due = missed;
      missed = [];
      for (const { containerId, event } of due) passToAgent({ kind: 'container', containerId, event });
      connect();
    };

    const stop = (isNoticed = true) => {
      if (machine === null) return;
      machine = null;
      tick.cancel();
      disconnect(isNoticed);
    };

    return {
      host,
      get up() {
        return machine !== null;
      },
      agentId: () => machine?.agentId() ?? checkpoint?.agentId ?? null,
      reserved: () =>
        (checkpoint?.totalResources ?? []).filter((resource) => (resource.reservations ?? []).length > 0),
      start,
      stop: () => stop(),
      vanish: () => stop(false),
      get checkpoint() {
        return checkpoint;
      },
      set checkpoint(next) {
        checkpoint = next;
      },
      wipe: () => {
        checkpoint = null;
        missed = [];
      },
      containerEvent: (containerId, event) => {
        if (machine === null) missed.push({ containerId, event });
        else passToAgent({ kind: 'container', containerId, event });
      },
      resetLink: () => {
        disconnect();
        void clock.sleep(RECONNECT_DELAY_MS).then(connect);
      },
      networkChanged: () => {
        if (master === null || network.severed(host, MASTER_HOST)) disconnect();
        else connect();
      },
    };
  };
  const agents = options.agents.map(createAgent);

  const elect = () => {
    if (master !== null) return;
    master = createMaster();
    if (options.mastersFail) passToMaster({ kind: 'elected', registry });
    masterTick.schedule();
    for (const agent of agents) agent.networkChanged();
  };
  elect();

  const failOver = (downMs: number) => {
    master = null;
    masterTick.cancel();
    for (const name of [...exchanges.keys()]) resetExchange(name);
    for (const agent of agents) agent.networkChanged();
    void clock.sleep(downMs).then(elect);
  };

  const operator = async (call: unknown): Promise<number> => {
    let status = 0;
    exchangeCount += 1;
    const exchange = `exchange-${exchangeCount}`;
    const headers = { 'content-type': 'application/json', accept: 'application/json' };
    // Elect a master now if there is none, because a real operator would wait for the election.
    elect();
    const body = JSON.stringify(call);
    const request = { kind: 'request', exchange, method: 'POST', path: '/api/v1', headers, body } as const;
    for (const output of master?.handle(request, now()) ?? []) {
      if (output.kind === 'respond' && output.exchange === exchange) status = output.status;
      else carryOut(output);
    }
    masterTick.schedule();
    return status;
  };

  return {
    transport,
    requests: () => requests,
    wasEndReported: (task) => reportedEnds.has(task),
    wasKillSent: (task) => kills.has(task),
    agents,
    canReach: (host) =>
      master !== null &&
      network.reachable(host, MASTER_HOST) &&
      network.reachable(MASTER_HOST, host) &&
      agents.some((agent) => agent.host === host && agent.up),
    failOver,
    resetLink: (host) => agents.find((agent) => agent.host === host)?.resetLink(),
    deny: (actions) => {
      denied.clear();
      for (const action of actions) denied.add(action);
    },
    resetConnections: (fromHost) => {
      for (const [name, exchange] of [...exchanges]) if (exchange.fromHost === fromHost) resetExchange(name);
    },
    agentAt: (host) => agents.find((agent) => agent.host === host) as SimAgent,
    operator,
  };
}

export const WORK_DIRECTORY = '/agent';

interface MasterRequest {
  readonly method: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

function isSubscription({ body }: MasterRequest): boolean {
  return body.includes('"SUBSCRIBE"');
}

interface Exchange {
  readonly fromHost: string;
  readonly stream: ByteStream;
  readonly channel: Channel;
  readonly answer: (response: MemoryResponse) => void;
  readonly fail: (error: Error) => void;
}

interface LinkedAgent extends SimAgent {
  networkChanged(): void;
  resetLink(): void;
}

interface Link {
  readonly name: string;
  toAgent: Channel;
  readonly toMaster: Channel;
  readonly receive: (message: MasterToAgent) => void;
}

/** Calls `wake` at the time requested by the master's or agent's state machine. */
function createTick(clock: VirtualClock, nextWakeMs: () => number | null, wake: () => void) {
  let dueMs: number | null = null;
  let waiting = new AbortController();
  const schedule = () => {
    const next = nextWakeMs();
    if (next === dueMs) return;
    waiting.abort('done');
    dueMs = next;
    if (next === null) return;
    const mine = new AbortController();
    waiting = mine;
    void clock.sleep(Math.max(0, next - clock.monotonicMs()), mine.signal).then(() => {
      if (mine.signal.aborted) return;
      dueMs = null;
      wake();
      schedule();
    });
  };
  return {
    schedule,
    cancel: () => {
      waiting.abort('done');
      dueMs = null;
    },
  };
}
