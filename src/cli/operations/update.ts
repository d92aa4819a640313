import type { Command } from 'commander';
import { addQueryOptions, type QueryFlags } from '../common/scheduler-flags.ts';
import { addOperationOptions } from './operation.ts';
import { commandPlan, FORCE, type PlanFlags, showPlan } from './plan.ts';

/** `etcd-mesos update …`: short forms of the commands for the plan `update`. */
export function register(command: Command): void {
  addQueryOptions(command.command('status'))
    .description('Show which members are updated, and what the others wait for')
    .action(async (flags: QueryFlags) => await showPlan('update', flags));
  for (const { verb, about } of VERBS) {
    const change = command.command(verb).description(about);
    if (verb === 'start') change.option('--force', FORCE);
    addOperationOptions(change, { waits: false })
      .addHelpText(
        'after',
        `
Exit code with --wait: 0 if all members are updated, 1 if the update has failed
or waits for a confirmation.`,
      )
      .action(async (flags: PlanFlags) => await commandPlan('update', verb, { flags }));
  }
}

const VERBS = [
  { verb: 'start', about: 'Update the members to the current options of the scheduler, one at a time' },
  { verb: 'pause', about: 'Finish the current member, and update no other' },
  { verb: 'resume', about: 'Continue after a pause, a failure, or the first member of a canary update' },
] as const;
