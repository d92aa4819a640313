import { type Command, Option } from 'commander';
import { countOf } from '../../base/quantities.ts';
import { ARCHIVE_OPTIONS, archiveLocationKind } from '../../protocol/options/archive-options.ts';
import type { ArchiveLocation } from '../../runtime/archive/archive-place.ts';
import type { CopyReport } from '../../runtime/archive/copy-archive.ts';
import { parsePath, parserOf } from '../common/option-values.ts';
import { prettyJson } from '../common/output.ts';
import { type ArchiveFlags, addAccessOptions } from './archive-flags.ts';
import { progressOn } from './progress.ts';

interface CopyFlags extends Omit<ArchiveFlags, 'archive'> {
  readonly toS3Endpoint?: string;
  readonly toS3Region?: string;
  readonly toS3PathStyle?: true;
  readonly toS3CaFile?: string;
  readonly toS3CredentialsFile?: string;
  readonly toKeyFile?: string;
  readonly decrypt?: true;
}

export function registerCopy(command: Command): void {
  const place = parserOf(archiveLocationKind);
  addAccessOptions(command.command('copy'))
    .description('Copy an archive to another place, or bring an earlier copy up to date')
    .argument('<from>', 'Directory or s3://bucket/prefix of the archive', place)
    .argument('<to>', 'Directory or s3://bucket/prefix of the copy', place)
    .option('--to-s3-endpoint <url>', 'Like --s3-endpoint, for the copy')
    .option(
      '--to-s3-region <region>',
      'Like --s3-region, for the copy',
      parserOf(ARCHIVE_OPTIONS.archiveS3Region.kind),
    )
    .option('--to-s3-path-style', 'Like --s3-path-style, for the copy')
    .option('--to-s3-ca-file <file>', 'Like --s3-ca-file, for the copy', parsePath)
    .option(
      '--to-s3-credentials-file <file>',
      'AWS credentials file with one profile, for the copy; default: the same credentials',
      parsePath,
    )
    .option(
      '--to-key-file <file>',
      'File with the key that encrypts the copy; default: --key-file',
      parsePath,
    )
    .addOption(new Option('--decrypt', 'Leave the copy unencrypted').conflicts('toKeyFile'))
    .addHelpText('after', '\nExit code: 1 if damage was found, or if the copy can restore nothing.')
    .action(copy);
}

async function copy(from: string, to: string, flags: CopyFlags): Promise<void> {
  const [{ copyArchive }, { interruptible }] = await Promise.all([
    import('../../runtime/archive/copy-archive.ts'),
    import('../../runtime/restore/interruptible.ts'),
  ]);
  const target: ArchiveLocation = {
    archive: to,
    s3Endpoint: flags.toS3Endpoint,
    s3Region: flags.toS3Region,
    s3PathStyle: flags.toS3PathStyle,
    s3CaFile: flags.toS3CaFile,
    s3CredentialsFile: flags.toS3CredentialsFile ?? flags.s3CredentialsFile,
    optionPrefix: '--to-',
    keyFile: flags.decrypt === true ? undefined : (flags.toKeyFile ?? flags.keyFile),
  };
  const progress = progressOn(process.stderr, { isWanted: flags.json !== true });
  const places = { from: { ...flags, archive: from }, to: target };
  const report = await interruptible(
    async (signal) => await copyArchive(places, { onProgress: progress.step, signal }),
  ).finally(() => progress.end());
  process.stdout.write(`${flags.json === true ? prettyJson(report) : renderCopy(report)}\n`);
  process.exitCode = report.problems.length === 0 && report.restorable !== null ? 0 : 1;
}

function renderCopy({ from, to, fullsCopied, restorable, problems }: CopyReport): string {
  const time = restorable?.atMs == null ? '' : ` (${new Date(restorable.atMs).toISOString()})`;
  return [
    ...problems.map((problem) => `damaged in ${from}: ${problem}`),
    `${countOf(fullsCopied, 'new full backup')} in ${to}`,
    restorable === null
      ? 'the copy can restore nothing yet'
      : `the copy can restore up to revision ${restorable.revision}${time}`,
  ].join('\n');
}
