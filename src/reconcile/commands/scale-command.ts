import { command, sentences } from '../../base/message.ts';
import type { ClusterRecord } from '../../protocol/record/cluster-record.ts';
import { objectionToSize, optionOf, resize } from '../cluster/scaling.ts';
import {
  type AppliedCommand,
  already,
  answerCommand,
  type CommandAnswer,
  type CommandContext,
  done,
  refused,
} from '../command-answers.ts';
import type { Membership } from '../members/membership.ts';
import type { Pass } from '../pass.ts';

export interface ScaleCommand {
  readonly kind: 'scale';
  readonly size: number;
  /** The user who issued the command. */
  readonly by: string;
}

/** The new size stays in effect until the next `scale` command or until `--cluster-size` changes. */
export function applyScaleCommand(
  record: ClusterRecord,
  command: ScaleCommand,
  context: CommandContext,
): AppliedCommand {
  return answerCommand(record, context, (pass, membership) => answerScaleCommand(pass, membership, command));
}

function answerScaleCommand(
  pass: Pass,
  membership: Membership | null,
  { size, by }: ScaleCommand,
): CommandAnswer {
  const { record, spec } = pass;
  const option = optionOf(record, spec);
  if (size === record.size) {
    const message = `the cluster size is already set to ${size}`;
    if (option === (record.sizeOption ?? size)) return already(message);
    // Discard any pending change to `--cluster-size`, because this command takes precedence.
    record.sizeOption = option;
    return done(message);
  }
  const objection = objectionToSize(pass, membership, size);
  if (objection !== null)
    return refused(
      sentences`cannot scale the cluster from ${record.size} to ${size} members: ${objection}`,
      HINT,
    );
  // `init` turns it off for a single member, whose clients would have to wait for it.
  const lacksDefragmentation = record.size === 1 && spec.defragment?.freeShare === 0;
  const note = lacksDefragmentation
    ? '. Automatic defragmentation is off: to turn it on, set the option defragment-threshold to 50'
    : '';
  const message = `scaling the cluster from ${record.size} to ${size} members${note}`;
  resize(pass, membership, size, by);
  record.sizeOption = option === size ? null : option;
  return done(message);
}

const HINT = sentences`Nothing was changed. \`${command('status')}\` shows what the scheduler is waiting for.`;
