import type { ContainerEvent } from '../../src/local/containers/container-runtime.ts';
import { type Authorizer, createAuthorizer } from '../../src/local/master/access/acls.ts';
import {
  createBasicAuthenticator,
  type MasterAuthentication,
} from '../../src/local/master/access/authentication.ts';
import type { AgentDescription } from '../../src/local/messages/messages.ts';
import { parseAcls } from '../../src/local/processes/access-files.ts';
import type { DomainInfo, Resource } from '../../src/mesos/wire.ts';

/**
 * Describes the environment of a recording: its agents, their task processes, and actions taken on the agents. Scripts
 * are transcribed from the recordings' notes, commands and times rather than derived at run time, so the recordings
 * themselves are used only for the comparison.
 */
export interface ServerScript {
  /** The agents, in registration order. */
  readonly agents: readonly ScriptedAgent[];
  readonly masterDomain?: DomainInfo;
  /** Defaults to a single master on port 5050. The first master is the initial leader. */
  readonly masterPorts?: readonly number[];
  /** Default: no authentication. */
  readonly authentication?: MasterAuthentication;
  /** Maps each scheduler to its `Authorization` header, which the recordings omit. */
  readonly credentials?: Readonly<Record<string, string>>;
  readonly authorize?: Authorizer;
  /** Failures and elections of masters. Agents connect to the leader. */
  readonly elections?: readonly Election[];
  /** The index of the master that receives requests from `fromMs` onwards. Initially, requests go to master 0. */
  readonly asked?: readonly { readonly fromMs: number; readonly master: number }[];
  readonly tasks?: Readonly<Record<string, readonly TaskStep[]>>;
  readonly actions?: readonly AgentAction[];
}

export interface ScriptedAgent {
  readonly description: AgentDescription;
  /** The time at which the agent registered. It matters only because it determines when the agent is pinged. */
  readonly registeredMs: number;
}

export interface Election {
  readonly t: number;
  readonly master: number;
  readonly what: 'killed' | 'elected';
}

/** An event of a task's container at a recorded time. */
export interface TaskStep {
  readonly t: number;
  readonly event: ContainerEvent | 'fetch-failed';
  /** The event only happens if the agent has killed the container with this grace period. */
  readonly killedGraceMs?: number;
}

export interface AgentAction {
  readonly t: number;
  readonly hostname: string;
  /**
   * `pause`, `resume` and `shut-down` simulate SIGSTOP, SIGCONT and SIGUSR1. `kill` terminates the agent but not its
   * tasks. `start` reuses the agent's work directory, and `start-empty` uses an empty work directory.
   */
  readonly what: 'pause' | 'resume' | 'kill' | 'start' | 'start-empty' | 'shut-down';
}

const scalar = (name: string, value: number): Resource => ({ name, type: 'SCALAR', scalar: { value } });
const ports = (begin: number, end: number): Resource => ({
  name: 'ports',
  type: 'RANGES',
  ranges: { range: [{ begin, end }] },
});

function agent(number: number, registeredMs: number): ScriptedAgent {
  const first = 30_000 + number * 1000;
  return {
    registeredMs,
    description: {
      hostname: `agent-${number}.example`,
      ip: '127.0.0.1',
      port: 5050 + number,
      resources: [scalar('cpus', 4), scalar('mem', 4096), scalar('disk', 10_240), ports(first, first + 99)],
      attributes: [
        { name: 'zone', type: 'TEXT', text: { value: `z${number}` } },
        { name: 'rack', type: 'TEXT', text: { value: `r${number}` } },
      ],
      domain: null,
    },
  };
}

/** Agents that registered in this order within the 300 ms before the first scheduler subscribed. */
const agents = (...numbers: readonly number[]) => numbers.map((number, index) => agent(number, 300 + index));

function at(t: number, event: ContainerEvent | 'fetch-failed', killedGraceMs?: number): TaskStep {
  return killedGraceMs === undefined ? { t, event } : { t, event, killedGraceMs };
}
const starting = (t: number) => at(t, { kind: 'starting', executorPid: 4000 + t });
const running = (t: number, startedAt: number) => at(t, { kind: 'running', executorPid: 4000 + startedAt });
const started = (first: number, second: number) => [starting(first), running(second, first)];
const health = (t: number, healthy: boolean) => at(t, { kind: 'health', healthy });
const exited = (t: number, code: number) => at(t, { kind: 'exited', code, signal: null, killed: false });
const signalled = (t: number, signal: string) => at(t, { kind: 'exited', code: null, signal, killed: false });
const killed = (killing: number, end: number, signal: string, graceMs: number) => [
  at(killing, { kind: 'killing', becauseUnhealthy: false }, graceMs),
  at(end, { kind: 'exited', code: null, signal, killed: true }, graceMs),
];

