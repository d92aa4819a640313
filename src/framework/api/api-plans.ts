import { command, sentences } from '../../base/message.ts';
import type { PublishedPlan, PublishedView } from '../../protocol/api/view.ts';
import { PLAN_NAMES } from '../../protocol/record/cluster-record.ts';
import { ALREADY_REPORTED } from '../../protocol/released-sentences.ts';
import { already } from '../../reconcile/command-answers.ts';
import type { PlanVerb } from '../../reconcile/commands/plan-commands.ts';
import {
  answerOrExplain,
  type CommandSource,
  forceOf,
  operatorOf,
  submitAndRespond,
  submitOrExplain,
} from './api-commands.ts';
import {
  type ApiContext,
  type ApiRoute,
  change,
  json,
  problem,
  restricted,
  status,
  validNamesHint,
  withView,
} from './api-routes.ts';

/** Serves the DC/OS-compatible `/v1/plans` routes, and the routes that start, cancel or forget an uninstall. */
export function planRoutes(source: CommandSource): readonly ApiRoute[] {
  const { view } = source;
  const plans = () => view()?.plans ?? [];
  return [
    status('/v1/plans', 'names of plans', (context) =>
      json(
        context,
        plans().map((plan) => plan.name),
      ),
    ),
    status(
      '/v1/plans/:plan',
      'the status of a plan (HTTP 200 if complete, 202 if in progress, 417 if it has errors)',
      (context) => {
        const plan = plans().find((one) => one.name === context.req.param('plan'));
        if (plan === undefined) return unknownPlan(context, plans());
        const { name: _, ...body } = plan;
        return json(context, body, plan.errors.length > 0 ? 417 : plan.status === 'COMPLETE' ? 200 : 202);
      },
    ),
    ...VERBS.map(({ path, verb, about }) =>
      change(`/v1/plans/:plan/${path}`, about, commandPlan(source, verb), [
        'phase',
        'step',
        ...(verb === 'start' ? ['force'] : []),
      ]),
    ),
    restricted(
      'POST /v1/uninstall',
      'uninstall the service; the body {"destroyData": true} confirms that the data may be destroyed, and {"discardUnarchived": true} adds the writes that no backup has',
      uninstall(source),
    ),
    change(
      '/v1/uninstall/cancel',
      'cancel the uninstall; only possible before any data is destroyed',
      cancelUninstall(source),
    ),
    change(
      '/v1/uninstall/forget',
      'after an uninstall, let the scheduler create a cluster again',
      withView(view, (context, { uninstall }) => forgetUninstall(context, source, uninstall)),
    ),
  ];
}

/** Maps the URL path of each DC/OS plan command to its action. Several paths can share an action. */
const VERBS: readonly { readonly path: string; readonly verb: PlanVerb; readonly about: string }[] = [
  {
    path: 'start',
    verb: 'start',
    about: 'start a plan that requires a manual start; `?force=true` skips the quorum check',
  },
  { path: 'pause', verb: 'interrupt', about: 'same as `interrupt`' },
  { path: 'interrupt', verb: 'interrupt', about: 'finish the current step, then pause the plan' },
  { path: 'stop', verb: 'interrupt', about: 'same as `interrupt`' },
  { path: 'resume', verb: 'continue', about: 'same as `continue`' },
  {
    path: 'continue',
    verb: 'continue',
    about: 'continue a plan that is paused, has failed or is waiting for confirmation',
  },
  {
    path: 'restart',
    verb: 'restart',
    about: 'retry failed or skipped steps, optionally selected with `?phase=…&step=…`',
  },
  {
    path: 'forceComplete',
    verb: 'forceComplete',
    about: 'skip one step; specify it by name or ID with `?phase=…&step=…`',
  },
];

