import type { Ids } from '../../src/base/ports.ts';
import type { Authorizer } from '../../src/local/master/access/acls.ts';
import { createMasterMachine, type MasterMachine } from '../../src/local/master/master-machine.ts';
import type { MasterInput, MasterOutput } from '../../src/local/master/state/master-io.ts';
import type { Registry } from '../../src/local/master/state/registry.ts';
import type { AgentDescription } from '../../src/local/messages/messages.ts';
import type { FrameworkInfo, Offer, Resource, SchedulerEvent } from '../../src/mesos/wire.ts';
import { createTestAgent, type TestAgent } from './test-agent.ts';
import {
  subscribeTestScheduler,
  type TestAnswer,
  type TestRequest,
  type TestScheduler,
  type TestSchedulerWorld,
  type TestStream,
} from './test-scheduler.ts';

/** In-memory master and agent state machines, connected with no latency. The test controls the clock. */
export interface Machines {
  readonly agents: readonly TestAgent[];
  nowMs(): number;
  /** Advances the clock by `ms` and fires all timers that become due. */
  advance(ms: number): void;
  subscribe(info?: Partial<FrameworkInfo>, suppressedRoles?: readonly string[]): TestScheduler;
  request(request: TestRequest): TestAnswer;
  /** Posts a JSON call to the operator API. */
  operator(body: unknown): TestAnswer;
  /**
   * Starts a new master. The agents in `returning` (by default, all agents) reconnect. If `severalMasters` is set, the
   * new master recovers the previous master's registry.
   */
  restartMaster(returning?: readonly TestAgent[]): void;
}

export interface MachinesOptions {
  /** Simulates a cluster with multiple masters. Only one master runs at a time. */
  readonly severalMasters?: boolean;
  /** By default, all actions are allowed. */
  readonly authorize?: Authorizer;
}

/** Subscribes a scheduler to a one-agent cluster, and returns the scheduler with its first offer. */
export function subscribed() {
  const machines = createMachines();
  const [agent] = machines.agents as [TestAgent];
  const scheduler = machines.subscribe();
  return { machines, agent, scheduler, offer: firstOffer(scheduler) };
}

/** Runs task `t` on the first of two agents, acknowledges all updates, and waits for the next offer. */
export function runningTask(options?: MachinesOptions) {
  const machines = createMachines([describeAgent(1), describeAgent(2)], options);
  const scheduler = machines.subscribe();
  const agent = machines.agents[0] as TestAgent;
  scheduler.launch(firstOffer(scheduler, agent.description.hostname), 't');
  agent.runContainer();
  scheduler.acknowledgeAll();
  machines.advance(2000);
  return { machines, scheduler, agent, agentId: agent.agentId() ?? '' };
}

/** @param hostname the agent whose offer to return. Defaults to any agent. */
export function firstOffer(scheduler: TestScheduler, hostname?: string): Offer {
  const offer = scheduler.offers().find((one) => hostname === undefined || one.hostname === hostname);
  if (offer === undefined) throw new Error('no offer was made');
  return offer;
}

const WALL_MS = 1_700_000_000_000;

export function describeAgent(number: number, given: Partial<AgentDescription> = {}): AgentDescription {
  const plain = (name: string, value: number): Resource => ({ name, type: 'SCALAR', scalar: { value } });
  const begin = 30_000 + number * 1000;
  return {
    hostname: `agent-${number}`,
    ip: '127.0.0.1',
    port: 5050 + number,
    resources: [
      plain('cpus', 4),
      plain('mem', 1024),
      plain('disk', 1024),
      { name: 'ports', type: 'RANGES', ranges: { range: [{ begin, end: begin + 99 }] } },
    ],
    attributes: [],
    domain: null,
    ...given,
  };
}

