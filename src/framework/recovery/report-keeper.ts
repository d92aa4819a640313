import type { Place } from '../../archiving/places.ts';
import { putReport, readReports } from '../../backup/log/recovery-reports.ts';
import { backoffMs } from '../../base/backoff.ts';
import { jsonOf } from '../../base/body.ts';
import { withDeadline } from '../../base/deadline.ts';
import { describeError } from '../../base/errors.ts';
import { type Clock, type Logger, type StateStore, StateStoreError } from '../../base/ports.ts';
import { type RecoveryReport, reportSchema } from '../../protocol/record/recovery.ts';
import type { AfterPass, StoredPass } from '../after-pass.ts';
import type { Archiving } from '../archiving/archiving.ts';
import { RequestedWork, type Work } from './requested-work.ts';

/**
 * Copies recovery reports in the background to the state store's log and to each place. The copies are needed because
 * the cluster record holds only the latest reports. Every new scheduler checks the copies again, so a crash cannot lose
 * a report, and reads those in the archive, which outlives the state.
 */
export interface ReportKeeper extends AfterPass<Pick<StoredPass, 'record'>> {
  /** Returns the reports, oldest first. Leaves out those that only an unreadable log or place has. */
  list(): Promise<readonly RecoveryReport[]>;
  /** The same, without reading the log. */
  known(): readonly RecoveryReport[];
  stop(): void;
}

export interface ReportKeeperParts {
  readonly store: Pick<StateStore, 'read' | 'append'>;
  readonly archiving: Pick<Archiving, 'places'>;
  readonly clock: Clock;
  readonly log: Logger;
}

type Copy = (reports: readonly RecoveryReport[], signal: AbortSignal) => Promise<void>;

const COPY_MS = 60_000;
const LIST_MS = 3_000;
const RETRY_FIRST_MS = 1_000;
const RETRY_MAX_MS = 60_000;

export function createReportKeeper({ store, archiving, clock, log }: ReportKeeperParts): ReportKeeper {
  const copies = new RequestedWork<never>(() => undefined);
  let current: readonly RecoveryReport[] = [];
  let archived: readonly RecoveryReport[] = [];

  const logged = async (): Promise<readonly RecoveryReport[]> =>
    (await store.read('recoveries')).flatMap((entry) => reportSchema.safeParse(jsonOf(entry)).data ?? []);
  const toLog: Copy = async (reports, signal) => {
    const known = new Map((await logged()).map((report) => [report.id, JSON.stringify(report)]));
    for (const report of reports) {
      // Parsing puts the report's properties in the same order as in `known`, so the JSON strings can be compared.
      const entry = JSON.stringify(reportSchema.parse(report));
      if (signal.aborted || known.get(report.id) === entry) continue;
      for (const note of known.has(report.id) ? [] : (report.result?.file.notes ?? []))
        log.warn('check the data that the new epoch starts with', { recovery: report.id, note });
      await store.append('recoveries', entry).catch((error: unknown) => {
        if (!(error instanceof StateStoreError && error.code === 'too-large')) throw error;
        log.warn('a recovery report is too large for the state log', { recovery: report.id });
      });
    }
  };
  const toPlace =
    (place: Place): Copy =>
    async (reports, signal) => {
      const archive = await place.open(signal);
      if (archive === null) return;
      for (const report of reports) await putReport(archive, report, signal);
      const found = (await readReports(archive, signal)).reports;
      archived = withArchived(found);
    };
  /** Runs the copy attempts one after another, so that an outdated report is never written after a newer version. */
  const inRounds = (copy: Copy): Work<never> => {
    let round = Promise.resolve();
    const retry = async (signal: AbortSignal): Promise<void> => {
      for (let tries = 1; !signal.aborted; tries += 1) {
        try {
          return await withDeadline(clock, COPY_MS, NEVER, (late) =>
            copy(current, AbortSignal.any([signal, late])),
          );
        } catch (error) {
          if (signal.aborted) return;
          log.warn('failed to copy the recovery reports; retrying', { error: describeError(error) });
        }
        await clock.sleep(backoffMs(tries, RETRY_FIRST_MS, RETRY_MAX_MS), signal);
      }
    };
    return async (_publish, signal) => {
      round = round.then(async () => await retry(signal));
      await round;
    };
  };
  const targets = [
    { id: 'log', work: inRounds(toLog) },
    ...archiving.places.map((place) => ({ id: place.name, work: inRounds(toPlace(place)) })),
  ];
  // The archive orders reports by a clock that may have jumped, so it only adds those that the state lacks.
  const withArchived = (own: readonly RecoveryReport[]): readonly RecoveryReport[] => [
    ...archived.filter(({ id }) => own.every((report) => report.id !== id)),
    ...own,
  ];

  return {
    afterPass: ({ record: { cluster, recoveries, archive } }) => {
      current = recoveries;
      const version = JSON.stringify([cluster, recoveries, archive]);
      const needed = targets.filter(({ id }) => id !== 'log' || recoveries.length > 0);
      copies.follow(needed.map((target) => ({ ...target, version })));
    },
    list: async () => {
      const earlier = await withDeadline(clock, LIST_MS, NEVER, logged).catch(() => []);
      return withArchived([
        ...new Map([...earlier, ...current].map((report) => [report.id, report])).values(),
      ]);
    },
    known: () => withArchived(current),
    stop: () => copies.follow([]),
  };
}

const NEVER = new AbortController().signal;
