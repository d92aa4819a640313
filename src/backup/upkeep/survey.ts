import { checkCatalogue } from '../catalogue/check.ts';
import { isDamage } from '../errors.ts';
import { isFollowed, isUncheckedGap } from '../follow/follower-names.ts';
import type { EpochDocument, Gap } from '../format/documents.ts';
import { epochKey, logPrefix } from '../format/object-keys.ts';
import { type Archive, type Epoch, type Epochs, scanEpochs } from '../log/archive.ts';
import { type DamagedFull, type Full, scanFulls } from '../log/full.ts';
import { findLogEnd, type TornTail } from '../log/log-end.ts';
import { baseOfLog, describeHole, listGaps } from '../log/log-runs.ts';
import { findAncestry, withAllFulls } from '../restore/ancestry.ts';
import { type OlderLog, withoutLosses } from '../restore/losses.ts';
import { rangesIn } from '../restore/restore-plan.ts';
import { otherUnread } from '../store/unreadable-parts.ts';
import { type CheckedRetention, checkRetention } from './pins.ts';

/** An overview of an archive for text or JSON output. Building the overview does not read entire logs. */
export interface ArchiveSurvey extends Pick<CheckedRetention, 'retention'> {
  readonly place: string;
  readonly archiveId: string;
  readonly owner: string;
  /** Oldest first. */
  readonly epochs: readonly EpochSurvey[];
  /** The epochs that cannot be restored because their `epoch.json` or the end of their log is damaged, and what is unreadable. */
  readonly damaged: readonly Problem[];
}
export interface EpochSurvey {
  readonly document: EpochDocument;
  /** Oldest first. */
  readonly fulls: readonly FullSurvey[];
  /** The full backups that are unusable because their `full.json` is damaged, or their data is missing or cut short. */
  readonly damaged: readonly DamageSurvey[];
  /** The segments that are missing from this epoch's own log. */
  readonly holes: readonly (Problem & { readonly afterRevision: string })[];
  /** Present if the log is too long to be listed whole. Before this revision, more segments may be missing. */
  readonly listedFrom?: string;
  /** `null` if the epoch has no readable log. */
  readonly log: LogSurvey | null;
  /** The restorable revision ranges of this epoch and its ancestors, oldest first. */
  readonly restorable: readonly RangeSurvey[];
}
export interface RangeSurvey {
  readonly from: string;
  readonly to: string;
  /** When the first and last revisions were archived, or `null` if unknown. */
  readonly fromMs: number | null;
  readonly toMs: number | null;
  /** Set if the last revision was read late. It was then written between this time and `toMs`. */
  readonly toEarliestMs?: number | undefined;
  /** Set if the range is one thinned backup. It is its name. What follows it was pruned, and is no gap. */
  readonly thinned?: string;
}
export type FullSurvey = Omit<Full, 'listedBytes'>;
export interface DamageSurvey {
  readonly name: string;
  readonly problem: string;
}
export interface LogSurvey {
  /** Every revision after this one, up to `lastRevision`, was logged. See {@link EpochSurvey.holes}. */
  readonly base: string;
  readonly lastRevision: string;
  readonly segments: number;
  /** The generation of the scheduler that last wrote to the log. */
  readonly generation: number;
  readonly rest: TornTail | null;
  /** Only in a follower's archive: the gaps during which etcd may have been restored without a trace (rule F2). */
  readonly uncheckedGaps?: readonly Gap[];
}
/** An object that is damaged or missing. */
export interface Problem {
  readonly object: string;
  readonly problem: string;
}

/** Summarizes an archive from its metadata, and names what its catalogue misses. */
export async function surveyArchive(
  archive: Archive,
  signal: AbortSignal,
  older: OlderLog = [],
): Promise<ArchiveSurvey> {
  const survey = await surveyObjects(archive, signal, older);
  const holdings = {
    fulls: survey.epochs.flatMap(({ fulls }) => fulls),
    damaged: survey.epochs.flatMap(({ damaged }) => damaged.map(({ name }) => name)),
    pins: survey.retention?.pins ?? [],
  };

  return { ...survey, damaged: [...survey.damaged, ...(await checkCatalogue(archive, holdings, signal))] };
}

