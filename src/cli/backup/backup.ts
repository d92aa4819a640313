import type { Command } from 'commander';
import type { Backups, Wish } from '../../backup/reading/open-backups.ts';
import { findFull } from '../../backup/restore/single-backup.ts';
import type { StartCheck } from '../../backup/upkeep/start-check.ts';
import type { Problem } from '../../backup/upkeep/survey.ts';
import type { Finding, Verification } from '../../backup/upkeep/verify.ts';
import { describeError } from '../../base/errors.ts';
import { paintFor } from '../common/colours.ts';
import { dcosMode } from '../common/dcos-mode.ts';
import { parsePath } from '../common/option-values.ts';
import { printResult } from '../common/output.ts';
import { addConnectionOptions } from '../common/scheduler-flags.ts';
import { registerHistory } from '../history/history.ts';
import { type ArchiveFlags, addArchiveOptions, WORK_DIR } from './archive-flags.ts';
import { registerCopy } from './backup-copy.ts';
import { registerFollow } from './backup-follow.ts';
import type { ListFlags } from './backup-list.ts';
import { registerSchedulerCommands } from './backup-now.ts';
import { registerPins } from './backup-pins.ts';
import { registerPrune } from './backup-prune.ts';
import { progressOn } from './progress.ts';

/** Registers `etcd-mesos backup`. Most subcommands open the archive directly, without a scheduler or Mesos. */
export function register(command: Command): void {
  command.commandsGroup('Back up:');
  if (dcosMode() === null) registerFollow(command);
  registerSchedulerCommands(command);

  command.commandsGroup('Find and undo changes:');
  registerHistory(command);

  command.commandsGroup('Inspect the archive:');
  addConnectionOptions(addArchiveOptions(command.command('list')))
    .description('List the full backups, and the revisions that can be restored')
    .option('--all', 'Look for missing segments in the whole log, however many requests that takes')
    .action(async (flags: ListFlags) => {
      await (await import('./backup-list.ts')).listBackups(flags);
    });
  addConnectionOptions(addArchiveOptions(command.command('show')))
    .description('Show the details of a full backup')
    .argument('<name>', 'Name of the full backup, as shown by `backup list`')
    .action(async (name: string, flags: ArchiveFlags) => {
      const { renderFull } = await import('./backup-table.ts');
      const { listedBytes: _, ...full } = await read(
        flags,
        [{ target: { kind: 'full', name } }],
        ({ chosen }) => findFull(chosen.archive, name, never),
      );
      printResult(flags, full, (paint) => renderFull(full, paint));
    });
  addArchiveOptions(command.command('verify'))
    .description('Check every byte of the archive, and restore every full backup as a test')
    .option('--no-restore', 'Only check data integrity, and skip the test restores')
    .option('--work-dir <directory>', WORK_DIR, parsePath)
    .option('--start', 'Also restore the newest revision into a temporary etcd, and verify the hash and keys')
    .option('--etcd <program>', 'etcd binary to use with --start; default: search PATH')
    .option('--etcdutl <program>', 'etcdutl or etcdctl binary to use with --start; default: search PATH')
    .addHelpText('after', '\nExit code: 1 if problems are found, otherwise 0.')
    .action((flags: VerifyFlags) => read(flags, [], (backups) => verify(backups, flags)));

  command.commandsGroup('Maintain the archive:');
  registerPins(command);
  registerPrune(command);
  registerCopy(command);
}

interface VerifyFlags extends ArchiveFlags {
  readonly restore: boolean;
  readonly workDir?: string;
  readonly start?: true;
  readonly etcd?: string;
  readonly etcdutl?: string;
}

/** Checks the first location. The second stands in if that cannot be opened, which is a problem of its own. */
async function verify({ chosen: { archive, name }, failed }: Backups, flags: VerifyFlags): Promise<void> {
  const { verifyWithin } = await import('../../runtime/archive/archive-place.ts');
  const { renderFinding, renderVerdict } = await import('./backup-table.ts');
  const paint = paintFor(process.stdout, process.env);
  const [{ findEtcdPrograms }, { startNewestWithin }, { interruptible }] = await Promise.all([
    import('../../runtime/restore/restore-programs.ts'),
    import('../../runtime/restore/run-start-check.ts'),
    import('../../runtime/restore/interruptible.ts'),
  ]);
  const progress = progressOn(process.stderr, { isWanted: flags.json !== true });
  const { workDir: within = null, etcd, etcdutl } = flags;
  const programs = flags.start === true ? await findEtcdPrograms({ etcd, etcdutl }) : null;
  const found: { epochs: Verification['epochs'][number][]; problems: Problem[] } = {
    epochs: [],
    problems: [],
  };
  const onFinding = (finding: Finding): void => {
    if (finding.kind === 'epoch') found.epochs.push(finding.epoch);
    else found.problems.push(finding.problem);
    if (flags.json === true) return;
    progress.end();
    process.stdout.write(renderFinding(finding, archive.owner, paint));
  };
  const conclude = (start: StartCheck | null, incomplete: string | null): void => {
    progress.end();
    const value = { place: archive.store.place, archiveId: archive.id, ...found, start, incomplete };
    printResult(flags, value, () => renderVerdict(found, start, incomplete === null, paint));
  };
  for (const { place, error } of name === 'second' ? failed : [])
    onFinding({ kind: 'problem', problem: { object: place, problem: describeError(error) } });

  try {
    const start = await interruptible(async (signal) => {
      const shared = { within, onProgress: progress.step, signal };
      await verifyWithin(archive, { ...shared, onFinding, restores: flags.restore });
      return programs === null ? null : await startNewestWithin(archive, programs, shared);
    });
    conclude(start, null);
    process.exitCode = found.problems.length + (start?.problems.length ?? 0) === 0 ? 0 : 1;
  } catch (error) {
    conclude(null, describeError(error));
    throw error;
  }
}

const never = new AbortController().signal;

async function read<T>(
  flags: ArchiveFlags,
  moments: Wish['moments'],
  use: (backups: Backups) => Promise<T>,
): Promise<T> {
  const { readBackups } = await import('./read-backups.ts');
  return await readBackups(flags, { moments }, never, use);
}
