import type { Command } from 'commander';
import { hasCode } from '../../base/errors.ts';
import { command, sentences } from '../../base/message.ts';
import { countOf } from '../../base/quantities.ts';
import { DRILLS } from '../../drills/catalog.ts';
import { DrillError } from '../../drills/drill-error.ts';
import { SAFE_DRILLS } from '../../drills/member-drills.ts';
import { type DrillReport, previousOf, withRecoveryFigures } from '../../protocol/api/drill-report.ts';
import { createSystemClock } from '../../runtime/machine/clock.ts';
import { parseNonEmpty, parsePath } from '../common/option-values.ts';
import { printLine, printResult } from '../common/output.ts';
import {
  addConnectionOptions,
  addQueryOptions,
  type ConnectionFlags,
  connect,
  type QueryFlags,
} from '../common/scheduler-flags.ts';
import { textOf } from '../common/text-layout.ts';
import { addVerboseOption } from '../common/verbose-option.ts';
import { renderDrillReport } from './drill-report.ts';
import { registerRun } from './drill-run.ts';
import { renderCatalog, renderHistory } from './drill-tables.ts';

export function register(command: Command): void {
  command
    .command('list')
    .description('List the drills, and what each one breaks')
    .option('--json', 'Print the list as JSON')
    .action(list);
  registerRun(command.command('run'));
  addQueryOptions(command.command('history'))
    .description('List the results of past drills')
    .argument('[name]', 'Only the results of this drill', parseNonEmpty)
    .action(history);
  addVerboseOption(addQueryOptions(command.command('show')))
    .description('Show the report of a past drill')
    .argument('[id]', 'The ID from `drill history`, or a drill’s name; default: the newest', parseNonEmpty)
    .action(show);
  addConnectionOptions(command.command('abort'))
    .description('Abort the live drill, and stop your drill clusters on this machine')
    .option('--work-dir <path>', 'The directory that was given to `drill run`', parsePath)
    .action(abort);
}

function list(flags: { readonly json?: true }): void {
  const drills = DRILLS.map(({ name, breaks, risks, sizeMin }) => {
    return { name, breaks, risks, sizeMin, live: SAFE_DRILLS.some((safe) => safe.name === name) };
  });
  printResult(flags, { drills }, () => textOf(renderCatalog(drills)));
}

async function readReports(flags: ConnectionFlags): Promise<readonly DrillReport[]> {
  const { readHistory } = await import('../../runtime/drills/history-client.ts');
  const reports = await readHistory(await connect(flags));
  return reports.map(withRecoveryFigures);
}

async function history(name: string | undefined, flags: QueryFlags): Promise<void> {
  const reports = (await readReports(flags)).filter((report) => name === undefined || report.name === name);
  if (name !== undefined && reports.length === 0 && !DRILLS.some((drill) => drill.name === name))
    throw new DrillError('no-such-drill', `there is no drill ${name}`, {
      hint: sentences`${command('drill list')} names the drills.`,
    });
  if (reports.length === 0 && flags.json !== true)
    printLine(
      sentences`${name ?? 'No drill'} has ${name === undefined ? '' : 'not '}been run yet. See ${command('drill list')}.`,
    );
  else
    printResult(flags, { reports }, (paint) =>
      textOf(renderHistory(reports, createSystemClock().wallMs(), paint)),
    );
}

async function show(wanted: string | undefined, flags: QueryFlags): Promise<void> {
  const reports = await readReports(flags);
  const at = reports.findLastIndex(
    ({ id, name }) => wanted === undefined || id === wanted || name === wanted,
  );
  const report = reports[at];
  if (report === undefined) {
    const message = wanted === undefined ? 'no drill has been run yet' : `the history has no drill ${wanted}`;
    throw new DrillError('no-such-drill', message, {
      hint: sentences`${command('drill history')} lists the results.`,
    });
  }
  const previous = previousOf(report, reports.slice(0, at));
  printResult(flags, report, (paint) => textOf(renderDrillReport(report, previous, paint)));
}

async function abort(flags: ConnectionFlags & { readonly workDir?: string }): Promise<void> {
  const { abortCopies } = await import('../../runtime/drills/copy-directory.ts');
  const { abortLiveDrill } = await import('../../runtime/drills/history-client.ts');
  const copies = await abortCopies(flags.workDir);
  if (copies > 0)
    printLine(`interrupted ${countOf(copies, 'drill on a drill cluster', 'drills on drill clusters')}`);
  const message = await abortLiveDrill(await connect(flags)).catch((error: unknown) => {
    // A drill on a copy needs no scheduler.
    if (copies > 0 && hasCode(error, 'unreachable')) return null;
    throw error;
  });
  if (message !== null || copies === 0) printLine(message ?? 'no drill is running');
}
