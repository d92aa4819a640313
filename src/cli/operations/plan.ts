import type { Command } from 'commander';
import { readPlanErrors } from '../../assessment/conditions.ts';
import { VERSION } from '../../base/build.ts';
import { joinMessages, readMessage, sentences } from '../../base/message.ts';
import { printable } from '../../base/printable-text.ts';
import { type PublishedView, publishedPlanSchema } from '../../protocol/api/view.ts';
import { ALREADY_REPORTED } from '../../protocol/released-sentences.ts';
import { printResult } from '../common/output.ts';
import { addQueryOptions, connect, printAnswer, type QueryFlags } from '../common/scheduler-flags.ts';
import { addOperationOptions, type OperationFlags, operate, type Result } from './operation.ts';
import { planTree } from './plan-tree.ts';
import { viewBefore } from './scheduler-restart.ts';

export type PlanFlags = OperationFlags & { readonly force?: true };

const PLAN = ['<plan>', 'The plan, such as update'] as const;

/** Registers `etcd-mesos plan`, which mirrors the plan commands of DC/OS services. */
export function register(command: Command): void {
  addQueryOptions(command.command('list'))
    .description('List the names of the plans')
    .action((flags: QueryFlags) => printAnswer(flags, '/v1/plans', (names) => names as string[]));
  addQueryOptions(command.command('status'))
    .alias('show')
    .description('Show the phases and steps of a plan')
    .argument(...PLAN)
    .action(showPlan);
  for (const { verb, aliases, about, parts } of VERBS) {
    const change = command
      .command(verb)
      .aliases(aliases)
      .description(about)
      .argument(...PLAN);
    for (const part of parts) change.argument(part, 'Name or ID');
    if (verb === 'start') change.option('--force', FORCE);
    addOperationOptions(change, { waits: false }).action(
      async (name: string, ...rest: readonly unknown[]) => {
        const words = rest.filter((value) => typeof value === 'string');
        const flags = rest.find((value) => typeof value === 'object' && value !== null) as PlanFlags;
        await commandPlan(name, verb, { flags, phase: words[0], step: words[1] });
      },
    );
  }
}

export const FORCE = 'Proceed even if clients cannot write while a member restarts';

const VERBS = [
  { verb: 'start', aliases: [], about: 'Start a plan that is waiting for confirmation', parts: [] },
  {
    verb: 'pause',
    aliases: ['stop', 'interrupt'],
    about: 'Pause a plan after its current step',
    parts: ['[phase]'],
  },
  {
    verb: 'resume',
    aliases: ['continue'],
    about: 'Continue a plan that was paused, has failed, or is waiting for confirmation',
    parts: ['[phase]'],
  },
  {
    verb: 'restart',
    aliases: ['force-restart'],
    about: 'Retry failed or skipped steps',
    parts: ['[phase]', '[step]'],
  },
  {
    verb: 'force-complete',
    aliases: ['force'],
    about: 'Skip a step and leave the affected member unchanged',
    parts: ['<phase>', '<step>'],
  },
] as const;
type Verb = (typeof VERBS)[number]['verb'];

export async function showPlan(name: string, flags: QueryFlags): Promise<void> {
  const client = await connect(flags);
  // Read the plan from `/v1/view`, because `/v1/plans/<name>` returns an HTTP error for a failed plan.
  const { plans } = await client.view();
  const plan = plans.find((candidate) => candidate.name === name);
  if (plan === undefined) {
    process.stdout.write(await client.text(`/v1/plans/${encodeURIComponent(name)}`));
    return;
  }
  printResult(flags, publishedPlanSchema.parse(plan), () => planTree(plan));
}

export async function commandPlan(
  name: string,
  verb: Verb,
  options: {
    readonly flags: PlanFlags;
    readonly phase?: string | undefined;
    readonly step?: string | undefined;
  },
): Promise<void> {
  const { flags, phase, step } = options;
  const query = new URLSearchParams({
    ...(phase === undefined ? {} : { phase }),
    ...(step === undefined ? {} : { step }),
    ...(flags.force === true ? { force: 'true' } : {}),
  }).toString();

  const client = await connect(flags);
  if (name === 'update' && (verb === 'start' || verb === 'resume'))
    warnOfOtherRelease(await viewBefore(client, flags));

  await operate(
    flags,
    {
      path: `/v1/plans/${encodeURIComponent(name)}/${PATHS[verb]}${query === '' ? '' : `?${query}`}`,
      body: {},
      parse: (text) => ({ message: messageIn(text), json: jsonOf(text) }),
      follow: () => ({ slots: null, resultIn: (view) => resultIn(name, view) }),
    },
    client,
  );
}

/** Between the install of a release and the scheduler's restart, an update does not bring the members that release. */
function warnOfOtherRelease({ build }: PublishedView): void {
  if (build.split(' ')[0] === VERSION) return;
  process.stderr.write(
    `warning: the members follow the scheduler, which runs ${printable(build)}, but this command is ${VERSION}.\n` +
      'To change their release, change the scheduler’s first. See docs/upgrade.md.\n',
  );
}

/** Returns the plan's outcome, or `null` while it is running. Waiting for confirmation counts as a failure. */
function resultIn(name: string, { plans }: PublishedView): Result {
  const plan = plans.find((candidate) => candidate.name === name);
  if (plan === undefined) return { isDone: false, text: `the plan ${name} no longer exists` };
  const next = plan.phases.flatMap(({ steps }) => steps).find(({ status }) => status !== 'COMPLETE');
  if (plan.status === 'COMPLETE') return { isDone: true, text: `the plan ${name} is complete` };
  if (plan.status === 'ERROR')
    return {
      isDone: false,
      text: sentences`the plan ${name} has failed: ${joinMessages(readPlanErrors(plan), '; ')}`,
    };
  if (plan.status !== 'WAITING') return null;
  return {
    isDone: false,
    text: sentences`the plan ${name} is waiting: ${next ? readMessage(next) : 'the plan has not been started'}`,
  };
}

const PATHS: Readonly<Record<Verb, string>> = {
  start: 'start',
  pause: 'interrupt',
  resume: 'continue',
  restart: 'restart',
  'force-complete': 'forceComplete',
};

/** Wraps a plain-text response in JSON. As in DC/OS, the API responds with plain text if a command had no effect. */
function jsonOf(response: string): string {
  return response.startsWith('{') ? response : `${JSON.stringify({ message: response.trim() })}\n`;
}

function messageIn(response: string): string {
  try {
    const { detail, message } = JSON.parse(response) as { detail?: string; message?: string };
    return detail ?? message ?? response.trim();
  } catch {
    return response.trim().replace(ALREADY_REPORTED, '');
  }
}
