import { type Command, InvalidArgumentError } from 'commander';
import { hasAllMembers } from '../../assessment/conditions.ts';
import { countOf } from '../../base/quantities.ts';
import { commandAnswerSchema } from '../../protocol/api/answers.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { addVerboseOption } from '../common/verbose-option.ts';
import { addOperationOptions, type OperationFlags, operate, type Result } from './operation.ts';

export function register(command: Command): void {
  command.argument('<members>', 'The new number of members: 1, 3, 5 or 7', parseSize);
  addOperationOptions(addVerboseOption(command), { waits: false })
    .addHelpText(
      'after',
      `
Members are added or removed one at a time. Members that are down are removed
first, then those whose removal leaves the best placement. Their data is
destroyed. The others keep their names. To cancel a change, scale back to the
previous number.`,
    )
    .action(async (size: number, flags: OperationFlags) => {
      await operate(flags, {
        path: '/v1/scale',
        body: { size },
        parse: (text) => commandAnswerSchema.parse(JSON.parse(text)),
        follow: () => ({ slots: null, isBrief: true, resultIn: (view) => resultIn(size, view) }),
      });
    });
}

function resultIn(size: number, view: PublishedView): Result {
  if (view.size !== size) {
    return { isDone: false, text: `another request has changed the number of members to ${view.size}` };
  }
  if (!hasAllMembers(view)) return null;

  const paused = view.members.filter((member) => member.paused !== null).map(({ slot }) => slot);
  const note = paused.length === 0 ? '' : `; paused: ${paused.join(', ')}`;
  return { isDone: true, text: `the cluster has ${countOf(size, 'member')}${note}` };
}

/** Checks only the syntax. The scheduler validates the cluster size. */
function parseSize(text: string): number {
  if (/^\d{1,3}$/.test(text)) return Number(text);
  throw new InvalidArgumentError('It must be 1, 3, 5 or 7.');
}
