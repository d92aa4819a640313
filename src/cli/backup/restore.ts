import { type Command, InvalidArgumentError, Option } from 'commander';
import { parseTarget } from '../../backup/restore/restore-target.ts';
import { endDespiteHungFiles } from '../../runtime/machine/hung-files.ts';
import { collectBuffersYoung } from '../../runtime/machine/new-space.ts';
import type { BackupsOutcome, BackupsRequest } from '../../runtime/restore/restore-backups.ts';
import type { DataDirectoryOutput, RestoreRequest } from '../../runtime/restore/run-restore.ts';
import { dcosMode } from '../common/dcos-mode.ts';
import { parseNonEmpty, parsePath } from '../common/option-values.ts';
import { printNote, printResult } from '../common/output.ts';
import { addVerboseOption } from '../common/verbose-option.ts';
import { addFollowerExample } from '../help/follower-examples.ts';
import { SHARED_HEADINGS } from '../help/headings.ts';
import { addApprovalOptions } from '../recovery/approval.ts';
import type { RestoreFlags } from '../recovery/restore-cluster.ts';
import { type ArchiveFlags, addArchiveOptions, MOMENT, parseEpoch, parseMoment } from './archive-flags.ts';
import { progressOn } from './progress.ts';
import { commandForFile, commandWithRaise } from './restore-command.ts';

interface Flags extends ArchiveFlags, RestoreFlags {
  readonly intoCluster?: true;
  readonly snapshotFile?: string;
  readonly dataDir?: string;
  readonly name: string;
  readonly initialCluster?: string;
  readonly initialClusterToken?: string;
  readonly initialAdvertisePeerUrls: string;
  readonly etcdutl?: string;
  readonly method: RestoreRequest['method'];
  readonly etcd?: string;
  readonly raiseBy?: bigint;
  readonly acceptMismatch?: true;
  readonly allHashes?: true;
  readonly owner?: string;
  readonly workDir?: string;
  readonly ignoreFreeSpace?: true;
}

/** The default number of hashes to check. It is limited because each check scans the database once or twice. */
const HASHES_MAX = 16;

const CLUSTER_HEADING = 'Restoring a running cluster on Mesos:';
const CLUSTER_HEADINGS: readonly string[] = [CLUSTER_HEADING, SHARED_HEADINGS.scheduler];
const SHARED_OPTIONS = ['to', 'epoch', 'json', 'verbose', 'config'];

/** Registers `etcd-mesos restore`. Only `--into-cluster` needs a scheduler. */
export function register(command: Command): void {
  addVerboseOption(addArchiveOptions(command, { isOptional: true }))
    .option('--to <target>', MOMENT, parseMoment, 'head')
    .option(
      '--epoch <number>',
      'Epoch to restore from; default: the newest, or if --to is a time, the epoch at that time',
      parseEpoch,
    )
    .addOption(
      new Option('--snapshot-file <file>', 'Write a file for `etcdutl snapshot restore`')
        .conflicts('dataDir')
        .argParser(parsePath),
    )
    .option('--data-dir <directory>', 'Write a data directory for etcd', parsePath)
    .option(
      '--raise-by <number>',
      'Add this number to the restored revision; 0 gives an exact copy; default: up to 1000000000 above the highest known revision',
      parseRaise,
    )
    .optionsGroup('With --data-dir:')
    .option('--name <name>', 'Name of the member', parseNonEmpty, 'default')
    .option(
      '--initial-cluster <members>',
      'Same as the etcd flag; default: only this member',
      parseInitialCluster,
    )
    .option(
      '--initial-cluster-token <token>',
      'Same as the etcd flag; default: for several members, one that stands for the restored data, otherwise "etcd-cluster"',
    )
    .option(
      '--initial-advertise-peer-urls <urls>',
      'Same as the etcd flag',
      parsePeerUrls,
      'http://localhost:2380',
    )
    .optionsGroup('Files, methods and checks:')
    .option(
      '--owner <user[:group]>',
      'Owner of the restored files; default: the owner of their parent directory',
      parseNonEmpty,
    )
    .option(
      '--work-dir <directory>',
      'Directory for temporary files (needs twice the size of a full backup); default: next to the output',
      parsePath,
    )
    .option('--ignore-free-space', 'Restore even if the disk may be too small')
    .option(
      '--etcdutl <program>',
      'etcdutl (or etcdctl 3.4 or 3.5) for the replay method; default: search PATH. With --data-dir: write for its etcd version',
    )
    .addOption(
      new Option(
        '--method <method>',
        '"splice" is fast; "replay" is slow and uses a temporary etcd; "auto" uses splice if possible',
      )
        .choices(['auto', 'splice', 'replay'])
        .default('auto'),
    )
    .option('--etcd <program>', 'etcd binary for the replay method; default: search PATH')
    .option('--all-hashes', `Check every recorded hash instead of a sample of ${HASHES_MAX}`)
    .option('--accept-mismatch', 'Keep the restored data even if a hash does not match')
    .optionsGroup(CLUSTER_HEADING)
    .option('--into-cluster', 'Restore the cluster to the --to target from the scheduler’s archive')
    .option(
      '--allow-running-controllers',
      'Restore although a kube-controller-manager runs, which may delete restored objects',
    );
  addFollowerExample(addApprovalOptions(command), 'restore')
    .addHelpText(
      'after',
      `
With --config and without --archive, both backup locations are read. The first
is used, unless only the second has the target, or has more up to it. This
host's spool adds the writes that neither has.

The revision is raised above all that clients can have seen, and earlier ones
are compacted, so clients read their keys again. Several members need the same
--raise-by. Without it, restore only prints the command for all hosts.

Exit code: 0 on success, 1 if the target is not in the archive or the restore
is declined or cancelled, 2 for invalid input, 7 if the replay method lacks a
suitable etcd or etcdutl.`,
    )
    .action(async (flags: Flags) => await run(command, flags));
}

