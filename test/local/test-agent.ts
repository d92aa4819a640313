import type { Ids } from '../../src/base/ports.ts';
import type { AgentCheckpoint } from '../../src/local/agent/agent-checkpoint.ts';
import {
  type AgentInput,
  type AgentMachine,
  createAgentMachine,
} from '../../src/local/agent/agent-machine.ts';
import type { AgentOutput } from '../../src/local/agent/agent-state.ts';
import type {
  ContainerEvent,
  ContainerSpec,
  GroupSpec,
} from '../../src/local/containers/container-runtime.ts';
import type { MasterInput } from '../../src/local/master/state/master-io.ts';
import type { Instant } from '../../src/local/messages/instant.ts';
import type { AgentDescription, MasterToAgent } from '../../src/local/messages/messages.ts';

/** An agent state machine, connected to a master state machine with no latency. */
export interface TestAgent {
  readonly description: AgentDescription;
  /** The launched containers, oldest first. */
  readonly launched: ContainerSpec[];
  readonly launchedGroups: GroupSpec[];
  readonly kills: { readonly containerId: string; readonly graceMs: number }[];
  readonly destroyed: string[];
  readonly volumes: Set<string>;
  readonly sent: { readonly kind: string; readonly atMs: number }[];
  checkpoint(): AgentCheckpoint | null;
  agentId(): string | null;
  /** Emits an event for the container at `index`. Defaults to the newest container. */
  containerEvent(event: ContainerEvent, index?: number): void;
  /** Emits the `starting` and `running` events for a container. */
  runContainer(index?: number): void;
  handle(input: AgentInput): void;
  unlink(): void;
  link(): void;
  /** Simulates an agent crash. The agent's containers keep running. */
  crash(): void;
  start(): void;
  wipe(): void;
  readonly exited: string | null;
  /** Set this to simulate SIGSTOP, and clear it to simulate SIGCONT. */
  paused: boolean;
  /** While this is set, messages from the master are held in flight. */
  holding: boolean;
}

export interface LinkedTestAgent extends TestAgent {
  /** Delivers a message from the master. */
  receive(message: MasterToAgent): void;
  linkName(): string | null;
  wakeMs(): number | null;
}

export interface TestAgentWorld {
  readonly ids: Ids;
  readonly now: () => Instant;
  /** Returns a new connection ID. */
  readonly linkName: () => string;
  readonly toMaster: (input: MasterInput) => void;
}

export function createTestAgent(description: AgentDescription, world: TestAgentWorld): LinkedTestAgent {
  const { ids, now, toMaster } = world;
  let machine: AgentMachine | null = null;
  let checkpoint: AgentCheckpoint | null = null;
  let link: string | null = null;
  const waiting: AgentInput[] = [];
  const underWay: MasterToAgent[] = [];
  let paused = false;
  let holding = false;
  const agent = {
    description,
    launched: [] as ContainerSpec[],
    launchedGroups: [] as GroupSpec[],
    kills: [] as { containerId: string; graceMs: number }[],
    destroyed: [] as string[],
    volumes: new Set<string>(),
    sent: [] as { kind: string; atMs: number }[],
    exited: null as string | null,
    get paused() {
      return paused;
    },
    set paused(value: boolean) {
      paused = value;
      if (!paused) for (const input of waiting.splice(0)) agent.handle(input);
    },
    get holding() {
      return holding;
    },
    set holding(value: boolean) {
      holding = value;
      if (!holding) for (const message of underWay.splice(0)) agent.receive(message);
    },
    receive: (message: MasterToAgent) => {
      if (holding) underWay.push(message);
      else agent.handle({ kind: 'message', message });
    },
    linkName: () => link,
    wakeMs: () => (paused ? null : (machine?.nextWakeMs() ?? null)),
    checkpoint: () => checkpoint,
    agentId: () => machine?.agentId() ?? null,
    containerEvent: (event: ContainerEvent, index = -1) => {
      const containerId = agent.launched.at(index)?.containerId ?? '';
      agent.handle({ kind: 'container', containerId, event });
    },
    runContainer: (index = -1) => {
      agent.containerEvent({ kind: 'starting', executorPid: 7 }, index);
      agent.containerEvent({ kind: 'running', executorPid: 7 }, index);
    },
    handle: (input: AgentInput) => {
      if (paused) waiting.push(input);
      else for (const output of machine?.handle(input, now()) ?? []) carryOut(output);
    },
    unlink: () => {
      const lost = link;
      link = null;
      agent.handle({ kind: 'link-down' });
      if (lost !== null) toMaster({ kind: 'agent-link-lost', link: lost });
    },
    link: () => {
      link = world.linkName();
      agent.handle({ kind: 'link-up' });
    },
    crash: () => {
      machine = null;
      agent.unlink();
    },
    start: () => {
      machine = createAgentMachine({ description, workDirectory: '/srv/agent', ids, recovered: checkpoint });
      agent.link();
    },
    wipe: () => {
      checkpoint = null;
    },
  };
  return agent;

  function carryOut(output: AgentOutput): void {
    if (output.kind === 'persist') {
      // Round-trip through JSON, as real storage does.
      checkpoint = JSON.parse(JSON.stringify(output.checkpoint)) as AgentCheckpoint;
    } else if (output.kind === 'send') {
      agent.sent.push({ kind: output.message.kind, atMs: now().monotonicMs });
      if (link !== null) toMaster({ kind: 'agent-message', link, message: output.message });
    } else if (output.kind === 'launch') agent.launched.push(output.spec);
    else if (output.kind === 'launch-group') agent.launchedGroups.push(output.spec);
    else if (output.kind === 'kill') agent.kills.push(output);
    else if (output.kind === 'destroy') agent.destroyed.push(output.containerId);
    else if (output.kind === 'create-volume') agent.volumes.add(output.hostPath);
    else if (output.kind === 'remove-volume') agent.volumes.delete(output.hostPath);
    else {
      agent.exited = output.message;
      agent.crash();
    }
  }
}
