import { command, readHint, readMessage, sentences } from '../../base/message.ts';
import { OPERATOR_HEADER } from '../../protocol/api/answers.ts';
import { SINGLE_TOKEN_NAME } from '../../protocol/api/api-tokens.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import type { CommandAnswer } from '../../reconcile/command-answers.ts';
import type { OperatorCommand } from '../../reconcile/commands.ts';
import { SchedulerError } from '../scheduler-error.ts';
import { CLAIM_CHARS_MAX, claimIn } from './api-audit.ts';
import { type ApiContext, json, problem } from './api-routes.ts';

/** Rejects with a {@link SchedulerError} (`command-not-stored`) if the command cannot be stored. */
export type SubmitCommand = (command: OperatorCommand) => Promise<CommandAnswer>;

export interface CommandSource {
  readonly view: () => PublishedView | null;
  readonly submit: SubmitCommand;
  /** The only command that a scheduler takes after an uninstall. Rejects like `submit`. */
  readonly forgetUninstall?: (() => Promise<CommandAnswer>) | undefined;
}

/** Submits a command and returns its result, or an error response if the command was rejected. */
export async function submitOrExplain(
  context: ApiContext,
  { submit }: CommandSource,
  command: OperatorCommand,
): Promise<CommandAnswer | Response> {
  return await answerOrExplain(context, () => submit(command));
}

/** Like {@link submitOrExplain}, for a command that does not go through the cluster record. */
export async function answerOrExplain(
  context: ApiContext,
  run: () => Promise<CommandAnswer>,
): Promise<CommandAnswer | Response> {
  try {
    const answer = await run();
    if (answer.outcome !== 'refused') return answer;
    return problem(
      context,
      409,
      readMessage(answer),
      readHint(answer) ?? sentences`Run ${command('status')} to see which operation is in progress.`,
    );
  } catch (error) {
    if (!(error instanceof SchedulerError)) throw error;
    return problem(context, 503, readMessage(error), readHint(error) ?? 'Try again in a moment.');
  }
}

export async function submitAndRespond(
  context: ApiContext,
  source: CommandSource,
  command: OperatorCommand,
  bodyOf: (answer: CommandAnswer) => object = (answer) => answer,
): Promise<Response> {
  const answer = await submitOrExplain(context, source, command);
  return answer instanceof Response ? answer : json(context, bodyOf(answer));
}

/** Parses the `force` query parameter. Returns an error response if the value is invalid. */
export function forceOf(context: ApiContext): boolean | Response {
  const text = context.req.query('force') ?? 'false';
  if (text === 'true' || text === 'false') return text === 'true';
  return problem(context, 400, `force must be true or false, not ${text}`, 'Nothing was changed.');
}

/** Identifies the operator by the token's name, the client's address and the unverified name that the client gives. */
export function operatorOf(context: ApiContext): string {
  const address = context.env.remoteAddress ?? 'an unknown address';
  const name = claimIn(context, OPERATOR_HEADER);
  const origin = name === undefined ? address : `${name} at ${address}`;
  const token = context.get('token')?.name ?? SINGLE_TOKEN_NAME;
  return token === SINGLE_TOKEN_NAME ? origin : `${token} (${origin.slice(0, CLAIM_CHARS_MAX)})`;
}
