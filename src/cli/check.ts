import type { Command } from 'commander';
import { highlight, statusLine } from '../assessment/phrase.ts';
import { sentences } from '../base/message.ts';
import type { SetupCheck } from '../install/check/check-line.ts';
import { createSystemClock } from '../runtime/machine/clock.ts';
import { endDespiteHungFiles } from '../runtime/machine/hung-files.ts';
import type { Paint } from './common/colours.ts';
import { printResult } from './common/output.ts';
import { labelledLines, textOf } from './common/text-layout.ts';

const TONES = { passed: 'good', warning: 'warning', unknown: 'warning', failed: 'bad' } as const;

export function register(command: Command): void {
  command
    .usage('[--json] [scheduler options]')
    .option('--json', 'Print the results as JSON')
    .allowUnknownOption()
    .allowExcessArguments()
    .addHelpText('after', '\nIt changes nothing on Mesos, and exits with 1 if a check has failed.')
    .action(async ({ json }: { readonly json?: true }) => {
      const { checkSetup } = await import('../install/check/check-setup.ts');
      const { readOptions } = await import('../runtime/scheduler/scheduler-role.ts');
      const { signal } = new AbortController();
      const { options } = await readOptions({ argv: command.args, environment: process.env }, signal);
      const check = await checkSetup(options, createSystemClock(), signal).finally(endDespiteHungFiles);
      printResult({ json }, check, (paint) => renderSetupCheck(check, paint));
      if (!check.ok) process.exitCode = 1;
    });
}

export function renderSetupCheck({ lines }: SetupCheck, paint: Paint): string {
  const rows = lines.map(({ topic, result, observed, advice }) =>
    statusLine(
      topic,
      highlight(result, TONES[result]),
      `: ${observed.replace(/\.$/, '')}.`,
      advice ? sentences` ${advice}` : '',
    ),
  );
  return textOf(labelledLines(rows, paint));
}
