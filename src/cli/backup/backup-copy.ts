import { type Command, Option } from 'commander';
import { countOf } from '../../base/quantities.ts';
import { archiveLocationKind } from '../../protocol/options/archive-options.ts';
import { placeValuesOf } from '../../protocol/stores/place-options.ts';
import { URL_EXAMPLES } from '../../protocol/stores/store-kinds.ts';
import type { CopyReport } from '../../runtime/archive/copy-archive.ts';
import { valuesFrom } from '../common/option-rows.ts';
import { parserOf } from '../common/option-values.ts';
import { prettyJson } from '../common/output.ts';
import { type ArchiveFlags, addAccessOptions, addPlaceOptions } from './archive-flags.ts';
import { progressOn } from './progress.ts';

interface CopyFlags extends Omit<ArchiveFlags, 'archive'> {
  readonly decrypt?: true;
}

export function registerCopy(command: Command): void {
  const location = parserOf(archiveLocationKind);
  addPlaceOptions(addAccessOptions(command.command('copy')), 'copy')
    .description('Copy an archive to another backup location, or bring an earlier copy up to date')
    .argument('<from>', `Directory or ${URL_EXAMPLES} of the archive`, location)
    .argument('<to>', `Directory or ${URL_EXAMPLES} of the copy`, location)
    .addOption(
      new Option('--decrypt', 'Leave the copy unencrypted, whether or not the archive is').conflicts(
        'toKeyFile',
      ),
    )
    .addHelpText(
      'after',
      '\nExit code: 1 if the archive or the copy is damaged, or if the copy can restore nothing.',
    )
    .action(copy);
}

async function copy(from: string, to: string, flags: CopyFlags, command: Command): Promise<void> {
  const [{ copyArchive }, { interruptible }] = await Promise.all([
    import('../../runtime/archive/copy-archive.ts'),
    import('../../runtime/restore/interruptible.ts'),
  ]);
  // Only typed credentials are meant for both. The key is never sent, and keeps the copy from being plain.
  const inherited = {
    ...valuesFrom(command, 'cli'),
    keyFile: flags.decrypt === true ? undefined : flags.keyFile,
  };
  const target = { ...placeValuesOf(flags, 'to', inherited), archive: to, optionPrefix: '--to-' };
  const progress = progressOn(process.stderr, { isWanted: flags.json !== true });
  const places = { from: { ...flags, archive: from }, to: target, mayBePlain: flags.decrypt === true };
  const onWait = (reason: string): void => void process.stderr.write(`${reason}\n`);
  const report = await interruptible(
    async (signal) => await copyArchive(places, { onProgress: progress.step, onWait, signal }),
  ).finally(() => progress.end());
  process.stdout.write(`${flags.json === true ? prettyJson(report) : renderCopy(report)}\n`);
  const isIntact = report.problems.length === 0 && report.copyProblems.length === 0;
  process.exitCode = isIntact && report.restorable !== null ? 0 : 1;
}

function renderCopy(report: CopyReport): string {
  const { from, to, fullsCopied, fullsPruned, restorable, problems, copyProblems } = report;
  const lines = [
    ...problems.map((problem) => `damaged in ${from}: ${problem}`),
    ...copyProblems.map((problem) => `damaged in ${to}: ${problem}`),
    `${countOf(fullsCopied, 'new full backup')} in ${to}`,
  ];
  if (fullsPruned > 0)
    lines.push(
      `the copy lacks ${countOf(fullsPruned, 'older full backup')}, as after a pruning. To get everything, copy to an empty location`,
    );

  if (copyProblems.length > 0) {
    lines.push(
      'The copy is damaged or incomplete. Copy the archive to an empty location.',
      'Keep this copy until then, or for as long as you need backups that the original no longer has.',
    );
  } else if (restorable === null) {
    lines.push('the copy can restore nothing yet');
  } else {
    const time = restorable.atMs === null ? '' : ` (${new Date(restorable.atMs).toISOString()})`;
    lines.push(`the copy can restore up to revision ${restorable.revision}${time}`);
  }
  return lines.join('\n');
}
