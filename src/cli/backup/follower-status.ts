import { archiveSummary } from '../../assessment/archive-status.ts';
import { copySummary } from '../../assessment/copy-status.ts';
import { formatAge } from '../../base/duration.ts';
import { command, type Message, readMessage, sentences } from '../../base/message.ts';
import { printableAll } from '../../base/printable-text.ts';
import { formatBytes } from '../../base/quantities.ts';
import {
  FOLLOWER_PATH,
  type FollowerStatus,
  followerStatusSchema,
} from '../../protocol/api/follower-status.ts';
import type { SchedulerClient } from '../../runtime/http/scheduler-client.ts';
import { knownCircumstances, noteCircumstances } from '../common/advised-options.ts';
import type { Paint } from '../common/colours.ts';
import { printResult } from '../common/output.ts';
import { forReader } from '../common/reader.ts';
import type { QueryFlags } from '../common/scheduler-flags.ts';
import { archiveLines } from '../status/archive-lines.ts';
import { paintPhrase } from '../status/paint-phrase.ts';

/** `backup status` of a follower. */
export async function showFollowerStatus(client: SchedulerClient, flags: QueryFlags): Promise<void> {
  const status = await client.read(FOLLOWER_PATH, followerStatusSchema);
  if (knownCircumstances().directory === undefined)
    noteCircumstances({ location: { archive: status.archive.place } });

  printResult(flags, status.archive, (paint) => renderFollower(printableAll(status), paint));

  // Monitors read the exit code, and an archive without a key gets every write, as a scheduler's does.
  const faults = status.warnings.filter(({ code }) => code !== 'open-by-default');
  process.exitCode = status.healthy && faults.length === 0 ? 0 : 1;
}

function renderFollower(status: FollowerStatus, paint: Paint): string {
  const { role, epoch, healthy, endpoints, archive, atMs } = status;
  const health = healthy ? paint('healthy', 'green') : paint('not healthy', 'red');
  const lines: Message[] = [`follower ${role}, ${health}${epoch === null ? '' : `, epoch ${epoch}`}`];

  for (const { url, state, revision } of endpoints)
    lines.push(`etcd     ${url}: ${state}${revision === null ? '' : `, revision ${revision}`}`);

  if (role === 'standby') lines.push(...standbyLines(status));
  else lines.push(`archive  ${paintPhrase(archiveSummary(archive), paint)}`);

  if (role === 'writer') lines.push(...archiveLines(archive, atMs, paint));
  else if (archive.spooledBytes > 0)
    lines.push(
      `spool    ${formatBytes(archive.spooledBytes)} on this host, up to revision ${archive.seenRevision}`,
    );
  if (role !== 'writer' && archive.copy)
    lines.push(`second   ${paintPhrase(copySummary(archive.copy), paint)}`);

  for (const warning of status.warnings)
    lines.push(sentences`${paint(warning.code, 'yellow')}: ${readMessage(warning)}`);
  for (const condition of status.conditions)
    lines.push(sentences`${condition.code}: ${readMessage(condition)}`);
  if (healthy && status.conditions.some(({ code }) => code === 'restore-unproven'))
    lines.push(sentences`To take a full backup and test it: ${command('backup now')}`);

  return lines.map((line) => `${forReader(line)}\n`).join('');
}

function standbyLines({ archive, writer, atMs }: FollowerStatus): readonly string[] {
  const other = writer?.host ? `the follower on ${writer.host}` : 'another follower';
  const summary = `archive  ${archive.place}: ${other} writes`;
  if (writer === undefined) return [summary];

  const { archivedRevision, lastFull: full } = writer;
  const lastFull =
    full && `${full.name}, revision ${full.revision}, ${formatAge(atMs - full.startedAtMs)} ago`;
  return [
    `${summary}, and had archived up to revision ${archivedRevision} at its last sign of life`,
    `  last full backup   ${lastFull ?? 'none'}`,
  ];
}