export function createMachines(
  descriptions: readonly AgentDescription[] = [describeAgent(1)],
  options: MachinesOptions = {},
): Machines {
  const ids = countingIds();
  const streams = new Map<string, TestStream>();
  const answers = new Map<string, TestAnswer>();
  let nowMs = 1000;
  let names = 0;
  const nameOf = (kind: string): string => {
    names += 1;
    return `${kind}-${names}`;
  };
  const now = () => ({ monotonicMs: nowMs, wallMs: WALL_MS + nowMs });
  let registry: Registry | null = null;
  const standsBy = options.severalMasters === true;
  const newMaster = (): MasterMachine => {
    const { authorize } = options;
    const where = { hostname: 'master', ip: '127.0.0.1', port: 5050 };
    const startedAt = now();
    return createMasterMachine({ ids, ...where, startedAt, standsBy, ...(authorize && { authorize }) });
  };
  let master = newMaster();
  const agents = descriptions.map((description) =>
    createTestAgent(description, { ids, now, toMaster, linkName: () => nameOf('link') }),
  );
  const schedulers: TestSchedulerWorld = {
    openStream: () => {
      const exchange = nameOf('stream');
      const stream = { events: [], ended: false };
      streams.set(exchange, stream);
      return { exchange, stream };
    },
    closeStream: (exchange) => toMaster({ kind: 'stream-closed', exchange }),
    request,
  };
  if (standsBy) toMaster({ kind: 'elected', registry });
  for (const agent of agents) agent.start();
  return {
    agents,
    nowMs: () => nowMs,
    advance(ms) {
      const endMs = nowMs + ms;
      for (let steps = 0; steps < 1_000_000; steps += 1) {
        const wakes = agents.map((agent) => agent.wakeMs() ?? Number.POSITIVE_INFINITY);
        const dueMs = Math.max(nowMs, Math.min(master.nextWakeMs(), ...wakes));
        if (dueMs > endMs) break;
        nowMs = dueMs;
        for (const agent of agents) if ((agent.wakeMs() ?? Infinity) <= nowMs) agent.handle({ kind: 'tick' });
        if (master.nextWakeMs() <= nowMs) toMaster({ kind: 'tick' });
      }
      nowMs = endMs;
    },
    subscribe: (info = {}, suppressed = []) => subscribeTestScheduler(schedulers, info, suppressed),
    request: (given) => request(given),
    operator: (body) => request({ path: '/api/v1', body: JSON.stringify(body) }),
    restartMaster(returning = agents) {
      master = newMaster();
      if (standsBy) toMaster({ kind: 'elected', registry });
      for (const agent of agents) agent.unlink();
      for (const agent of agents) if (returning.includes(agent)) agent.link();
    },
  };

  function toMaster(input: MasterInput): void {
    for (const output of master.handle(input, now())) carryOut(output);
  }

  function carryOut(output: MasterOutput): void {
    if (output.kind === 'respond') answers.set(output.exchange, output);
    else if (output.kind === 'open-stream') answers.set(output.exchange, { ...output, body: '' });
    else if (output.kind === 'record') {
      streams.get(output.exchange)?.events.push(JSON.parse(output.json) as SchedulerEvent);
    } else if (output.kind === 'close-stream') {
      const stream = streams.get(output.exchange);
      if (stream !== undefined) stream.ended = true;
    } else if (output.kind === 'store') {
      // Round-trip through JSON, as real storage does.
      registry = JSON.parse(JSON.stringify(output.registry)) as Registry;
    } else if (output.kind === 'send') {
      agents.find((agent) => agent.linkName() === output.link)?.receive(output.message);
    }
  }

  function request(
    { method = 'POST', path, headers = {}, body = '' }: TestRequest,
    exchange = nameOf('exchange'),
  ): TestAnswer {
    const all = { 'content-type': 'application/json', ...headers };
    toMaster({ kind: 'request', exchange, method, path, headers: all, body });
    const answer = answers.get(exchange);
    if (answer === undefined) throw new Error(`${method} ${path} was not answered`);
    return answer;
  }
}

/** Generates sequential IDs in UUID version 4 format. */
function countingIds(): Ids {
  let count = 0;
  return {
    uuid: () => {
      count += 1;
      return `00000000-0000-4000-8000-${count.toString(16).padStart(12, '0')}`;
    },
  };
}
