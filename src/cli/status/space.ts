import type { Command } from 'commander';
import { printableAll } from '../../base/printable-text.ts';
import { formatBytes } from '../../base/quantities.ts';
import { type SpaceAnswer, spaceAnswerSchema } from '../../protocol/api/answers.ts';
import { alignColumns } from '../common/output.ts';
import { addQueryOptions, connect, type QueryFlags } from '../common/scheduler-flags.ts';

/** So many fit on one screen below seven members. The JSON has more. */
const PREFIXES_MAX = 12;

export function register(command: Command): void {
  addQueryOptions(command)
    .addHelpText(
      'after',
      `
Prefix sizes include only current keys and values. The database also holds old
revisions that were not compacted yet, and free pages.`,
    )
    .action(async (flags: QueryFlags) => {
      const text = await (await connect(flags)).text('/v1/space');
      if (flags.json === true) process.stdout.write(text);
      else process.stdout.write(renderSpace(spaceAnswerSchema.parse(JSON.parse(text))));
    });
}

/** The output of `etcd-mesos space`. */
export function renderSpace(answer: SpaceAnswer): string {
  const { members, prefixes } = printableAll(answer);
  const rows = members.map((member) => [
    member.slot + (member.leader ? ' (leader)' : ''),
    formatBytes(member.dbSizeBytes),
    sizeText(member.dbSizeInUseBytes),
    percentage(member.dbSizeBytes - (member.dbSizeInUseBytes ?? member.dbSizeBytes), member.dbSizeBytes),
    sizeText(member.quotaBytes),
    percentage(member.dbSizeInUseBytes, member.quotaBytes),
    [
      ...member.alarms.map(({ alarm, memberId }) => `${alarm} on ${memberId}`),
      ...(member.busy === null ? [] : [member.busy]),
    ].join(', ') || '-',
  ]);
  const head = ['MEMBER', 'FILE', 'IN USE', 'FREE', 'QUOTA', 'USED', 'ALARMS'];
  return [...alignColumns([head, ...rows]), '', ...prefixLines(prefixes)].map((line) => `${line}\n`).join('');
}

function prefixLines(prefixes: SpaceAnswer['prefixes']): readonly string[] {
  if ('problem' in prefixes) return [`cannot list the largest key prefixes: ${prefixes.problem}`];
  const { report, slot } = prefixes;
  const total = `${report.keys} keys totalling ${formatBytes(report.bytes)}, read from ${slot}`;
  const cut = report.complete ? '' : `; the scan timed out at key ${report.lastKey ?? ''}`;
  const rows = report.prefixes
    .slice(0, PREFIXES_MAX)
    .map(({ prefix, keys, bytes }) => [
      formatBytes(bytes),
      percentage(bytes, report.bytes),
      String(keys),
      prefix,
    ]);
  const head = ['SIZE', 'SHARE', 'KEYS', 'PREFIX'];
  return [total + cut, ...(rows.length === 0 ? [] : alignColumns([head, ...rows]))];
}

const sizeText = (bytes: number | null): string => (bytes === null ? '-' : formatBytes(bytes));
const percentage = (part: number | null, total: number | null): string =>
  part === null || total === null || total === 0 ? '-' : `${Math.round((100 * part) / total)} %`;
