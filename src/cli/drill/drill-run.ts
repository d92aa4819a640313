import { type Command, InvalidArgumentError, Option } from 'commander';
import { parseDurationMs } from '../../base/duration.ts';
import { hasCode } from '../../base/errors.ts';
import { printable } from '../../base/printable-text.ts';
import { DRILLS } from '../../drills/catalog.ts';
import type { Drill } from '../../drills/drill.ts';
import type { Faults } from '../../drills/drill-site.ts';
import { SAFE_DRILLS } from '../../drills/member-drills.ts';
import { type DrillReport, withRecoveryFigures } from '../../protocol/api/drill-report.ts';
import { TLS_PATHS } from '../../protocol/api/tls.ts';
import { PLACE_OPTIONS } from '../../protocol/stores/place-options.ts';
import type { SchedulerClient } from '../../runtime/http/scheduler-client.ts';
import { endDespiteHungFiles } from '../../runtime/machine/hung-files.ts';
import { type ArchiveFlags, addArchiveOptions } from '../backup/archive-flags.ts';
import { paintFor } from '../common/colours.ts';
import { confirm } from '../common/confirm.ts';
import { dcosMode } from '../common/dcos-mode.ts';
import { withdrawVariables } from '../common/option-rows.ts';
import { parseClusterSize, parsePath } from '../common/option-values.ts';
import { prettyJson } from '../common/output.ts';
import { addConnectionOptions, connect, etcdPasswordOption } from '../common/scheduler-flags.ts';
import { textOf } from '../common/text-layout.ts';
import { addVerboseOption } from '../common/verbose-option.ts';
import { SHARED_HEADINGS } from '../help/headings.ts';
import { INTERRUPTED } from '../operations/operation.ts';
import { renderDrillReport } from './drill-report.ts';
import { createDrillScreen, type DrillScreen } from './drill-screen.ts';
import { renderSummary } from './drill-tables.ts';

interface RunFlags extends Partial<ArchiveFlags> {
  /** `false` with `--no-scheduler`. */
  readonly scheduler: string | false;
  readonly tokenFile?: string;
  readonly live?: true;
  readonly etcdPasswordFile?: string;
  readonly yes?: true;
  readonly maxPause?: number;
  readonly maxLoss?: number;
  readonly snapshot?: string;
  readonly empty?: true;
  readonly size?: number;
  readonly etcdBinary?: string;
  readonly workDir?: string;
}

const ALL = 'all';
const COPY_OPTIONS = ['archive', 'snapshot', 'empty', 'size', 'etcdBinary', 'workDir'];
const EXIT_CODES = `
The exit code is 0 if every drill has passed, and 1 if one has failed, was
refused or was aborted. It is 2 for a wrong command line, and 130 after Ctrl-C.`;

export function registerRun(command: Command): void {
  command
    .description('Start a private drill cluster, break it, and report downtime and lost writes')
    .argument('<name...>', `Drills from \`drill list\`, or ${ALL}`)
    .option('--live', 'Break the running cluster instead, in ways that cannot lose data')
    .option('--yes', 'Do not ask before breaking the running cluster')
    .addOption(
      etcdPasswordOption('File with root’s password, if the running cluster has authentication but no TLS'),
    )
    .option('--max-pause <duration>', 'Fail if writes stop for longer, such as 5s', parseLimit)
    .option(
      '--max-loss <duration>',
      'Fail if the writes of a longer period are lost; 0 allows none',
      parseLimit,
    );
  addArchiveOptions(addVerboseOption(command), { isOptional: true })
    .optionsGroup('The drill cluster:')
    .option(
      '--snapshot <file>',
      'Fill the drill cluster from a snapshot; default: the cluster’s archive',
      parsePath,
    )
    .option('--empty', 'Start the drill cluster without data')
    .option(
      '--size <count>',
      'Number of members in the drill cluster; default: as in your cluster, or 3',
      parseClusterSize,
    )
    .option('--etcd-binary <path>', 'etcd binary for the drill cluster; default: the one in PATH', parsePath)
    .option(
      '--work-dir <path>',
      'Directory for the drill cluster; default: the temporary directory',
      parsePath,
    );
  addConnectionOptions(command)
    .addOption(
      new Option('--no-scheduler', 'Ask no scheduler for settings, and keep no history').helpGroup(
        SHARED_HEADINGS.scheduler,
      ),
    )
    .addHelpText('after', EXIT_CODES)
    .action(run);
}

/** A bare number could be mistaken for a number of writes. */
function parseLimit(text: string): number {
  const durationMs = /^[\d.\s]*$/.test(text) && text !== '0' ? null : parseDurationMs(text);
  if (durationMs !== null) return durationMs;
  throw new InvalidArgumentError('It must be 0 or a duration with a unit, such as 500ms or 5s.');
}

