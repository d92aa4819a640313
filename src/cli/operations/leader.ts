import type { Command } from 'commander';
import { command, sentences } from '../../base/message.ts';
import { commandReceiptSchema } from '../../protocol/api/answers.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { addOperationOptions, type OperationFlags, operate, type Result } from './operation.ts';

export function register(command: Command): void {
  const move = command
    .command('move')
    .description('Transfer leadership to another member')
    .option('--to <member>', 'The new leader, such as etcd-0; default: the member that is most up to date');
  addOperationOptions(move, { waits: true })
    .addHelpText('after', '\nExit code: 0 if leadership was transferred, 1 if not.')
    .action(async (flags: OperationFlags & { readonly to?: string }) => {
      const query = flags.to === undefined ? '' : `?to=${encodeURIComponent(flags.to)}`;
      await operate(flags, {
        path: `/v1/leader/move${query}`,
        body: {},
        parse: (text) => commandReceiptSchema.parse(JSON.parse(text)),
        follow: (before, { disruption }) =>
          disruption === null
            ? null
            : {
                slots: before.members.map(({ slot }) => slot),
                resultIn: (view) => resultIn(before, view, disruption),
              },
      });
    });
}

function resultIn(before: PublishedView, view: PublishedView, disruption: string): Result {
  if (view.disruption?.id === disruption) return null;
  const { leader } = view.health;
  if (leader === null) return null;
  const slot = view.members.find(({ memberId }) => memberId === leader)?.slot ?? leader;
  return leader === before.health.leader
    ? { isDone: false, text: sentences`${slot} is still the leader; for details, run ${command('status')}` }
    : { isDone: true, text: `${slot} is the leader` };
}
