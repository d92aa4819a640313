import { type Command, InvalidArgumentError, Option } from 'commander';
import { assess, assessed } from '../../assessment/assess.ts';
import { baseOf, hasPort, parseHttpAddress } from '../../base/http-address.ts';
import type { SchedulerClient } from '../../runtime/http/scheduler-client.ts';
import { createSystemClock } from '../../runtime/machine/clock.ts';
import { describeLocalFollower } from '../backup/find-archiver.ts';
import { dcosMode } from '../common/dcos-mode.ts';
import { printResult } from '../common/output.ts';
import { commandLineFor } from '../common/own-command.ts';
import { addQueryOptions, connect, type QueryFlags } from '../common/scheduler-flags.ts';
import { addVerboseOption } from '../common/verbose-option.ts';

interface Flags extends QueryFlags {
  readonly warnings?: true;
  readonly direct?: true;
  readonly member?: readonly string[];
}

const HELP = `
The API token is needed only to see the output of a failed --fence-command or
--power-check-command.

--direct takes the scheduler's options from flags, the environment and --config.
It finds the members through --master, --state-dir or --zk-framework-persist,
and reads --archive and --move-from. It changes nothing. For members that require
TLS, it uses the order key, or else the files in ETCDCTL_CACERT, ETCDCTL_CERT and
ETCDCTL_KEY.

Exit code: 0 if the cluster is healthy (with --direct: if it has a quorum),
1 if not, or if it may lack writes of the cluster at --move-from.`;

export function register(command: Command): void {
  addVerboseOption(addQueryOptions(command))
    .option('--warnings', 'Explain the warnings')
    .addOption(
      new Option('--direct', 'Ask the members and the archive instead of the scheduler').conflicts(
        'warnings',
      ),
    )
    .option(
      '--member <host:port>',
      'With --direct: the address of a supervisor; can be repeated',
      addSupervisor,
    )
    .on('option:direct', () => command.allowUnknownOption().allowExcessArguments())
    .addHelpText('after', HELP)
    .action(async (flags: Flags) => {
      if (flags.direct === true) return await printDirectStatus(command, flags);
      if (flags.member !== undefined) command.error('error: --member needs --direct');
      const client = await connect(flags, await describeLocalFollower(command));
      const view = await settledView(client);
      const { renderStatus } = await import('./status-table.ts');
      printResult(flags, view, (paint) =>
        renderStatus(view, paint, {
          explainsWarnings: flags.warnings === true,
          commandLine: (words) => commandLineFor(flags.scheduler, words),
          ...(process.stdout.isTTY ? { columns: process.stdout.columns } : {}),
        }),
      );
      process.exitCode = view.health.state === 'healthy' && !assess(view).isSplit ? 0 : 1;
    });
}

/** How many seconds a scheduler that has just started gets to find or form its cluster. */
const SETTLING_SECONDS_MAX = 90;

async function settledView(client: SchedulerClient): Promise<ReturnType<typeof assessed>> {
  for (let seconds = 0; ; seconds += 1) {
    // Up to release 0.3, a scheduler that is stuck publishes what it saw last.
    const view = assessed(await client.view());
    const isSettling = dcosMode()?.hasWaited() && ['forming', 'unknown'].includes(view.health.state);
    if (!isSettling || seconds === SETTLING_SECONDS_MAX) return view;
    await createSystemClock().sleep(1000);
  }
}

async function printDirectStatus(command: Command, { json, member = [] }: Flags): Promise<void> {
  if (command.getOptionValueSource('scheduler') === 'cli')
    command.error('error: --scheduler cannot be used with --direct');
  const [{ readDirectStatus }, { renderDirectStatus }] = await Promise.all([
    import('../../runtime/direct/direct-status.ts'),
    import('./direct-table.ts'),
  ]);
  const found = await readDirectStatus({ argv: command.args, environment: process.env }, member);
  printResult({ json }, found, (paint) => renderDirectStatus(found, paint));
  process.exitCode = found.quorum === 'confirmed' ? 0 : 1;
}

function addSupervisor(text: string, others: readonly string[] = []): readonly string[] {
  const url = hasPort(text) ? parseHttpAddress(text, 0) : null;
  if (url !== null) return [...others, baseOf(url)];
  throw new InvalidArgumentError('It must be a host and a supervisor’s port, such as 10.0.0.1:31002.');
}
