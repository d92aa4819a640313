import type { ClusterRecord } from '../protocol/record/cluster-record.ts';
import { type Membership, membershipOf } from './members/membership.ts';
import type { Observation, Spec } from './observation.ts';
import { type Pass, startPass } from './pass.ts';

export interface CommandAnswer {
  /** `already` means that there was nothing to do. `refused` means that the command was rejected. */
  readonly outcome: 'done' | 'already' | 'refused';
  readonly message: string;
  /** Suggests an alternative to a rejected command, or explains the risk of using `force`. */
  readonly hint?: string;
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

export const WAIT_HINT =
  'Run etcd-mesos status to see which operation is in progress, and retry when it has finished.';

export function done(message: string, disruption?: string): CommandAnswer {
  return { outcome: 'done', message, ...(disruption === undefined ? {} : { disruption }) };
}

export function already(message: string, disruption?: string): CommandAnswer {
  return { outcome: 'already', message, ...(disruption === undefined ? {} : { disruption }) };
}

export function refused(message: string, hint?: string): CommandAnswer {
  return { outcome: 'refused', message, ...(hint === undefined ? {} : { hint }) };
}