async function run(command: Command, flags: Flags): Promise<void> {
  checkOptions(command, flags);
  if (flags.intoCluster === true) {
    await (await import('../recovery/restore-cluster.ts')).restoreIntoCluster(flags);
    return;
  }
  const output = outputOf(flags);
  if (output === null) command.error('error: --snapshot-file or --data-dir is required');
  if (
    output.kind === 'data-directory' &&
    !output.initialCluster.split(',').some((entry) => entry.split('=')[0] === output.name)
  ) {
    const { initialCluster: members, name } = output;
    command.error(
      `error: --initial-cluster ${members} has no member named ${name}. Add that member, or change --name`,
    );
  }

  const notes: string[] = [];
  const restored = await restore(command, flags, output, (note) => notes.push(note)).catch(
    (error: unknown) => {
      for (const note of notes) printNote(note);
      throw error;
    },
  );
  // A program reads the JSON, but these are for the person who runs it.
  if (flags.json === true) for (const note of notes) printNote(note);

  const outcome: BackupsOutcome = { ...restored, notes: [...notes, ...restored.notes] };
  const { renderRestore } = await import('./restore-table.ts');
  printResult(flags, outcome, (paint) => renderRestore(outcome, flags.to, paint));
}

/** Rejects a mix of offline and `--into-cluster` options. Such a mix could select the wrong archive or service. */
function checkOptions(command: Command, { intoCluster }: Flags): void {
  const given = command.options.filter(
    (option) => command.getOptionValueSource(option.attributeName()) === 'cli',
  );
  const misplaced = given.findLast(
    (option) =>
      !SHARED_OPTIONS.includes(option.name()) &&
      CLUSTER_HEADINGS.includes(option.helpGroupHeading ?? '') !== (intoCluster === true),
  )?.long;
  if (intoCluster !== true) {
    if (misplaced !== undefined) command.error(`error: ${misplaced} needs --into-cluster`);
    if (command.getOptionValue('archive') === undefined)
      command.error(
        'error: name the backups with --config <directory> or --archive <location>, or use --into-cluster',
      );
    return;
  }
  if (misplaced === '--name' && dcosMode() !== null)
    command.error('error: to select a service, put --name first: dcos etcd --name=<service> restore');
  if (misplaced !== undefined) command.error(`error: ${misplaced} cannot be used with --into-cluster`);
  if (!given.some(({ long }) => long === '--to'))
    command.error('error: --into-cluster needs --to, such as --to 2026-03-01T09:30:00Z');
}

