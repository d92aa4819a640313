import type { PublishedMember, PublishedView } from '../../protocol/api/view.ts';
import type { CommandAnswer } from '../../reconcile/command-answers.ts';
import { POD_VERBS, type PodVerb } from '../../reconcile/commands/pod-commands.ts';
import { type CommandSource, forceOf, operatorOf, submitAndRespond } from './api-commands.ts';
import {
  type ApiContext,
  type ApiRoute,
  change,
  json,
  problem,
  status,
  validNamesHint,
  withView,
} from './api-routes.ts';

/** Serves `/v1/leader/move` and the DC/OS-compatible `/v1/pod` routes. Each slot is an instance of the `etcd` pod. */
export function podRoutes(source: CommandSource): readonly ApiRoute[] {
  const { view } = source;
  const withSlot = (
    handler: (context: ApiContext, current: PublishedView, slot: string) => Response | Promise<Response>,
  ): ApiRoute['handler'] =>
    withView(view, (context, current) => {
      const slot = context.req.param('slot') ?? '';
      return slotsOf(current).includes(slot) ? handler(context, current, slot) : unknownPod(context, current);
    });
  return [
    status(
      '/v1/pod',
      'names of the members’ slots',
      withView(view, (context, current) => json(context, slotsOf(current))),
    ),
    status(
      '/v1/pod/status',
      'the tasks of every slot',
      withView(view, (context, current) =>
        json(context, {
          service: current.framework.name,
          pods: [{ name: 'etcd', instances: slotsOf(current).map((slot) => instanceOf(current, slot)) }],
        }),
      ),
    ),
    status(
      '/v1/pod/:slot/status',
      'the tasks of one slot',
      withSlot((context, current, slot) => json(context, instanceOf(current, slot))),
    ),
    status(
      '/v1/pod/:slot/info',
      'the agents and tasks of one slot',
      withSlot((context, current, slot) => json(context, infoOf(current, slot))),
    ),
    ...POD_VERBS.map((verb) =>
      change(
        `/v1/pod/:slot/${verb}`,
        ABOUT[verb],
        withSlot(async (context, _current, slot) => {
          const force = forceOf(context);
          if (force instanceof Response) return force;
          const command = { kind: 'pod', verb, slot, by: operatorOf(context), force } as const;
          return await submitAndRespond(context, source, command, (answer) => ({
            pod: slot,
            tasks: [`${slot}-server`],
            ...bodyOf(answer),
          }));
        }),
        ['force'],
      ),
    ),
    change(
      '/v1/leader/move',
      'transfer etcd leadership to the member given by to=<slot> (default: the most up-to-date member)',
      withView(view, async (context, current) => {
        const to = context.req.query('to') ?? null;
        if (to !== null && !slotsOf(current).includes(to)) return unknownPod(context, current, to);
        const command = { kind: 'move-leader', to, by: operatorOf(context) } as const;
        return await submitAndRespond(context, source, command, bodyOf);
      }),
      ['to'],
    ),
  ];
}

const ABOUT: Readonly<Record<PodVerb, string>> = {
  restart: 'restart the member and keep its data; force=true skips the quorum check',
  replace: 'replace the member with a new member on a new volume; the old volume is destroyed afterwards',
  pause: 'stop etcd until the member is resumed; force=true skips the quorum check',
  resume: 'start etcd on a paused member',
};

const bodyOf = ({ outcome, message, parts, disruption }: CommandAnswer) => ({
  outcome,
  message,
  parts,
  disruption: disruption ?? null,
});

export const slotsOf = (view: PublishedView): readonly string[] =>
  [...new Set(view.members.map((member) => member.slot))].sort();

export function unknownPod(
  context: ApiContext,
  view: PublishedView,
  slot = context.req.param('slot') ?? '',
): Response {
  return problem(context, 404, `Pod ${slot} not found`, validNamesHint(slotsOf(view)));
}

/** Describes a slot in the format of a DC/OS pod instance. */
function instanceOf(view: PublishedView, slot: string): unknown {
  const tasks = tasksOf(view, slot).map(({ id, name, state, override }) => ({
    id,
    name,
    status: override ?? state?.replace(/^TASK_/, '') ?? 'PENDING',
  }));
  return { name: slot, tasks };
}

/** Returns the subset of TaskInfo and TaskStatus fields that the scheduler knows. */
function infoOf(view: PublishedView, slot: string): unknown {
  return tasksOf(view, slot).map(({ id, name, state, member }) => {
    const identity = { task_id: { value: id }, agent_id: { value: member.agentId } };
    const { hostname, host, ports, seat, etcdVersion, memberId } = member;
    return {
      info: { name, ...identity, hostname, host, ports, reservation: seat, etcdVersion, memberId },
      status: { ...identity, state, healthy: member.healthy },
    };
  });
}

interface PodTask {
  readonly id: string;
  readonly name: string;
  readonly state: string | null;
  /** If not `null`, this value is shown instead of the task's state. */
  readonly override: string | null;
  readonly member: PublishedMember;
}

function tasksOf(view: PublishedView, slot: string): readonly PodTask[] {
  return view.members
    .filter((member) => member.slot === slot)
    .flatMap((member) => {
      const { task, mesosState, nameTask } = member;
      const server = {
        name: `${slot}-server`,
        state: mesosState,
        override: overrideOf(view, member),
        member,
      };
      const client = { name: `${slot}-client`, override: null, member };
      return [
        ...(task === null ? [] : [{ id: task, ...server }]),
        ...(nameTask === null ? [] : [{ id: nameTask.task, state: nameTask.mesosState, ...client }]),
      ];
    });
}

/** Returns the state to show instead of TASK_RUNNING while a member is starting, pausing or paused. */
function overrideOf({ disruption }: PublishedView, member: PublishedMember): string | null {
  const { slot, paused, phase, mesosState } = member;
  if (mesosState !== 'TASK_RUNNING') return null;
  const isBeingPaused = disruption?.kind === 'pause' && disruption.slot === slot;
  if (paused === null && !isBeingPaused) return phase === 'stopped' ? 'STARTING' : null;
  return isBeingPaused || phase === 'running' || phase === 'backing-off' ? 'PAUSING' : 'PAUSED';
}
