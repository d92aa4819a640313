import { parseDurationMs } from '../../base/duration.ts';
import type { ArchivePoint } from '../../protocol/recovery/jobs.ts';
import { isFullName } from '../format/object-keys.ts';
import type { WriteTime } from '../format/write-time.ts';
import { RestoreError } from './restore-error.ts';
import {
  listLocalOffsets,
  listOffsets,
  readWrittenTime,
  type WrittenTime,
  withYear,
} from './written-time.ts';

export type RestoreTarget = MomentTarget | BackupTarget;
export type MomentTarget =
  | { readonly kind: 'head' }
  | { readonly kind: 'revision'; readonly revision: bigint }
  /** Selects the last revision that was archived at or before `atMs`, according to the archiver's clock. */
  | { readonly kind: 'time'; readonly atMs: number };
/** Selects one full backup as it is, with its users and roles. */
export type BackupTarget =
  | { readonly kind: 'full'; readonly name: string }
  | { readonly kind: 'pin'; readonly name: string };

export const isPinName = (text: string): boolean => /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/.test(text);

const TARGETS =
  'head (or latest), a revision number, a time with a time zone, such as 2026-03-01T09:30:00Z, or "10m ago". ' +
  'For one full backup, specify its name, or pin:<name>';
const REVISION_MAX = 2n ** 63n - 1n;

/**
 * Turns `10m ago`, or any other form of a time, into a time in UTC. Returns any other text unchanged.
 * Call this once, where the text comes in, so that a preview and the work that follows it mean the same moment.
 */
export function withAbsoluteTime(text: string, nowMs: number): string {
  const atMs = parseTimeMs(text);
  if (Number.isFinite(atMs)) return timeText(atMs);

  const [, amount] = /^(\d.{0,40}[a-z]) +ago$/i.exec(text.trim()) ?? [];
  // `1 30m` could mean an hour and a half, and `1M` a month.
  if (amount === undefined || /[\d.] +[\d.]|^[\d. ]+M(?![a-zA-Z])/.test(amount)) return withYear(text, nowMs);
  const short = amount
    .toLowerCase()
    .replace(/ *(?=(sec|second|min|minute|hour|day|week)s?\b)(.)[a-z]*/g, '$2');
  const agoMs = parseDurationMs(short.replaceAll(' ', ''));
  return agoMs === null ? text : timeText(nowMs - agoMs);
}

/** Parses a user-supplied restore target. Throws {@link RestoreError} (`bad-target`) if the text is invalid. */
export function parseTarget(text: string): RestoreTarget {
  if (/^(head|latest)$/i.test(text)) return { kind: 'head' };
  if (/^\d{1,19}$/.test(text) && BigInt(text) >= 1n && BigInt(text) <= REVISION_MAX) {
    return { kind: 'revision', revision: BigInt(text) };
  }
  if (isFullName(text)) return { kind: 'full', name: text };
  if (text.startsWith('pin:') && isPinName(text.slice(4))) return { kind: 'pin', name: text.slice(4) };

  const time = readWrittenTime(text);
  if (time?.offset === null) {
    const problem = time.zone === undefined ? 'has no time zone' : 'has an unknown or ambiguous time zone';
    throw new RestoreError('bad-target', `${JSON.stringify(text)} ${problem}`, { hint: adviseOffset(time) });
  }

  const atMs = parseTimeMs(text);
  if (Number.isFinite(atMs)) return { kind: 'time', atMs };
  throw new RestoreError('bad-target', `${JSON.stringify(text)} is not a valid restore target`, {
    hint: `Specify ${TARGETS}.`,
  });
}

/** This machine's offset would be a wrong guess for a time that names another zone. */
function adviseOffset({ local, zone }: WrittenTime): string {
  if (zone === undefined) {
    const here = listLocalOffsets(local).map((offset) => `${local}${offset}`);
    return `Add an offset. In this machine’s time zone, that is ${here.join(' or ') || 'a time that the clocks skip'}.`;
  }

  const meanings = listOffsets(zone).map((offset) => `${local}${offset}`);
  return `Write the offset of ${zone} instead: ${meanings.join(' or ') || `${local}+HH:MM`}.`;
}

export const targetOf = ({ target, full }: ArchivePoint): RestoreTarget => parseTarget(full ?? target);

/** Formats a time so that {@link parseTarget} accepts it. Shows milliseconds, since revisions can be 1 ms apart. */
export const timeText = (ms: number): string => new Date(ms).toISOString();

/** A time, or `between A and B` for a revision that was read late. */
export function writeTimeText({ atMs, earliestMs }: WriteTime): string {
  return earliestMs === undefined ? timeText(atMs) : `between ${timeText(earliestMs)} and ${timeText(atMs)}`;
}

/** The same after a noun: `at A` or `of A`, but `between A and B`. */
export function whenText(preposition: 'at' | 'of', time: WriteTime): string {
  return time.earliestMs === undefined ? `${preposition} ${timeText(time.atMs)}` : writeTimeText(time);
}

/** Returns `NaN` unless the text is a time with a zone. */
function parseTimeMs(text: string): number {
  const time = readWrittenTime(text);
  return time?.offset == null ? Number.NaN : Date.parse(`${time.local}${time.offset}`);
}
