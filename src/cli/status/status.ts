import type { Command } from 'commander';
import { paintFor } from '../common/colours.ts';
import { prettyJson } from '../common/output.ts';
import { commandLineFor } from '../common/own-command.ts';
import { addQueryOptions, connect, type QueryFlags } from '../common/scheduler-flags.ts';

export function register(command: Command): void {
  addQueryOptions(command)
    .option('--warnings', 'Explain the warnings')
    .addHelpText('after', '\nExit code: 0 if the cluster is healthy, 1 if not.')
    .action(async (flags: QueryFlags & { readonly warnings?: true }) => {
      const view = await (await connect(flags)).view();
      const { renderStatus } = await import('./status-table.ts');
      const text =
        flags.json === true
          ? `${prettyJson(view)}\n`
          : renderStatus(view, paintFor(process.stdout, process.env), {
              explainsWarnings: flags.warnings === true,
              warningsCommand: commandLineFor(flags.scheduler, 'status --warnings'),
              ...(process.stdout.isTTY ? { columns: process.stdout.columns } : {}),
            });
      process.stdout.write(text);
      process.exitCode = view.health.state === 'healthy' ? 0 : 1;
    });
}