async function restore(
  command: Command,
  flags: Flags,
  output: RestoreRequest['output'],
  onNote: (note: string) => void,
): Promise<BackupsOutcome> {
  const [{ findSources }, { membersIn }, { restoreBackups }, { interruptible }, { assertWasAlone }] =
    await Promise.all([
      import('./read-backups.ts'),
      import('../../backup/recovery/data-directory.ts'),
      import('../../runtime/restore/restore-backups.ts'),
      import('../../runtime/restore/interruptible.ts'),
      import('../../runtime/restore/lone-member.ts'),
    ]);

  const { epoch, raiseBy, method, etcd, etcdutl, owner } = flags;
  const target = parseTarget(flags.to);
  const sources = await findSources(flags);
  const listed =
    flags.initialCluster === undefined || flags.dataDir === undefined ? [] : membersIn(flags.initialCluster);
  const request: BackupsRequest = {
    ...{ target, sources, epoch, output, raiseBy, method, owner },
    isDefaultTarget: command.getOptionValueSource('to') === 'default',
    hasOtherMembers: listed.length > 1,
    checkMembers:
      listed.length === 1 ? (stored) => assertWasAlone(flags.initialAdvertisePeerUrls, stored) : undefined,
    commandFor: (position, amount) => commandWithRaise(command, target, position, amount),
    commandForRevision: (position, amount) => commandWithRaise(command, { kind: 'head' }, position, amount),
    commandForFile: (position) => commandForFile(command, target, position),
    acceptsMismatch: flags.acceptMismatch,
    proofsMax: flags.allHashes === true ? undefined : HASHES_MAX,
    programs: { etcd, etcdutl },
    workDirectory: flags.workDir,
    checksRoom: flags.ignoreFreeSpace !== true,
  };

  collectBuffersYoung();

  const progress = progressOn(process.stderr, { isWanted: flags.json !== true });
  const control = { onProgress: progress.step, onNote, onCandidate: printNote };
  try {
    return await interruptible((signal) => restoreBackups(request, { ...control, signal }));
  } finally {
    progress.end();
    endDespiteHungFiles();
  }
}

function outputOf(flags: Flags): RestoreRequest['output'] | null {
  if (flags.snapshotFile !== undefined) return { kind: 'snapshot', file: flags.snapshotFile };
  if (flags.dataDir === undefined) return null;
  const { name, initialClusterToken: token, initialAdvertisePeerUrls: peerUrls } = flags;
  const output: DataDirectoryOutput = {
    kind: 'data-directory',
    directory: flags.dataDir,
    name,
    token,
    peerUrls,
    initialCluster:
      flags.initialCluster ??
      peerUrls
        .split(',')
        .map((url) => `${name}=${url}`)
        .join(','),
  };
  return output;
}

/** Matches a valid peer URL. Without this early check, an invalid URL would fail only at the end of the restore. */
const PEER_URL = /^(?:https?|unixs?):\/\/(?:\[[^\]/]+\]|[^/:[\]]+):\d{1,5}$/;

function parsePeerUrls(text: string): string {
  const urls = text.split(',');
  if (urls.every((url) => PEER_URL.test(url)) && new Set(urls).size === urls.length) return text;
  throw new InvalidArgumentError(
    'It must be a URL with a port, such as http://10.0.0.1:2380, or a comma-separated list of such URLs.',
  );
}

function parseInitialCluster(text: string): string {
  const isMember = (entry: string): boolean =>
    /^[^=]+=/.test(entry) && PEER_URL.test(entry.replace(/^[^=]+=/, ''));
  const entries = text.split(',');
  if (new Set(entries.map((entry) => entry.replace(/^[^=]+=/, ''))).size < entries.length)
    throw new InvalidArgumentError('It must not list a URL twice.');
  if (entries.every(isMember)) return text;
  throw new InvalidArgumentError(
    'It must be a list of members, such as m0=http://10.0.0.1:2380,m1=http://10.0.0.2:2380.',
  );
}

function parseRaise(text: string): bigint {
  if (/^(0|[1-9]\d{0,17})$/.test(text)) return BigInt(text);
  throw new InvalidArgumentError('It must be an integer from 0 to 999999999999999999.');
}