function commandPlan(source: CommandSource, verb: PlanVerb): (context: ApiContext) => Promise<Response> {
  return async (context) => {
    const now = source.view();
    const plan = now?.plans.find((one) => one.name === context.req.param('plan'));
    if (now === null || plan === undefined) return unknownPlan(context, now?.plans ?? []);
    const part = partOf(context, plan, verb);
    if (part instanceof Response) return part;
    const force = forceOf(context);
    if (force instanceof Response) return force;
    const name = PLAN_NAMES.find((one) => one === plan.name);
    if (name === undefined) return unknownPlan(context, now.plans);
    const by = operatorOf(context);
    const command = { kind: 'plan', plan: name, verb, step: part.step, force, by } as const;
    const answer = await submitOrExplain(context, source, command);
    if (answer instanceof Response) return answer;
    return answer.outcome === 'done'
      ? json(context, { message: `Received cmd: ${verb}`, detail: answer.message })
      : context.body(`${ALREADY_REPORTED}${answer.message}\n`, 208);
  };
}

/** Resolves the `phase` and `step` query parameters (names or IDs). A `null` step means all steps. */
function partOf(
  context: ApiContext,
  plan: PublishedPlan,
  verb: PlanVerb,
): { readonly step: string | null } | Response {
  const [phaseName, stepName] = [context.req.query('phase'), context.req.query('step')];
  const isNamed = (text: string) => (part: { id: string; name: string }) =>
    part.name === text || part.id === text;
  if (phaseName === undefined) {
    if (stepName === undefined && verb !== 'forceComplete') return { step: null };
    const hint = sentences`Run ${command('plan status', plan.name)} to list the phases and steps.`;
    return problem(context, 400, 'the phase and step parameters are both required', hint);
  }
  const phase = plan.phases.find(isNamed(phaseName));
  if (phase === undefined)
    return problem(
      context,
      404,
      `Phase ${phaseName} not found`,
      validNamesHint(plan.phases.map(({ name }) => name)),
    );
  if (stepName !== undefined) {
    const found = phase.steps.find(isNamed(stepName));
    return found === undefined
      ? problem(
          context,
          404,
          `Step ${stepName} not found`,
          validNamesHint(phase.steps.map(({ name }) => name)),
        )
      : { step: found.name };
  }
  if (verb === 'forceComplete') {
    return problem(context, 400, 'only a single step can be skipped', 'Add ?phase=…&step=…');
  }
  if (plan.phases.length === 1) return { step: null };
  return problem(
    context,
    409,
    `this command cannot be limited to one phase of the ${plan.name} plan`,
    'Omit the phase to apply the command to the entire plan.',
  );
}

function uninstall(source: CommandSource): (context: ApiContext) => Promise<Response> {
  return async (context) => {
    const body: unknown = await context.req.json().catch(() => null);
    const { destroyData, discardUnarchived } = (body ?? {}) as Readonly<Record<string, unknown>>;
    if (typeof destroyData !== 'boolean') {
      return problem(
        context,
        400,
        'the body does not specify whether the data may be destroyed',
        'Send {"destroyData": true} to uninstall and destroy the data. With false, the uninstall waits for confirmation.',
      );
    }
    if (source.view()?.uninstall?.done === true) return json(context, already('the service is uninstalled'));
    return await submitAndRespond(context, source, {
      kind: 'uninstall',
      by: 'operator',
      destroyData,
      ...(discardUnarchived === true && { discardUnarchived }),
    });
  };
}

function cancelUninstall(source: CommandSource): (context: ApiContext) => Promise<Response> {
  return async (context) => {
    if (source.view()?.uninstall?.done === true) {
      const message = 'it is too late to cancel: the service is uninstalled, and its data is destroyed';
      return problem(context, 409, message, 'Uninstalling does not delete the backup archive.');
    }
    return await submitAndRespond(context, source, { kind: 'cancel-uninstall', by: operatorOf(context) });
  };
}

async function forgetUninstall(
  context: ApiContext,
  { forgetUninstall: forget }: CommandSource,
  uninstall: PublishedView['uninstall'],
): Promise<Response> {
  if (uninstall === null) return json(context, already('there is no uninstall to forget'));
  if (!uninstall.done || forget === undefined)
    return problem(
      context,
      409,
      'the uninstall has not finished',
      sentences`Run ${command('status')} to see what it waits for.`,
    );

  const answer = await answerOrExplain(context, forget);
  return answer instanceof Response ? answer : json(context, answer);
}

const unknownPlan = (context: ApiContext, plans: readonly PublishedPlan[]): Response =>
  problem(
    context,
    404,
    `Plan ${context.req.param('plan') ?? ''} not found`,
    validNamesHint(plans.map(({ name }) => name)),
  );
