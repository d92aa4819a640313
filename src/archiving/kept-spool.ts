import type { Archiver } from '../backup/archiver/archiver.ts';
import {
  belongsTo,
  gapBefore,
  mayJoin,
  readSpoolFiles,
  type Stretch,
} from '../backup/archiver/spool-files.ts';
import { CopiedLog, type CopiedLogOptions } from '../backup/copy/copied-log.ts';
import { type Archive, scanEpochs } from '../backup/log/archive.ts';
import { revisionOf } from '../backup/log/full.ts';
import { findAncestry, withoutAncestors } from '../backup/restore/ancestry.ts';
import { withoutLosses } from '../backup/restore/losses.ts';
import { backoffMs } from '../base/backoff.ts';
import { HOUR_MS } from '../base/duration.ts';
import { describeError } from '../base/errors.ts';
import type { Message } from '../base/message.ts';
import { objectionToDroppingSpool, type Span } from '../reconcile/places/last-copies.ts';
import type { ArchivingOptions } from './shared.ts';

/* Looks after the spool files that no archiver has queued, such as those of an epoch that has ended. */

interface KeptSpoolOptions extends ArchivingOptions {
  readonly archive: Archive;
  /** The current epoch, whose log belongs to the archiver. */
  readonly epoch: number;
}

const CHECK_MS = 5_000;

/** Calls {@link settleSpool} while the archiver's spool keeps any files, less and less often. Never rejects. */
export async function keepSpoolSettled(
  options: KeptSpoolOptions,
  archiver: Pick<Archiver, 'spool'>,
  onKept: (why: string | null) => void,
  signal: AbortSignal,
): Promise<void> {
  for (let tries = 0; ; ) {
    await options.clock.sleep(backoffMs(tries + 1, CHECK_MS, HOUR_MS), signal);
    if (signal.aborted) return;
    const kept = archiver.spool?.kept;
    const why = kept?.size ? await settleSpool(options, kept, signal) : null;
    tries = why === null ? 0 : tries + 1;
    onKept(why);
  }
}

/**
 * Adds the files of ended epochs to their logs, and deletes the files that the archive holds. Says why any are left.
 * Never rejects.
 * @param kept the files to look at, or `null` for all while no archiver runs
 */
export async function settleSpool(
  options: KeptSpoolOptions,
  kept: Map<string, number> | null,
  signal: AbortSignal,
): Promise<string | null> {
  const { access, archive, log } = options;
  try {
    const store = (await access.openSpool())?.store;
    if (store === undefined) return null;
    const wanted = new Set(kept?.keys());
    const { files } = await readSpoolFiles(store, signal, (key) => wanted.delete(key) || kept === null);
    for (const gone of wanted) kept?.delete(gone);
    const archived = await archivedOf(
      options,
      files.flatMap(({ stretch }) => stretch ?? []),
      signal,
    );
    const objections: string[] = [];
    for (const { key, stretch, problem } of files) {
      const content =
        stretch === null ? ({ kind: 'absent' } as const) : ({ kind: 'holds', ...stretch } as const);
      const objection = objectionToDroppingSpool(
        problem === null ? content : { kind: 'unreadable', problem },
        (stretch && archived.get(stretch)) ?? [],
      );
      if (objection === null) {
        await store.remove(key, signal);
        kept?.delete(key);
        log.info('deleted a spool file whose revisions are archived', { key });
        continue;
      }

      objections.push(
        `${key} in ${store.place} is kept, because ${explainKept(stretch, archive, objection)}`,
      );
    }
    return objections.length > 1
      ? `${objections[0]}; so are ${objections.length - 1} more`
      : (objections[0] ?? null);
  } catch (error) {
    return `spool files are kept, because they cannot be compared with ${archive.store.place}: ${describeError(error)}`;
  }
}

/** A state directory keeps its spool when the service is given another location. */
function explainKept(stretch: Stretch | null, archive: Archive, objection: Message): string {
  if (stretch === null) return `${objection}. It may belong to another archive, with another key`;
  return stretch.archiveId === archive.id
    ? String(objection)
    : `it belongs to another archive, ${stretch.archiveId}`;
}

/** Stores the stretches of ended epochs, and then reads what the archive holds of each stretch's epoch. */
async function archivedOf(
  options: KeptSpoolOptions,
  stretches: readonly Stretch[],
  signal: AbortSignal,
): Promise<ReadonlyMap<Stretch, readonly Span[]>> {
  const { archive } = options;
  const archived = new Map<Stretch, readonly Span[]>();
  for (const epoch of stretches.length === 0 ? [] : (await scanEpochs(archive, signal)).sound) {
    const own = stretches.filter((stretch) => belongsTo(epoch, stretch));
    if (own.length === 0) continue;
    if (epoch.document.epoch < options.epoch) await appendStretches({ ...options, epoch }, own, signal);
    const found = withoutAncestors(await findAncestry(archive, epoch.document.epoch, signal));
    const { runs, fulls } = await withoutLosses(archive, { ...found, fulls: found.fulls.slice(-1) }, signal);
    const reached = fulls
      .map(revisionOf)
      .map((full) => runs.find(({ after, last }) => after <= full && full < last)?.last ?? full);
    for (const stretch of own)
      archived.set(stretch, [...runs, ...reached.map((last) => ({ after: 0n, last }))]);
  }
  return archived;
}

/** Adds what the epoch's log lacks of these stretches. Safe to repeat. */
export async function appendStretches(
  options: CopiedLogOptions,
  stretches: readonly Stretch[],
  signal: AbortSignal,
): Promise<void> {
  const log = await CopiedLog.open(options, signal);
  try {
    for (const stretch of stretches.toSorted((one, other) => Number(one.after - other.after))) {
      if (!mayJoin(stretch, log.lastRevision)) continue;

      let revision = stretch.after;
      const gap = gapBefore(stretch, log.lastRevision);
      if (gap !== null) await log.add({ kind: 'gap', gap, revision });
      for await (const entry of stretch.entries(signal)) {
        if (entry.kind === 'batch') revision += BigInt(entry.batch.revisions.length);
        await log.add({ ...entry, revision });
      }
    }
  } finally {
    await log.close();
  }
}
