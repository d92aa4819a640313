import {
  command,
  type HintFields,
  hintFields,
  type Message,
  type MessageFields,
  messageFields,
  sentences,
} from '../base/message.ts';
import type { ClusterRecord } from '../protocol/record/cluster-record.ts';
import { type Membership, membershipOf } from './members/membership.ts';
import type { Observation, Spec } from './observation.ts';
import { type Pass, startPass } from './pass.ts';

/** The hint suggests an alternative to a rejected command, or explains the risk of using `force`. */
export interface CommandAnswer extends MessageFields, HintFields {
  /** `already` means that there was nothing to do. `refused` means that the command was rejected. */
  readonly outcome: 'done' | 'already' | 'refused';
  /** The ID of the disruption that the command started. The command is complete when that disruption has finished. */
  readonly disruption?: string;
  /** The ID of the recovery that the command started or approved. */
  readonly recovery?: string;
}

/** The configuration and observed state against which a command is validated. */
export interface CommandContext {
  readonly spec: Spec;
  readonly seen: Observation;
}

export interface AppliedCommand {
  readonly record: ClusterRecord;
  readonly answer: CommandAnswer;
}

/** Runs a command handler on a copy of the cluster record. Changes are kept only if the outcome is `done`. */
export function answerCommand(
  record: ClusterRecord,
  { spec, seen }: CommandContext,
  handler: (pass: Pass, membership: Membership | null) => CommandAnswer,
): AppliedCommand {
  const pass = startPass(spec, record, seen);
  const answer = handler(pass, membershipOf(pass));
  return { record: answer.outcome === 'done' ? pass.record : record, answer };
}

export const WAIT_HINT = sentences`Run ${command('status')} to see which operation is in progress, and retry when it has finished.`;

export function done(message: Message, disruption?: string): CommandAnswer {
  return { outcome: 'done', ...messageFields(message), ...(disruption === undefined ? {} : { disruption }) };
}

export function already(message: Message, disruption?: string): CommandAnswer {
  return {
    outcome: 'already',
    ...messageFields(message),
    ...(disruption === undefined ? {} : { disruption }),
  };
}

export function refused(message: Message, hint?: Message): CommandAnswer {
  return { outcome: 'refused', ...messageFields(message), ...hintFields(hint) };
}
