import { type Command, Option } from 'commander';
import { ARCHIVE_OPTIONS, archiveLocationKind } from '../../protocol/options/archive-options.ts';
import type { ArchiveLocation } from '../../runtime/archive/archive-place.ts';
import { withAbsoluteTime } from '../../runtime/history/moments.ts';
import { createSystemClock } from '../../runtime/machine/clock.ts';
import { integerParser, parsePath, parserOf } from '../common/option-values.ts';

export interface ArchiveFlags extends ArchiveLocation {
  readonly json?: true;
}

/** Adds the options of commands that open an archive. */
export function addArchiveOptions(command: Command, { isOptional = false } = {}): Command {
  return addAccessOptions(
    command.addOption(
      new Option('--archive <place>', 'Directory or s3://bucket/prefix of the archive')
        .env('ETCD_MESOS_ARCHIVE')
        .argParser(parserOf(archiveLocationKind))
        .makeOptionMandatory(!isOptional),
    ),
  );
}

/** Adds the options that say how an archive is reached. */
export function addAccessOptions(command: Command): Command {
  return command
    .option('--s3-endpoint <url>', 'S3 server, such as https://s3.example.com:9000; default: Amazon S3')
    .option(
      '--s3-region <region>',
      'Region of the bucket; default: AWS_REGION or the AWS profile',
      parserOf(ARCHIVE_OPTIONS.archiveS3Region.kind),
    )
    .option('--s3-path-style', 'Put the bucket name in the path instead of the host name')
    .option(
      '--s3-ca-file <file>',
      'PEM file with CA certificates to trust in addition to the system CAs',
      parsePath,
    )
    .option('--s3-credentials-file <file>', 'AWS credentials file with one profile of any name', parsePath)
    .option('--key-file <file>', 'File with the key of an encrypted archive', parsePath)
    .option('--json', 'Print the result as JSON');
}

export const parseEpoch = integerParser(1, 99_999_999);

export const MOMENT =
  'A revision, a time such as 2026-03-01T09:30:00Z or "10m ago", or "head" (the newest revision)';
export const parseMoment = (text: string): string => withAbsoluteTime(text, createSystemClock().wallMs());

export const WORK_DIR =
  'Directory for temporary files (needs up to twice the size of a full backup); default: the system temp directory';
