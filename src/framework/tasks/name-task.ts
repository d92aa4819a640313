import type { HealthCheck, Resource, TaskInfo } from '../../mesos/wire.ts';
import { DISCOVERY, VIP_LABEL } from '../../protocol/dns-names.ts';
import { isTlsNameTaskId } from '../../protocol/identifiers.ts';
import type { Seat } from '../../protocol/record/seat.ts';
import { type Ownership, taskLabels } from '../mesos/labels.ts';
import { scriptAs, taskUserOf } from './task-user.ts';

/**
 * The extra resources reserved for a member's name task. These are the smallest amounts that Mesos accepts without a
 * warning.
 */
export const NAME_SHARE: NonNullable<Seat['nameShare']> = { cpus: 0.01, memMb: 32 };

export interface NameTaskInput {
  readonly user: string;
  readonly owner: Ownership;
  readonly seat: Seat;
  readonly task: string;
  readonly resources: readonly Resource[];
}

/** The name task checks the client port every `intervalS` seconds and exits after `failuresMax` failures in a row. */
export const NAME_WATCH = { intervalS: 5, failuresMax: 6 } as const;

/**
 * Builds the Mesos task that publishes a member's client port in DNS. See
 * `docs/contributing/decisions/0004-name-tasks.md` for the rationale.
 */
export function nameTaskInfoOf(input: NameTaskInput): TaskInfo {
  const { owner, seat, task, resources } = input;
  const user = taskUserOf(input.user, owner.cluster, ['.']);
  const { client } = seat.ports;
  const name = isTlsNameTaskId(task) ? DISCOVERY.tlsClient : DISCOVERY.client;
  return {
    name,
    task_id: { value: task },
    agent_id: { value: seat.agentId },
    resources,
    command: { shell: true, user: user.account, value: scriptAs(user, commandOf(client)) },
    // DC/OS routes traffic from the virtual IP to the member only while this health check passes.
    health_check: clientCheckOf(client),
    labels: taskLabels(owner, seat),
    discovery: {
      visibility: 'EXTERNAL',
      name,
      ports: {
        ports: [
          {
            number: client,
            name: 'client',
            protocol: 'tcp',
            visibility: 'EXTERNAL',
            labels: { labels: [VIP_LABEL] },
          },
        ],
      },
    },
  };
}

/**
 * Builds a shell command that runs for as long as a process listens on the port. The command needs only `sh`, `grep`,
 * `sleep` and the world-readable `/proc/net/tcp`. Each line of that file lists the local address, the remote address
 * and the socket state in hexadecimal (0A means listening).
 */
function commandOf(port: number): string {
  const local = port.toString(16).toUpperCase().padStart(4, '0');
  const listens = `grep -qs ': [0-9A-F]*:${local} [0-9A-F]*:0000 0A ' /proc/net/tcp /proc/net/tcp6`;
  return [
    'closed=0',
    `while [ "$closed" -lt ${NAME_WATCH.failuresMax} ]`,
    `do if ${listens}; then closed=0; else closed=$((closed + 1)); fi`,
    `sleep ${NAME_WATCH.intervalS}`,
    'done',
    `echo 'nobody listens at port ${port} any more' >&2`,
    'exit 1',
  ].join('; ');
}

/** The number of failed health checks before Mesos kills a task. The largest uint32 effectively means never. */
const FAILURES_NEVER_KILL = 4_294_967_295;

/** Builds a Mesos health check that tests whether the client port accepts connections. */
export function clientCheckOf(port: number): HealthCheck {
  return {
    type: 'TCP',
    tcp: { port },
    delay_seconds: 0,
    interval_seconds: 10,
    timeout_seconds: 5,
    grace_period_seconds: 30,
    consecutive_failures: FAILURES_NEVER_KILL,
  };
}
