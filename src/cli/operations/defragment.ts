import type { Command } from 'commander';
import { command, sentences } from '../../base/message.ts';
import { formatBytes } from '../../base/quantities.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { DEFRAGMENTED } from '../../protocol/released-sentences.ts';
import {
  addOperationOptions,
  newestActivity,
  type OperationFlags,
  operate,
  type Result,
} from './operation.ts';

export function register(command: Command): void {
  command
    .argument('[member]', 'The member, such as etcd-0; default: all members')
    .option('--force', 'Proceed even if clients cannot write in the meantime');
  addOperationOptions(command, { waits: true })
    .addHelpText(
      'after',
      `
A member is unavailable during defragmentation, which takes about 1 second per
300 MiB. The leader is defragmented last, after it has transferred leadership.

Exit code: 0 if all selected members were defragmented, 1 if not.`,
    )
    .action(async (slot: string | undefined, flags: OperationFlags & { readonly force?: true }) => {
      const query = slot === undefined ? '' : `&slot=${encodeURIComponent(slot)}`;
      await operate(flags, {
        path: `/v1/defragment?force=${flags.force === true}${query}`,
        body: {},
        parse: (text) => JSON.parse(text) as { message: string; outcome: string },
        follow: (before, { outcome }) => ({
          slots: slot === undefined ? before.members.map((member) => member.slot) : [slot],
          resultIn: resultSince(before, { slot, isNew: outcome === 'done' }),
        }),
      });
    });
}

/**
 * Returns a function that reports whether defragmentation has finished. It reads the scheduler's activity log to check
 * that each member succeeded. This check is skipped after a scheduler failover, which loses log entries.
 */
function resultSince(
  before: PublishedView,
  { slot, isNew }: { readonly slot: string | undefined; readonly isNew: boolean },
): (view: PublishedView) => Result {
  const slots = before.members
    .filter((member) => (slot === undefined ? member.role === 'voter' : member.slot === slot))
    .map((member) => member.slot);
  const done = new Set<string>();
  return (view) => {
    for (const line of view.story) {
      if (line.sequence > newestActivity(before) && line.text === DEFRAGMENTED && line.slot !== null) {
        done.add(line.slot);
      }
    }
    const { defragment = null, relief = null } = view.space ?? {};
    // Under NOSPACE, the scheduler goes on until the alarm is gone or it needs the operator again.
    const needsOperator = view.blocked.some(({ code }) => code === 'no-space' || code === 'corrupt');
    if (defragment !== null || (relief !== null && !needsOperator)) return null;
    const missing = slots.filter((name) => !done.has(name));
    if (isNew && missing.length > 0 && view.framework.generation === before.framework.generation) {
      return {
        isDone: false,
        text: sentences`could not defragment ${missing.join(', ')}: see ${command('status')}`,
      };
    }
    const sizes = slots.map((name) => `${name} ${sizeIn(before, name)} → ${sizeIn(view, name)}`);
    const alarm = relief === null ? '' : sentences`; etcd still refuses writes: see ${command('status')}`;
    return { isDone: true, text: sentences`defragmented: ${sizes.join(', ')}${alarm}` };
  };
}

function sizeIn({ members }: PublishedView, slot: string): string {
  const bytes = members.find((member) => member.slot === slot)?.dbSizeBytes ?? null;
  return bytes === null ? 'unknown' : formatBytes(bytes);
}