/** Summarizes what is there. Damage in one epoch does not hide the others. */
export async function surveyObjects(
  archive: Archive,
  signal: AbortSignal,
  older: OlderLog = [],
): Promise<ArchiveSurvey> {
  const found = await scanEpochs(archive, signal);
  const epochs: EpochSurvey[] = [];
  const problems = found.damaged.map(damagedEpoch);
  for (const epoch of found.sound) {
    const { sound, damaged } = await scanFulls(archive, epoch, signal);
    const { unusable, ...history } = await surveyHistory(archive, epoch, older, signal).catch(
      (error: unknown) => {
        if (!isDamage(error)) throw error;
        problems.push({ object: logPrefix(epoch.document.epoch), problem: error.message });
        return { log: null, restorable: [], holes: [], unusable: damaged };
      },
    );
    const lost = unusable.filter(({ name }) => sound.some((full) => full.name === name));
    epochs.push({
      document: epoch.document,
      fulls: sound
        .filter((full) => lost.every(({ name }) => name !== full.name))
        .map(({ listedBytes: _, ...full }) => full),
      damaged: [...damaged, ...lost].map(({ name, error }) => ({ name, problem: error.message })),
      ...history,
    });
  }
  const fulls = epochs.flatMap((epoch) => epoch.fulls);
  const { problems: ofRetention, ...retention } = await checkRetention(archive, fulls, signal);
  const { store, id: archiveId, owner } = archive;
  const named = [...problems, ...epochs.flatMap(({ damaged, holes }) => [...damaged, ...holes])];
  return {
    place: store.place,
    archiveId,
    owner,
    epochs,
    damaged: [...problems, ...otherUnread(store, named), ...ofRetention],
    ...retention,
  };
}

async function surveyHistory(
  archive: Archive,
  epoch: Epoch,
  older: OlderLog,
  signal: AbortSignal,
): Promise<
  Pick<EpochSurvey, 'log' | 'restorable' | 'holes' | 'listedFrom'> & {
    readonly unusable: readonly DamagedFull[];
  }
> {
  // Read the end first. If the log grew after the ranges were read, it would seem to end in a gap.
  const log = await surveyLog(archive, epoch, signal);
  const number = epoch.document.epoch;
  const all = await withAllFulls(archive, await findAncestry(archive, number, signal), signal);
  const { listedFrom, ...ancestry } = await withoutLosses(archive, all, signal, older);
  const restorable = (await rangesIn(archive, ancestry, signal)).map((range) => ({
    ...range,
    from: String(range.from),
    to: String(range.to),
  }));
  const holes = ancestry.holes
    .filter(({ key }) => key.startsWith(logPrefix(number)))
    .map((hole) => ({ object: hole.key, problem: describeHole(hole), afterRevision: String(hole.after) }));
  return {
    log,
    restorable,
    holes,
    unusable: ancestry.damaged,
    ...(listedFrom !== undefined && { listedFrom: String(listedFrom) }),
  };
}

async function surveyLog(archive: Archive, epoch: Epoch, signal: AbortSignal): Promise<LogSurvey | null> {
  const { header, position, tornTail } = await findLogEnd(archive, epoch, signal);
  if (header === null) return null;

  const log: LogSurvey = {
    base: String(await baseOfLog(archive, epoch, header, position, signal)),
    lastRevision: String(position.lastRevision),
    segments: position.sequence,
    generation: header.generation,
    rest: tornTail,
  };
  if (!isFollowed(archive)) return log;

  const gaps = await listGaps(archive, epoch, signal);
  return { ...log, uncheckedGaps: gaps.filter((gap) => isUncheckedGap(archive, gap)) };
}

export const damagedEpoch = ({ number, error }: Epochs['damaged'][number]): Problem => ({
  object: epochKey(number),
  problem: error.message,
});