/** In a task group, a task's PID is reported once the task is running, or sometimes while it is still starting. */
const startedInGroup = (first: number, second: number, knownPid: number | null = null) => [
  at(first, { kind: 'starting', executorPid: knownPid }),
  at(second, { kind: 'running', executorPid: knownPid ?? 4000 + second }),
];
/** The steps of a task that the executor kills because another task in its group has exited. */
const died = (killing: number, end: number, signal: string) => [
  at(killing, { kind: 'killing', becauseUnhealthy: false }),
  at(end, { kind: 'exited', code: null, signal, killed: true }),
];

const domain = (zone: string): DomainInfo => ({
  fault_domain: { region: { name: 'r1' }, zone: { name: zone } },
});

function basic(principal: string, secret: string): string {
  return `Basic ${Buffer.from(`${principal}:${secret}`).toString('base64')}`;
}

export const SERVER_SCRIPTS: Readonly<Record<string, ServerScript>> = {
  '01-subscribe-offers-decline': { agents: agents(1, 2, 3) },
  '02-launch-update-kill': {
    agents: agents(2, 1, 3),
    tasks: {
      // Runs `exec python3 -m http.server`. The task's kill policy sets a 5 s grace period.
      'etcd-0__1': [...started(580, 588), health(1772, true), ...killed(1800, 1874, 'SIGTERM', 5000)],
      // Runs `trap "" TERM; …`. The KILL call sets a 2 s grace period.
      stubborn__1: [...started(2057, 2066), ...killed(3075, 6171, 'SIGKILL', 2000)],
    },
  },
  '03-task-failures': {
    agents: agents(3, 2, 1),
    tasks: {
      exit1__1: [...started(608, 616), exited(798, 1)],
      exit0__1: [...started(1115, 1130), exited(1301, 0)],
      selfkill__1: [...started(1521, 1528), signalled(1709, 'SIGKILL')],
      nofetch__1: [at(2159, 'fetch-failed')],
      sick__1: [
        ...started(2569, 2584),
        health(2671, false),
        health(3284, false),
        at(3288, { kind: 'killing', becauseUnhealthy: true }),
        at(3384, { kind: 'exited', code: null, signal: 'SIGTERM', killed: true }),
      ],
      victim__1: [...started(3762, 3770), signalled(3941, 'SIGKILL')],
      orphan__1: [...started(4158, 4173), at(4297, { kind: 'executor-terminated' })],
    },
  },
  '04-reservations-and-volumes': {
    agents: agents(1, 2, 3),
    tasks: {
      vol__1: [...started(601, 605), exited(4710, 0)],
      vol__2: [...started(4913, 4920), exited(5107, 0)],
    },
  },
  '05-reconcile': { agents: agents(2, 3, 1), tasks: { r__1: started(581, 588) } },
  '06-scheduler-failover': { agents: agents(1, 3, 2), tasks: { f__1: started(609, 618) } },
  '07-bad-calls': { agents: agents(1), tasks: { dup: started(2713, 2721) } },
  '08-agent-lost-and-back': {
    agents: [agent(1, 299), agent(3, 300), agent(2, 301)],
    tasks: { lost__1: started(626, 632) },
    actions: [
      { t: 1133, hostname: 'agent-1.example', what: 'pause' },
      { t: 4320, hostname: 'agent-1.example', what: 'resume' },
      { t: 4345, hostname: 'agent-1.example', what: 'kill' },
      { t: 7500, hostname: 'agent-1.example', what: 'start' },
    ],
  },
  '09-agent-shutdown': {
    agents: agents(2, 3, 1),
    tasks: { bye__1: started(749, 781) },
    actions: [{ t: 1090, hostname: 'agent-2.example', what: 'shut-down' }],
  },
  '10-maintenance-and-drain': {
    agents: agents(3, 2, 1),
    // The grace period is 0 because the recorded drain request set it in a field that Mesos does not recognise.
    tasks: { m__1: [...started(768, 782), ...killed(2668, 2695, 'SIGTERM', 0)] },
  },
  '11-authentication': {
    agents: agents(1),
    authentication: {
      authenticate: createBasicAuthenticator(new Map([['etcd-principal', 'secret']])),
      realms: new Set(['scheduler', 'readonly', 'readwrite']),
    },
    credentials: {
      b: basic('etcd-principal', 'wrong'),
      c0: basic('etcd-principal', 'secret'),
      c: basic('etcd-principal', 'secret'),
    },
  },
  '12-master-failover-zookeeper': {
    masterPorts: [5050, 5060],
    agents: agents(1, 2),
    tasks: { ha__1: started(8552, 8557) },
    asked: [
      { fromMs: 8306, master: 1 },
      { fromMs: 8320, master: 0 },
      { fromMs: 9067, master: 1 },
    ],
    elections: [
      { t: 9060, master: 0, what: 'killed' },
      { t: 13_300, master: 1, what: 'elected' },
    ],
  },
  '13-default-executor-task-group': {
    agents: agents(1),
    tasks: {
      node__1: [
        ...startedInGroup(650, 691),
        at(1050, { kind: 'killing', becauseUnhealthy: false, containerIsGone: true }, 3000),
        at(1060, { kind: 'exited', code: null, signal: 'SIGTERM', killed: true }, 3000),
      ],
      side__1: [...startedInGroup(688, 696, 4696), ...died(1098, 1190, 'SIGTERM')],
      'pod-0': [at(1345, { kind: 'executor-ended', status: 0 })],
    },
  },
  '14-unacknowledged-updates': {
    agents: agents(1),
    // The task runs `sleep 1`.
    tasks: { noack__1: [...started(774, 778), exited(1790, 0)] },
  },
  '15-pod-with-volume-two-groups': {
    agents: agents(1),
    tasks: {
      'etcd-0__1': [...startedInGroup(790, 855), ...killed(3325, 3380, 'SIGTERM', 3000)],
      'etcd-0-client__1': [...startedInGroup(1620, 1628, 5628), ...killed(1710, 1770, 'SIGTERM', 3000)],
      'etcd-0__pod-1': [at(3435, { kind: 'executor-ended', status: 0 })],
    },
  },
  '16-failover-timeout-expires': { agents: agents(1), tasks: { x__1: started(563, 573) } },
  '17-suppressed-at-subscribe-and-update-framework': { agents: agents(1) },
  '18-mount-disks-zones-and-prereserved-roles': {
    masterDomain: domain('z1'),
    agents: [
      {
        registeredMs: 2600,
        description: {
          ...agent(1, 0).description,
          resources: [
            scalar('cpus', 4),
            scalar('mem', 4096),
            scalar('disk', 10_240),
            {
              ...scalar('disk', 5000),
              disk: { source: { type: 'MOUNT', mount: { root: '/var/lib/mesos/disk1' } } },
            },
            ports(31_000, 31_010),
            { ...scalar('cpus', 1), reservations: [{ type: 'STATIC', role: 'storage' }] },
          ],
          domain: domain('z2'),
        },
      },
    ],
  },
  '19-failed-operations': { agents: agents(1), tasks: { user__1: started(3907, 3916) } },
  '20-agent-comes-back-with-an-empty-work-dir': {
    agents: agents(1, 2),
    tasks: { reborn__1: started(571, 579) },
    actions: [
      { t: 880, hostname: 'agent-1.example', what: 'kill' },
      { t: 1020, hostname: 'agent-1.example', what: 'start-empty' },
    ],
  },
  '21-member-and-client-name-tasks': {
    agents: agents(1),
    tasks: { 'etcd-0-client__1': started(585, 593), 'etcd-0__1': started(586, 606) },
  },
  '22-authorization': {
    agents: agents(1),
    authorize: createAuthorizer(
      parseAcls(
        JSON.stringify({
          register_frameworks: [
            { principals: { values: ['etcd-principal'] }, roles: { values: ['etcd'] } },
            { principals: { type: 'ANY' }, roles: { type: 'NONE' } },
          ],
          reserve_resources: [{ principals: { type: 'ANY' }, roles: { type: 'NONE' } }],
          run_tasks: [{ principals: { type: 'NONE' }, users: { values: ['root'] } }],
        }),
      ),
    ),
  },
  '23-tcp-check-that-never-kills': {
    agents: agents(1),
    tasks: {
      tcp__1: [
        ...started(852, 859),
        ...[936, 2042, 3049, 4155].map((t) => health(t, false)),
        health(5264, true),
        ...[9396, 10_504, 11_609].map((t) => health(t, false)),
      ],
    },
  },
  '24-children-of-a-killed-supervisor': {
    agents: agents(1),
    tasks: {
      plain__1: [...started(544, 550), signalled(2135, 'SIGKILL')],
      pact__1: [...started(7321, 7332), signalled(8921, 'SIGKILL')],
    },
  },
};

/** Script overrides for the Mesos 1.11 recordings. The times here are taken from the 1.11 recordings. */
export const DIFFERENCES_WITH_1_11: Readonly<Record<string, Partial<ServerScript>>> = {
  '09-agent-shutdown': { actions: [{ t: 725, hostname: 'agent-1.example', what: 'shut-down' }] },
  '13-default-executor-task-group': {
    tasks: {
      node__1: [...startedInGroup(489, 607), ...killed(954, 1028, 'SIGTERM', 3000)],
      side__1: [
        at(549, { kind: 'starting', executorPid: null }),
        running(607, 549),
        ...died(1031, 1144, 'SIGTERM'),
      ],
      'pod-0': [at(1184, { kind: 'executor-ended', status: 0 })],
    },
  },
  // The task exits before the recorded update arrives, because the agent's 10 s retry timer starts on sending.
  '14-unacknowledged-updates': { tasks: { noack__1: [...started(331, 395), exited(1300, 0)] } },
};
