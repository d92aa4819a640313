import { describeError, hasCode } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { isDamage } from '../errors.ts';
import { fullDocumentSchema } from '../format/documents.ts';
import { fullKey } from '../format/object-keys.ts';
import { type Archive, type Epoch, loadDocument, scanEpochs } from '../log/archive.ts';
import { type Full, revisionOf } from '../log/full.ts';
import { findBounds } from '../log/log-search.ts';
import { changeRetention, isPinOf, type Pin, readRetention, withoutPins } from '../log/stored-retention.ts';
import { findAncestry } from '../restore/ancestry.ts';
import { lastRestorable } from '../restore/restore-plan.ts';
import type { RestoreTarget } from '../restore/restore-target.ts';
import type { WorkDirectory } from '../restore/work-directory.ts';
import { synthesizeFull } from '../upkeep/synthesis.ts';
import { endPinName, selectEndPins } from './follower-names.ts';

/* Rule F3. The backups of an emptied etcd would push out those of its data, so the end of each history is pinned. */

export interface EndPinOptions {
  readonly archive: Archive;
  readonly withScratch: <T>(sizeBytes: number, use: (work: WorkDirectory) => Promise<T>) => Promise<T>;
  readonly clock: Clock;
  readonly log: Logger;
}

export interface PinnedEnd extends Omit<Pin, 'full'> {
  /** Absent if the pinned backup cannot be read. */
  readonly revision?: string | undefined;
}

export async function readEndPins(archive: Archive, signal: AbortSignal): Promise<readonly PinnedEnd[]> {
  try {
    const pins = selectEndPins(archive, (await readRetention(archive, signal)).pins);
    return await Promise.all(pins.map((pin) => withRevision(archive, pin, signal)));
  } catch (error) {
    // The survey reports this damage, and nothing is pruned while it lasts.
    if (!isDamage(error)) throw error;
    return [];
  }
}

/** The revision only improves the advice, so the pin is shown whatever has become of its backup. */
async function withRevision(
  archive: Archive,
  { name, epoch, atMs, full }: Pin,
  signal: AbortSignal,
): Promise<PinnedEnd> {
  const document = await loadDocument(
    archive,
    { key: fullKey(epoch, full) },
    fullDocumentSchema,
    signal,
  ).catch(() => null);
  return { name, epoch, atMs, revision: document?.revision ?? undefined };
}

/**
 * Pins a full backup of the epoch's last revision. The next epoch must not wait for room or for a repair, so this may pin
 * an older backup, or none. {@link completeEndPins} then tries again. Safe to repeat.
 */
export async function pinEpochEnd(options: EndPinOptions, epoch: number, signal: AbortSignal): Promise<void> {
  const { archive, log } = options;

  let full: Full | undefined;
  try {
    full = await buildLastFull(options, epoch, signal);
  } catch (error) {
    if (signal.aborted || hasCode(error, 'unavailable', 'other-owner')) throw error;
    log.error('cannot build a full backup at the end of an epoch', { epoch, problem: describeError(error) });
    full = (await findAncestry(archive, epoch, signal)).fulls.at(-1);
  }

  try {
    if (full !== undefined) await movePin(options, full, { mayCreate: true }, signal);
  } catch (error) {
    // Nothing is pruned while this damage lasts.
    if (!isDamage(error)) throw error;
    log.error('cannot pin the end of an epoch', { epoch, problem: describeError(error) });
  }
}

/**
 * Rejects unless the last revision of each earlier epoch is pinned, or an operator has unpinned it. A pin keeps no log,
 * so nothing may be pruned until then.
 */
export async function completeEndPins(
  options: EndPinOptions,
  current: number,
  signal: AbortSignal,
): Promise<void> {
  for (const epoch of (await scanEpochs(options.archive, signal)).sound) {
    if (epoch.document.epoch < current) await completeEndPin(options, epoch, signal);
  }
}

/** Like {@link completeEndPins}, for one epoch that has ended. */
export async function completeEndPin(
  options: EndPinOptions,
  epoch: Epoch,
  signal: AbortSignal,
): Promise<void> {
  const { archive } = options;
  const number = epoch.document.epoch;
  // An epoch without a log has been through here before its log was pruned.
  if ((await findBounds(archive, epoch, signal)) === null) return;

  const { pins, unpinned } = await readRetention(archive, signal);
  const isEndPin = ({ name }: Pin): boolean => name === endPinName(number);
  if (!pins.some(isEndPin)) {
    if (unpinned.some(isEndPin)) return;
    await pinEpochEnd(options, number, signal);
  }

  const full = await buildLastFull(options, number, signal);
  if (full !== undefined) await movePin(options, full, { mayCreate: false }, signal);
}

/** Returns `undefined` if the epoch can restore nothing. */
async function buildLastFull(
  { archive, withScratch, clock }: EndPinOptions,
  epoch: number,
  signal: AbortSignal,
): Promise<Full | undefined> {
  const ancestry = await findAncestry(archive, epoch, signal);
  const newest = ancestry.fulls.at(-1);
  const last = await lastRestorable(archive, ancestry, signal);
  if (newest === undefined || last === undefined) return undefined;

  // A spool that arrives after the log was pruned continues a backup that is marked as having none.
  const run = ancestry.runs.at(-1);
  const isContinued =
    newest.isThinned === true && run !== undefined && run.after <= last.to && last.to < run.last;
  if (revisionOf(newest) === last.to && !isContinued) return newest;

  const target: RestoreTarget = isContinued ? { kind: 'head' } : { kind: 'revision', revision: last.to };
  return await withScratch(newest.document.sizeBytes, (work) =>
    synthesizeFull({ archive, epoch, target, work, clock, signal }),
  );
}

/** One change does it, so that no reader finds the epoch without its pin. */
async function movePin(
  { archive, clock }: EndPinOptions,
  full: Full,
  { mayCreate }: { readonly mayCreate: boolean },
  signal: AbortSignal,
): Promise<void> {
  const { epoch } = full.document;
  const name = endPinName(epoch);

  await changeRetention(
    archive,
    (stored) => {
      const before = stored.pins.find((pin) => pin.name === name);
      if (before === undefined ? !mayCreate : isPinOf(before, full)) return {};

      const { pins, unpinned } = withoutPins(stored, (pin) => pin === before);
      const atMs = before?.atMs ?? clock.wallMs();
      return { pins: [...pins, { name, epoch, full: full.name, atMs }], unpinned };
    },
    signal,
  );
}