async function run(names: readonly string[], flags: RunFlags, command: Command): Promise<void> {
  assertConsistent(flags, command);
  const paint = paintFor(process.stdout, process.env);
  const reports: DrillReport[] = [];
  const screen = createDrillScreen(
    process.stderr,
    flags.live === true ? 'live' : 'copy',
    (report, previous) => {
      reports.push(withRecoveryFigures(report));
      if (flags.json !== true)
        process.stdout.write(textOf(['', ...renderDrillReport(report, previous, paint)]));
    },
  );
  const stop = new AbortController();
  try {
    await (flags.live === true ? runLive : runOnCopy)({ names, flags, command, screen, stop });
  } catch (error) {
    process.exitCode = 1;
    if (!stop.signal.aborted) throw error;
  } finally {
    screen.clear();
    if (reports.some(({ outcome }) => outcome !== 'passed')) process.exitCode = 1;
    if (stop.signal.aborted) process.exitCode = INTERRUPTED;
    if (flags.json === true && reports.length > 0)
      process.stdout.write(textOf([prettyJson({ ok: (process.exitCode ?? 0) === 0, reports })]));
    else if (reports.length > 1) process.stdout.write(textOf(['', ...renderSummary(reports, paint)]));
  }
}

interface Invocation {
  readonly names: readonly string[];
  readonly flags: RunFlags;
  readonly command: Command;
  readonly screen: DrillScreen;
  readonly stop: AbortController;
}

async function runLive(invocation: Invocation): Promise<void> {
  const { flags, screen } = invocation;
  const drills = choose(invocation, SAFE_DRILLS);
  const api = await connect({ ...flags, scheduler: String(flags.scheduler) });
  const { framework, tls } = await api.view();
  const { needsCertificate } = await import('../../runtime/http/operator-credentials.ts');
  await api.assertAllowed(needsCertificate(tls) ? TLS_PATHS.issue : '/v1/live-drill/open');
  if (flags.yes !== true) for (const { name } of drills) screen.begins(name);
  if (!(await confirm(`\nBreak the running cluster ${printable(framework.name)} now?`, flags))) return;
  const { runLiveDrills } = await import('../../runtime/drills/run-drills.ts');
  await runLiveDrills(api, flags.etcdPasswordFile, { drills, ...begin(invocation) });
}

async function runOnCopy(invocation: Invocation): Promise<void> {
  const { flags, command } = invocation;
  const drills = choose(invocation, DRILLS);
  const api = await findScheduler(invocation);
  // ETCD_MESOS_ARCHIVE must not replace the archive that the scheduler names, nor lend it a key or credentials.
  const isInVariable = api !== null && command.getOptionValueSource('archive') === 'env';
  if (isInVariable && (await api.view()).archive?.place !== flags.archive)
    withdrawVariables(
      command,
      PLACE_OPTIONS.map(({ key }) => key),
    );

  const { size, etcdBinary, workDir: within, archive, ...access } = command.opts<RunFlags>();
  const isNamed =
    archive !== undefined && (api === null || command.getOptionValueSource('archive') === 'cli');
  const source = flags.empty === true ? ('empty' as const) : { ...access, ...(isNamed && { archive }) };
  const { runDrillsOnCopy } = await import('../../runtime/drills/run-drills.ts');
  await runDrillsOnCopy(api, { source, size, etcdBinary, within }, { drills, ...begin(invocation) }).finally(
    endDespiteHungFiles,
  );
}

/** From here on, a signal ends the drill in good order. */
function begin({ names, flags, screen, stop }: Invocation) {
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
    process.on(name, () => stop.abort(new Error('the command was interrupted')));
  const objectives = { maxPauseMs: flags.maxPause, maxLossMs: flags.maxLoss };
  return { objectives, mayLeaveOut: names.includes(ALL), listener: screen, signal: stop.signal };
}

/** Returns `null` if no scheduler was named, and none runs on this machine. */
async function findScheduler({ flags, command, screen }: Invocation): Promise<SchedulerClient | null> {
  const { scheduler } = flags;
  if (scheduler === false) return null;
  const api = await connect({ ...flags, scheduler });
  try {
    await api.view();
    return api;
  } catch (error) {
    const wasNamed = command.getOptionValueSource('scheduler') !== 'default' || dcosMode() !== null;
    if (wasNamed || !hasCode(error, 'unreachable')) throw error;
    screen.note(
      `no scheduler answers at ${scheduler}, so the drill cluster has default settings and no history is kept`,
    );
    return null;
  }
}

function choose<Offered extends Faults>(
  { names, command }: Invocation,
  offered: readonly Drill<Offered>[],
): readonly Drill<Offered>[] {
  return names.flatMap((name) => {
    const found = offered.filter((drill) => name === ALL || drill.name === name);
    if (found.length > 0) return found;
    return command.error(
      DRILLS.some((drill) => drill.name === name)
        ? `error: ${name} runs only on a drill cluster; with --live, choose from ${offered.map((drill) => drill.name).join(', ')}`
        : `error: there is no drill '${name}'; see drill list`,
    );
  });
}

function assertConsistent(flags: RunFlags, command: Command): void {
  const given = (names: readonly string[]): readonly string[] =>
    command.options
      .filter(
        (option) =>
          names.includes(option.attributeName()) &&
          command.getOptionValueSource(option.attributeName()) === 'cli',
      )
      .map((option) => option.long ?? '');
  const [forCopy] = [...given(COPY_OPTIONS), ...(flags.scheduler === false ? ['--no-scheduler'] : [])];
  if (flags.live === true && forCopy !== undefined)
    command.error(`error: ${forCopy} cannot be used with --live`);
  const sources = given(['archive', 'snapshot', 'empty']);
  if (sources.length > 1) command.error(`error: ${sources.join(' and ')} cannot be used together`);
}
