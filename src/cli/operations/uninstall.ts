import { type Command, Option } from 'commander';
import { archiveEndsOf } from '../../assessment/archive-status.ts';
import { REMOVE_SCHEDULER } from '../../assessment/cluster-status.ts';
import { readHint, readMessage } from '../../base/message.ts';
import { commandAnswerSchema } from '../../protocol/api/answers.ts';
import type { PublishedPlan } from '../../protocol/api/view.ts';
import { removalAdvice, removalCommand } from '../../protocol/delivered-keys.ts';
import { knownCircumstances } from '../common/advised-options.ts';
import { dcosMode, howToRemoveService } from '../common/dcos-mode.ts';
import { printLine } from '../common/output.ts';
import { forReader } from '../common/reader.ts';
import { addConnectionOptions, type ConnectionFlags, connect } from '../common/scheduler-flags.ts';
import { addWaitOptions } from './operation.ts';
import { progressView } from './scheduler-restart.ts';

interface Flags extends ConnectionFlags {
  readonly wait?: boolean;
  readonly destroyData?: true;
  readonly discardUnarchived?: true;
  readonly cancel?: true;
  readonly forget?: true;
}

const POLL_MS = 500;

const HELP = `
The members run until a backup location has every write.

Afterwards, the scheduler only reports that the cluster is uninstalled, also
after a restart. As root on the scheduler's host, the command stops and disables
the services that start has installed. Under Marathon, delete the app.`;

const DCOS_HELP = `
To remove the whole service and its data, run dcos package uninstall etcd
instead. This command leaves the scheduler installed.`;

export function register(command: Command): void {
  command
    .option('--destroy-data', 'Confirm that the data may be destroyed; nothing is stopped without this flag')
    .option(
      '--discard-unarchived',
      'Do not wait until a backup location has every write; the others are lost',
    )
    .addOption(
      new Option('--cancel', 'Cancel the uninstall; only possible before any data is destroyed').conflicts([
        'destroyData',
        'discardUnarchived',
      ]),
    )
    .addOption(
      new Option('--forget', 'After an uninstall, let the scheduler create a cluster again').conflicts([
        'destroyData',
        'discardUnarchived',
        'cancel',
      ]),
    );
  addConnectionOptions(addWaitOptions(command, { waits: true }))
    .addHelpText('after', dcosMode() === null ? HELP : DCOS_HELP)
    .action(uninstall);
}

async function uninstall(flags: Flags): Promise<void> {
  const client = await connect(flags);
  const destroyData = flags.destroyData === true;
  const { discardUnarchived } = flags;
  let response: string;
  if (flags.cancel === true) response = await client.post('/v1/uninstall/cancel', {});
  else if (flags.forget === true) response = await client.post('/v1/uninstall/forget', {});
  else response = await client.post('/v1/uninstall', { destroyData, discardUnarchived });

  const answer = commandAnswerSchema.parse(JSON.parse(response));
  const hint = readHint(answer);
  printLine(readMessage(answer));
  if (hint !== undefined) printLine(hint);
  if (!(destroyData || discardUnarchived)) return;
  if (flags.wait !== true) return printLine(await keysAdvice());

  const { createSystemClock } = await import('../../runtime/machine/clock.ts');
  const clock = createSystemClock();
  let printed: readonly string[] = [];
  while (process.stdout.errored === null) {
    const view = await progressView(client);
    const steps = view.plans.slice(0, 1).flatMap(openStepsOf);
    for (const line of steps.filter((step) => !printed.includes(step))) printLine(line);
    printed = steps;
    if (view.uninstall?.done === true) {
      for (const line of archiveEndsOf(view.archive)) printLine(line);
      for (const line of view.uninstall.skipped) printLine(`not released: ${line}`);
      const [next, ...remains] = await afterUninstall(view.framework.name);
      for (const line of [`the cluster is uninstalled; ${next}`, ...remains]) printLine(line);
      printLine(await keysAdvice());
      return;
    }
    if (view.uninstall === null) {
      printLine('another request has cancelled the uninstall');
      process.exitCode = 1;
      return;
    }
    await clock.sleep(POLL_MS);
  }
}

async function afterUninstall(frameworkName: string): Promise<readonly string[]> {
  if (dcosMode() !== null) return [howToRemoveService(frameworkName)];
  const { retireServices } = await import('../../install/start/retire.ts');
  const { createSystemClock } = await import('../../runtime/machine/clock.ts');
  return (await retireServices(frameworkName, createSystemClock())) ?? [REMOVE_SCHEDULER];
}

async function keysAdvice(): Promise<string> {
  const { platformOf } = await import('../../install/setup/platform-name.ts');
  // The scheduler has accepted this token, so the directory is its own, however it was reached.
  const { location, sourceOf } = knownCircumstances();
  const directory = sourceOf?.('tokenFile') === 'config' ? location?.config : undefined;
  const platform = directory === undefined ? null : platformOf(directory);

  if (platform === 'systemd')
    return `To remove the services’ copies of the keys, run as root on the scheduler’s host: ${removalCommand(directory)}`;
  return `${removalAdvice(directory)}${platform === 'marathon' ? ' --marathon URL' : ''}`;
}

function openStepsOf(plan: PublishedPlan): readonly string[] {
  return plan.phases
    .flatMap((phase) => phase.steps)
    .filter((step) => step.status !== 'COMPLETE')
    .map((step) => `${step.name}: ${forReader(readMessage(step))}`);
}
