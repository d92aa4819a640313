import { type Command, Option } from 'commander';
import { printLine } from '../common/output.ts';
import { addConnectionOptions, type ConnectionFlags, connect } from '../common/scheduler-flags.ts';

interface Flags extends ConnectionFlags {
  readonly out?: string;
  readonly log?: string;
  readonly direct?: true;
}

const HELP = `
The file has versions, options, the status, plans, the timeline, reports and
recent logs. It has no secrets, keys or values, but it does name hosts and
operators. Options and logs need a token with the role read.

If no scheduler is running, use --direct with the scheduler's options, as for
status --direct, and pass the scheduler's last output with --log.

Exit code: 0 if the file was written, even if parts are missing.`;

export function register(command: Command): void {
  command
    .option('--out <file>', 'The file to write; must not exist (default: etcd-mesos-diagnostics-TIME.json)')
    .option('--log <file>', 'Also include the end of this scheduler log');
  addConnectionOptions(command)
    .addOption(new Option('--direct', 'Ask the members instead of the scheduler'))
    .on('option:direct', () => command.allowUnknownOption().allowExcessArguments())
    .addHelpText('after', HELP)
    .action(async (flags: Flags) => {
      if (flags.direct === true && command.getOptionValueSource('scheduler') === 'cli')
        command.error('error: --scheduler cannot be used with --direct');
      const { writeBugReport } = await import('../../runtime/diagnostics/bug-report.ts');
      const source =
        flags.direct === true ? { argv: command.args, environment: process.env } : await connect(flags);
      const { file, missing } = await writeBugReport(source, flags);
      for (const [problem, parts] of Map.groupBy(missing, (entry) => entry.problem))
        printLine(`Missing: ${parts.map(({ part }) => part).join(', ')}: ${problem}`);
      printLine(`Wrote ${file}`);
    });
}
