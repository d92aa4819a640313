import { archiveDetails, archiveSummary } from '../../assessment/archive-status.ts';
import { copySummary } from '../../assessment/copy-status.ts';
import { formatAge } from '../../base/duration.ts';
import { command, type Message, readMessage, sentences } from '../../base/message.ts';
import type { Clock } from '../../base/ports.ts';
import { printableAll } from '../../base/printable-text.ts';
import { formatBytes } from '../../base/quantities.ts';
import {
  FOLLOWER_PATH,
  type FollowerStatus,
  followerStatusSchema,
  type ServedStatus,
} from '../../protocol/api/follower-status.ts';
import type { SchedulerClient } from '../../runtime/http/scheduler-client.ts';
import { createSystemClock } from '../../runtime/machine/clock.ts';
import { knownCircumstances, noteCircumstances } from '../common/advised-options.ts';
import type { Paint } from '../common/colours.ts';
import { printNote, printResult } from '../common/output.ts';
import { forReader } from '../common/reader.ts';
import type { QueryFlags } from '../common/scheduler-flags.ts';
import { archiveLines } from '../status/archive-lines.ts';
import { paintPhrase } from '../status/paint-phrase.ts';

/** A follower that starts may have to watch the archive for another writer, which takes up to 45 seconds. */
const START_MS_MAX = 60_000;
const POLL_MS = 200;

/** `backup status` of a follower. */
export async function showFollowerStatus(client: SchedulerClient, flags: QueryFlags): Promise<void> {
  const status = await readOnceStarted(
    () => client.read(FOLLOWER_PATH, followerStatusSchema),
    createSystemClock(),
  );
  if (knownCircumstances().directory === undefined)
    noteCircumstances({ location: { archive: status.archive.place } });

  printResult(flags, status.archive, (paint) => renderFollower(printableAll(status), paint));

  // Monitors read the exit code, and an archive without a key gets every write, as a scheduler's does.
  const faults = status.warnings.filter(({ code }) => code !== 'open-by-default');
  process.exitCode = status.healthy && faults.length === 0 ? 0 : 1;
}

/**
 * A start passes through states that look like faults, such as having no member or no full backup. So a follower that is
 * not ready gets the rest of its first minute, and an older one is judged at once.
 */
export async function readOnceStarted(
  read: () => Promise<ServedStatus>,
  clock: Clock,
): Promise<FollowerStatus> {
  let status = await read();
  const leftMs = START_MS_MAX - status.uptimeMs;
  if (isReady(status) || leftMs <= 0) return status;

  printNote(`the follower has just started; waiting up to ${formatAge(leftMs)} until it is ready`);

  const endMs = clock.monotonicMs() + leftMs;
  const told = new Set<string>();
  while (!isReady(status) && clock.monotonicMs() < endMs) {
    const reason = status.role === 'starting' ? status.archive.problem : null;
    if (reason !== null && !told.has(reason)) {
      told.add(reason);
      printNote(`the follower waits: ${reason}`);
    }

    await clock.sleep(POLL_MS);
    status = await read();
  }
  return status;
}

/** A writer is healthy some seconds before it has seen that the archive reaches the present. */
function isReady({ healthy, conditions }: FollowerStatus): boolean {
  return healthy && !conditions.some(({ code }) => code === 'archive-unproven');
}

function renderFollower(status: FollowerStatus, paint: Paint): string {
  const { role, epoch, healthy, endpoints, archive, atMs } = status;
  const health = healthy ? paint('healthy', 'green') : paint('not healthy', 'red');
  const lines: Message[] = [`follower ${role}, ${health}${epoch === null ? '' : `, epoch ${epoch}`}`];

  for (const { url, state, revision } of endpoints)
    lines.push(`etcd     ${url}: ${state}${revision === null ? '' : `, revision ${revision}`}`);

  if (role === 'standby') lines.push(...standbyLines(status));
  else lines.push(`archive  ${paintPhrase(archiveSummary(archive), paint)}`);

  if (role === 'writer') lines.push(...archiveLines(archiveDetails(archive, atMs), paint));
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
