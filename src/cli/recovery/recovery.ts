import type { Command } from 'commander';
import { describeError } from '../../base/errors.ts';
import { command, sentences } from '../../base/message.ts';
import { printable } from '../../base/printable-text.ts';
import {
  recoveriesAnswerSchema,
  recoveryReceiptSchema,
  withoutDeletedFiles,
} from '../../protocol/api/recoveries.ts';
import { type RecoveryReport, reportSchema } from '../../protocol/record/recovery.ts';
import { wantsDetails } from '../../runtime/log/details.ts';
import type { DiskRequest } from '../../runtime/recovery/disk-keys.ts';
import { type ArchiveFlags, addArchiveOptions, WORK_DIR } from '../backup/archive-flags.ts';
import { confirm } from '../common/confirm.ts';
import { integerParser, parseNonEmpty, parsePath } from '../common/option-values.ts';
import { printResult } from '../common/output.ts';
import {
  addConnectionOptions,
  addQueryOptions,
  connect,
  type QueryFlags,
} from '../common/scheduler-flags.ts';
import { paragraph, textOf } from '../common/text-layout.ts';
import { addVerboseOption } from '../common/verbose-option.ts';
import { addKeyFormats, parseKey } from '../history/history.ts';
import type { FormatFlags } from '../history/history-flags.ts';
import { operate } from '../operations/operation.ts';
import { RecoveryCommandError } from './recovery-error.ts';
import { type Recoveries, renderRecoveries, renderReport } from './report-table.ts';

type ReadFlags = QueryFlags & ArchiveFlags;

const ARCHIVE_HELP = '\nWith --archive, the reports are read from the archive, without a scheduler.';

export function register(command: Command): void {
  const reader = (name: string): Command =>
    addArchiveOptions(addConnectionOptions(command.command(name)), { isOptional: true }).addHelpText(
      'after',
      ARCHIVE_HELP,
    );
  reader('list')
    .description('List the recoveries, and the volumes that are kept without a member')
    .action(async (flags: ReadFlags, list: Command) => {
      const found = await readRecoveries(flags, list);
      printResult(flags, found, (paint) => renderRecoveries(found, paint));
    });
  addVerboseOption(reader('show'))
    .description('Show what a recovery has kept, and what may be lost')
    .argument('[id]', 'The ID from `recovery list`; default: the newest', parseNonEmpty)
    .action(async (id: string | undefined, flags: ReadFlags, show: Command) => {
      const { reports, oldDisks } = await readRecoveries(flags, show);
      const report = findReport(reports, id);
      const showsKeys = flags.json === true || wantsDetails();
      const whole = showsKeys && !usesArchive(show) ? await withKeyNames(report, flags) : report;
      // The archive, and a scheduler up to release 0.3, name files that may be gone.
      const shown = withoutDeletedFiles(whole, oldDisks);
      printResult(flags, shown, (paint) => renderReport(shown, paint));
    });
  addQueryOptions(command.command('discard'))
    .description('Delete old data that a recovery has left behind, or the volume of an outvoted member')
    .argument('<seat>', 'The seat from `recovery list`', parseNonEmpty)
    .option('--yes', 'Do not ask for confirmation')
    .action(discard);
  registerGet(command.command('get'));
}

function registerGet(get: Command): void {
  get
    .description('Print the keys of an old disk on this machine, without changing it')
    .argument('<directory>', 'The directory from `recovery list`, such as epoch-1', parsePath)
    .option('--prefix <prefix>', 'Only the keys that start with this', parseKey)
    .option('--after <revision>', 'Only the keys that were written after this revision', parseRevision)
    .option(
      '--wal-dir <directory>',
      'The log on a separate WAL volume, such as VOLUME/epoch-1/wal',
      parsePath,
    )
    .option('--etcd <program>', 'etcd binary of the old member’s version; default: search PATH')
    .option('--work-dir <directory>', WORK_DIR, parsePath)
    .option('--json', 'Print the result as JSON');
  addKeyFormats(get).action(async (directory: string, flags: DiskRequest & FormatFlags) => {
    await (await import('../history/get.ts')).printDiskKeys(directory, flags);
  });
}

const parseRevision = integerParser(0, Number.MAX_SAFE_INTEGER);

/**
 * Ignores ETCD_MESOS_ARCHIVE. That variable is often set on a scheduler's host, and the scheduler has more information
 * than the archive.
 */
const usesArchive = (command: Command): boolean => command.getOptionValueSource('archive') === 'cli';

async function readRecoveries(flags: ReadFlags, command: Command): Promise<Recoveries> {
  if (!usesArchive(command))
    return await (await connect(flags)).read('/v1/recoveries', recoveriesAnswerSchema);
  const { openArchiveToRead } = await import('../../runtime/archive/archive-place.ts');
  const { readReports } = await import('../../backup/log/recovery-reports.ts');
  const never = new AbortController().signal;
  const { reports, damaged } = await readReports(await openArchiveToRead(flags, never), never);
  for (const { object, problem } of damaged)
    process.stderr.write(`${printable(`${object} was skipped: ${problem}`)}\n`);
  return { reports };
}

function findReport(reports: readonly RecoveryReport[], id: string | undefined): RecoveryReport {
  const report = reports.findLast((one) => id === undefined || one.id === id);
  if (report !== undefined) return report;
  const message = id === undefined ? 'there are no recovery reports' : `there is no recovery report ${id}`;
  throw new RecoveryCommandError('not-found', message, {
    hint: sentences`See ${command('recovery list')}. To read an archive’s reports, add --archive.`,
  });
}

/**
 * Adds the key names to the report. Without the API token, the names cannot be read and the report is returned
 * unchanged.
 */
async function withKeyNames(report: RecoveryReport, flags: QueryFlags): Promise<RecoveryReport> {
  if (report.lateDisks.every(({ found }) => found === null || found.changes === 0)) return report;
  try {
    return await (await connect(flags)).read(`/v1/recoveries/${encodeURIComponent(report.id)}`, reportSchema);
  } catch (error) {
    process.stderr.write(`Key names are not shown: ${printable(describeError(error))}\n`);
    return report;
  }
}

async function discard(seat: string, flags: QueryFlags & { readonly yes?: true }): Promise<void> {
  const client = await connect(flags);
  const path = `/v1/old-disks/${encodeURIComponent(seat)}/discard`;
  await client.assertAllowed(path);
  const { recovery } = await client.view();
  const inUse = recovery.keptOldData.find((one) => one.seat === seat);
  const disk = inUse ?? recovery.oldDisks.find((one) => one.seat === seat);
  // Ask for confirmation only if the seat has old data. Otherwise, the scheduler's response explains why there is
  // nothing to discard.
  if (disk !== undefined && flags.yes !== true) {
    const data = `the old data of ${disk.formerSlot ?? disk.slot} on ${disk.hostname}`;
    process.stderr.write(textOf(paragraph(`Any writes that exist only in ${data} will be lost for good.`)));
    const question =
      inUse === undefined ? 'Destroy the volume?' : 'The member keeps running. Delete its old data?';
    if (!(await confirm(question, flags))) return;
  }
  await operate(
    flags,
    {
      path,
      body: {},
      parse: (text) => recoveryReceiptSchema.parse(JSON.parse(text)),
      follow: () => null,
    },
    client,
  );
}
