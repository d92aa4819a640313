import type { Command } from 'commander';
import { command, sentences } from '../../base/message.ts';
import { printableAll } from '../../base/printable-text.ts';
import { commandReceiptSchema, podStatusSchema } from '../../protocol/api/answers.ts';
import type { PublishedMember, PublishedView } from '../../protocol/api/view.ts';
import { treeLines } from '../common/output.ts';
import {
  addConnectionOptions,
  addQueryOptions,
  connect,
  printAnswer,
  type QueryFlags,
} from '../common/scheduler-flags.ts';
import { addOperationOptions, type OperationFlags, operate, type Result } from './operation.ts';

const MEMBER = 'The member, such as etcd-0';

/** The routes say `pod`, because in DC/OS' terms each member is a pod instance. */
export function register(command: Command): void {
  addQueryOptions(command.command('list'))
    .description('List the names of the members')
    .action((flags: QueryFlags) => printAnswer(flags, '/v1/pod', (names) => names as string[]));
  addQueryOptions(command.command('status'))
    .description('Show the states of the members’ Mesos tasks')
    .argument('[member]', `${MEMBER}; default: all members`)
    .action(async (slot: string | undefined, flags: QueryFlags) => {
      await printAnswer(flags, slot === undefined ? '/v1/pod/status' : pathOf(slot, 'status'), treeOf);
    });
  addConnectionOptions(command.command('info'))
    .description('Print the agents and Mesos tasks of a member as JSON')
    .argument('<member>', MEMBER)
    .action(async (slot: string, flags: QueryFlags) => {
      process.stdout.write(await (await connect(flags)).text(pathOf(slot, 'info')));
    });
  for (const { verb, about, done } of VERBS) {
    const change = command.command(verb).description(about).argument('<member>', MEMBER);
    if (verb === 'restart' || verb === 'pause') {
      change.option('--force', 'Proceed even if the cluster would temporarily lose quorum');
    }
    addOperationOptions(change, { waits: true })
      .addHelpText('after', `\nExit code: 0 if ${done}, 1 if not.`)
      .action(async (slot: string, flags: ChangeFlags) => await changeMember(verb, slot, flags));
  }
}

type ChangeFlags = OperationFlags & { readonly force?: true };

const VERBS = [
  {
    verb: 'restart',
    about: 'Restart a member and keep its data',
    done: 'the member is healthy again',
  },
  {
    verb: 'replace',
    about: 'Replace a member, and destroy the old member’s data',
    done: 'the new member is healthy',
  },
  {
    verb: 'pause',
    about: 'Stop a member’s etcd process, but keep its data and resources',
    done: 'the etcd process has stopped',
  },
  { verb: 'resume', about: 'Start etcd again on a paused member', done: 'the member is healthy again' },
] as const;
type Verb = (typeof VERBS)[number]['verb'];

const pathOf = (slot: string, verb: string): string => `/v1/pod/${encodeURIComponent(slot)}/${verb}`;

async function changeMember(verb: Verb, slot: string, flags: ChangeFlags): Promise<void> {
  await operate(flags, {
    path: `${pathOf(slot, verb)}?force=${flags.force === true}`,
    body: [],
    parse: (text) => commandReceiptSchema.parse(JSON.parse(text)),
    follow: (view, { disruption }) => {
      const change: Change = { slot, before: membersAt(view, slot), disruption };
      return { slots: [slot], resultIn: (now) => RESULTS[verb](change, now) };
    },
  });
}

interface Change {
  readonly slot: string;
  /** The members in this slot before the request was sent. */
  readonly before: readonly PublishedMember[];
  readonly disruption: string | null;
}

const membersAt = (view: PublishedView, slot: string): readonly PublishedMember[] =>
  view.members.filter((member) => member.slot === slot);
const isInProgress = (view: PublishedView, { disruption }: Change): boolean =>
  disruption !== null && view.disruption?.id === disruption;
const isServing = ({ role, healthy }: PublishedMember): boolean => role === 'voter' && healthy;
const done = (text: string): Result => ({ isDone: true, text });
const failed = (text: string): Result => ({
  isDone: false,
  text: sentences`${text}: see ${command('status')}`,
});

const RESULTS: Readonly<Record<Verb, (change: Change, view: PublishedView) => Result>> = {
  restart: (change, view) => {
    const { slot, before, disruption } = change;
    if (isInProgress(view, change)) return null;
    const [member, ...more] = membersAt(view, slot);
    const isNew = member !== undefined && !before.some(({ task }) => task === member.task);
    // Wait until the restarted member is healthy, which also requires the cluster to have a quorum.
    if (isNew && more.length === 0) return isServing(member) ? done(`${slot} was restarted`) : null;
    return disruption === null
      ? null
      : failed(`either ${slot} was not restarted, or it is now being replaced`);
  },
  replace: ({ slot, before }, view) => {
    const [member, ...more] = membersAt(view, slot);
    if (member === undefined || more.length > 0 || !isServing(member)) return null;
    return before.length === 1 && before[0]?.seat === member.seat
      ? null
      : done(`${slot} was replaced; the new member is on ${member.hostname}`);
  },
  pause: (change, view) => {
    const { slot } = change;
    if (isInProgress(view, change)) return null;
    const paused = membersAt(view, slot).find((member) => member.paused !== null);
    if (paused === undefined) return failed(`${slot} was not paused`);
    return paused.phase === 'running' || paused.phase === 'backing-off' ? null : done(`${slot} is paused`);
  },
  resume: ({ slot }, view) =>
    membersAt(view, slot).some((member) => isServing(member) && member.paused === null)
      ? done(`${slot} is healthy again`)
      : null,
};

/** @param response the status of all pods, or of one instance */
function treeOf(response: unknown): readonly string[] {
  const answer = printableAll(response);
  const all = podStatusSchema.safeParse(answer);
  const instances = all.success
    ? all.data.pods.flatMap((pod) => pod.instances)
    : podStatusSchema.shape.pods.element.shape.instances.parse([answer]);
  const branches = instances.map(({ name, tasks }) => ({
    name,
    leaves: tasks.length === 0 ? ['no task yet'] : tasks.map((task) => `${task.name} (${task.status})`),
  }));
  return treeLines('etcd', branches);
}
